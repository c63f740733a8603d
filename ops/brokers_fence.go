package ops

import "github.com/cpnode/cpnode/store"

// FenceBrokerRequest removes a broker from every ISR that has another live member, and elects new leaders for its
// partitions. The last member stays in the ISR, and the partition has no leader. The broker's next heartbeat unfences it.
type FenceBrokerRequest struct {
	BrokerID int32 `json:"broker_id"`
}

// FenceBrokerResponse is the answer once all of its partitions have been seen to.
type FenceBrokerResponse struct {
	Error Code `json:"error"`
}

// Validate has nothing to check beyond the field's bounds.
func (*FenceBrokerRequest) Validate(Limits) error { return nil }

// Begin logs entries of s.BrokerRows partitions.
func (r *FenceBrokerRequest) Begin(s Settings) Steps {
	return fenceSteps(fenceBroker{r.BrokerID, anyEpoch, s.BrokerRows})
}

// FenceSilentBroker fences a broker whose session has ended, unless it has registered
// again since. The leader proposes it; its answer is a FenceBrokerResponse.
type FenceSilentBroker struct {
	BrokerID    int32
	BrokerEpoch int64 // of the session
}

// Validate takes any broker.
func (*FenceSilentBroker) Validate(Limits) error { return nil }

// Begin logs entries of s.BrokerRows partitions.
func (r *FenceSilentBroker) Begin(s Settings) Steps {
	return fenceSteps(fenceBroker{r.BrokerID, r.BrokerEpoch, s.BrokerRows})
}

func fenceSteps(c fenceBroker) Steps {
	return &walkSteps{
		id: c.brokerID, rows: c.rows, command: &c, follow: true,
		respond: func(w walked) any { return &FenceBrokerResponse{Error: w.answer} },
	}
}

// fenceBroker is the logged command.
type fenceBroker struct {
	brokerID int32
	epoch    int64 // that the broker must have, or anyEpoch
	rows     int64 // partitions that the entry may visit
}

func (*fenceBroker) Op() string { return "fence-broker" }

func (c *fenceBroker) fields() []any { return []any{&c.brokerID, &c.epoch, &c.rows} }

// Apply fences the broker, and visits the partitions of the command's budget.
func (c *fenceBroker) Apply(tx *store.WriteTx, _ int64) (any, error) {
	return applyBroker(tx, c, c.brokerID, c.rows)
}

func (c *fenceBroker) decide(tx *store.ReadTx) (brokerChange, error) {
	b, code, err := brokerAt(tx, c.brokerID, c.epoch)
	if err != nil || code != None || b.Fenced {
		return brokerChange{answer: code, epoch: -1}, err
	}
	b.Walk = walkOf(&b, store.WalkFence)
	b.Fenced = true
	return brokerChange{answer: None, changes: true, becomes: b}, nil
}
