package ops

import "github.com/cpnode/cpnode/store"

// UnfenceBrokerRequest adds a broker back to the ISRs of its diskless partitions, and elects a leader for leaderless
// partitions that have it in their ISR. Unfinished fencing is abandoned, but a broker that lost its disks leaves all ISRs
// first.
type UnfenceBrokerRequest struct {
	BrokerID int32 `json:"broker_id"`
}

// UnfenceBrokerResponse is the answer once all of its partitions have been seen to.
type UnfenceBrokerResponse struct {
	Error Code `json:"error"`
}

// Validate has nothing to check beyond the field's bounds.
func (*UnfenceBrokerRequest) Validate(Limits) error { return nil }

// Begin logs entries of s.BrokerRows partitions.
func (r *UnfenceBrokerRequest) Begin(s Settings) Steps {
	return &walkSteps{
		id: r.BrokerID, rows: s.BrokerRows, command: &unfenceBroker{r.BrokerID, anyEpoch, s.BrokerRows}, follow: true,
		respond: func(w walked) any { return &UnfenceBrokerResponse{Error: w.answer} },
	}
}

// unfenceBroker is the logged command.
type unfenceBroker struct {
	brokerID int32
	epoch    int64 // that the broker must have, or anyEpoch
	rows     int64 // partitions that the entry may visit
}

func (*unfenceBroker) Op() string { return "unfence-broker" }

func (c *unfenceBroker) fields() []any { return []any{&c.brokerID, &c.epoch, &c.rows} }

// Apply unfences the broker, and visits the partitions of the command's budget.
func (c *unfenceBroker) Apply(tx *store.WriteTx, _ int64) (any, error) {
	return applyBroker(tx, c, c.brokerID, c.rows)
}

// decide lets a broker without its old disks leave all ISRs first: it could be elected
// otherwise, and be read instead of one that has the records.
func (c *unfenceBroker) decide(tx *store.ReadTx) (brokerChange, error) {
	b, code, err := brokerAt(tx, c.brokerID, c.epoch)
	switch {
	case err != nil || code != None:
		return brokerChange{answer: code, epoch: -1}, err
	case !b.Fenced:
		return brokerChange{answer: None, epoch: b.Epoch}, nil
	case b.Walk.Kind == store.WalkWipe:
		return brokerChange{notYet: true}, nil
	}
	b.Walk = walkOf(&b, store.WalkUnfence)
	b.Fenced = false
	return brokerChange{answer: None, changes: true, becomes: b}, nil
}
