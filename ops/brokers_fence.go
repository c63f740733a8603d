package ops

import (
	"cmp"

	"github.com/cpnode/cpnode/store"
)

// FenceBrokerRequest removes a broker from every ISR that has another live member, and elects new leaders for its
// partitions. The last member stays in the ISR, and the partition has no leader. The broker's next heartbeat unfences it.
//
// A node's broker also loses its epoch, so that it cannot return to service without noticing that it was fenced. Its heartbeats fail
// with `STALE_BROKER_EPOCH` until it registers again.
type FenceBrokerRequest struct {
	BrokerID    int32 `json:"broker_id"`
	BrokerEpoch int64 `json:"broker_epoch,omitzero" default:"0" min:"0" doc:"Fence the broker only if it still has this epoch; 0 = any epoch."`
	Crashed     bool  `json:"crashed,omitzero" default:"false" doc:"The broker's process has ended, which the cluster status then reports. Requires broker_epoch."`
}

// FenceBrokerResponse is returned once all of the broker's partitions have been updated.
type FenceBrokerResponse struct {
	Error Code `json:"error"`
}

// Validate requires the epoch of a crashed broker, because the broker may have restarted since the crash.
func (r *FenceBrokerRequest) Validate(Limits) error {
	if r.Crashed && r.BrokerEpoch == 0 {
		return invalid("crashed", "requires broker_epoch")
	}
	return nil
}

// Begin returns steps whose entries each visit at most s.BrokerRows partitions.
func (r *FenceBrokerRequest) Begin(s Settings) Steps {
	return fenceSteps(fenceBroker{r.BrokerID, cmp.Or(r.BrokerEpoch, anyEpoch), s.BrokerRows})
}

// FenceSilentBroker fences a broker whose session has timed out, unless it has registered again since. Only the leader proposes
// it. Its response is a FenceBrokerResponse.
type FenceSilentBroker struct {
	BrokerID    int32
	BrokerEpoch int64 // the epoch of the session that timed out
}

// Validate accepts any broker id.
func (*FenceSilentBroker) Validate(Limits) error { return nil }

// Begin returns steps whose entries each visit at most s.BrokerRows partitions.
func (r *FenceSilentBroker) Begin(s Settings) Steps {
	return fenceSteps(fenceBroker{r.BrokerID, r.BrokerEpoch, s.BrokerRows})
}

// fenceSteps returns the steps that fence a broker and finish its walk, even if it was fenced already.
func fenceSteps(c fenceBroker) Steps {
	return &walkSteps{
		id: c.brokerID, rows: c.rows, command: &c, finishWalk: true,
		respond: func(w walkResult) any { return &FenceBrokerResponse{Error: w.code} },
	}
}

// fenceBroker is the log command of fence-broker.
type fenceBroker struct {
	brokerID int32
	epoch    int64 // the epoch that the broker must have, or anyEpoch
	rows     int64 // partitions that the entry may visit
}

func (*fenceBroker) Op() string { return "fence-broker" }

func (c *fenceBroker) fields() []any { return []any{&c.brokerID, &c.epoch, &c.rows} }

// Apply fences the broker, and updates the first c.rows of its partitions.
func (c *fenceBroker) Apply(tx *store.WriteTx, _ int64) (any, error) {
	return applyBroker(tx, c, c.brokerID, c.rows)
}

// decide marks the broker as fenced and starts its walk. A broker that is already fenced is left unchanged.
func (c *fenceBroker) decide(tx *store.ReadTx) (brokerDecision, error) {
	b, code, err := brokerAt(tx, c.brokerID, c.epoch)
	if err != nil || code != None || b.Fenced {
		return brokerDecision{code: code, epoch: -1}, err
	}
	b.Walk = newWalk(&b, store.WalkFence)
	b.Fenced = true
	// A node's broker serves groups and share locks from memory, and other brokers claim them as soon as it is fenced. If a heartbeat
	// could unfence the same epoch, the broker might never notice, and would keep serving them. The row's new epoch is the one that
	// the broker gets when it registers again. A transient broker loses its whole row instead.
	retiresEpoch := b.NodeID != "" && !b.Transient && rulesOf(tx).retiresFencedEpochs()
	return brokerDecision{code: None, changes: true, newRow: b, newEpoch: retiresEpoch}, nil
}
