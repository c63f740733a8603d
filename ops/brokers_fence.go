package ops

import "github.com/cpnode/cpnode/store"

// FenceBrokerRequest removes a broker from every ISR that has another live member, and elects new leaders for its
// partitions. The last member stays in the ISR, and the partition has no leader. The broker's next heartbeat unfences it.
type FenceBrokerRequest struct {
	BrokerID int32 `json:"broker_id"`
}

// FenceBrokerResponse is returned once all of the broker's partitions have been updated.
type FenceBrokerResponse struct {
	Error Code `json:"error"`
}

// Validate returns nil, because the struct tags express all rules of the request.
func (*FenceBrokerRequest) Validate(Limits) error { return nil }

// Begin returns steps whose entries each visit at most s.BrokerRows partitions.
func (r *FenceBrokerRequest) Begin(s Settings) Steps {
	return fenceSteps(fenceBroker{r.BrokerID, anyEpoch, s.BrokerRows})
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
	return brokerDecision{code: None, changes: true, newRow: b}, nil
}
