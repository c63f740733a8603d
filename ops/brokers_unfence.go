package ops

import "github.com/cpnode/cpnode/store"

// UnfenceBrokerRequest adds a broker back to the ISRs of its diskless partitions, and elects a leader for leaderless
// partitions that have it in their ISR. Unfinished fencing is abandoned, but a broker that lost its disks leaves all ISRs
// first.
type UnfenceBrokerRequest struct {
	BrokerID int32 `json:"broker_id"`
}

// UnfenceBrokerResponse is returned once all of the broker's partitions have been updated.
type UnfenceBrokerResponse struct {
	Error Code `json:"error"`
}

// Validate returns nil, because the struct tags express all rules of the request.
func (*UnfenceBrokerRequest) Validate(Limits) error { return nil }

// Begin returns steps whose entries each visit at most s.BrokerRows partitions.
func (r *UnfenceBrokerRequest) Begin(s Settings) Steps {
	return &walkSteps{
		id: r.BrokerID, rows: s.BrokerRows, command: &unfenceBroker{r.BrokerID, anyEpoch, s.BrokerRows}, finishWalk: true,
		respond: func(w walkResult) any { return &UnfenceBrokerResponse{Error: w.code} },
	}
}

// unfenceBroker is the log command of unfence-broker.
type unfenceBroker struct {
	brokerID int32
	epoch    int64 // the epoch that the broker must have, or anyEpoch
	rows     int64 // partitions that the entry may visit
}

func (*unfenceBroker) Op() string { return "unfence-broker" }

func (c *unfenceBroker) fields() []any { return []any{&c.brokerID, &c.epoch, &c.rows} }

// Apply unfences the broker, and updates the first c.rows of its partitions.
func (c *unfenceBroker) Apply(tx *store.WriteTx, _ int64) (any, error) {
	return applyBroker(tx, c, c.brokerID, c.rows)
}

// decide clears the broker's fenced mark and starts its walk. A broker that is not fenced is left unchanged.
func (c *unfenceBroker) decide(tx *store.ReadTx) (brokerDecision, error) {
	b, code, err := brokerAt(tx, c.brokerID, c.epoch)
	switch {
	case err != nil || code != None:
		return brokerDecision{code: code, epoch: -1}, err
	case !b.Fenced:
		return brokerDecision{code: None, epoch: b.Epoch}, nil
	case b.Walk.Kind == store.WalkWipe:
		// A broker that has lost its disks must first leave all ISRs. Otherwise it could be elected, and would serve an empty log
		// in place of a replica that has the records.
		return brokerDecision{mustWait: true}, nil
	}
	b.Walk = newWalk(&b, store.WalkUnfence)
	b.Fenced = false
	return brokerDecision{code: None, changes: true, newRow: b}, nil
}
