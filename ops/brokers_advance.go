package ops

import "github.com/cpnode/cpnode/store"

// AdvanceBroker completes the unfinished walk over a broker's partitions: see brokers_partition_scan.go. Only the leader proposes
// it, for walks that a previous leader has left. Its response is nil.
type AdvanceBroker struct{ BrokerID int32 }

// Validate accepts any broker id.
func (*AdvanceBroker) Validate(Limits) error { return nil }

// Begin returns steps whose entries each visit at most s.BrokerRows partitions. They log nothing if the broker has no unfinished walk.
func (r *AdvanceBroker) Begin(s Settings) Steps {
	return &walkSteps{id: r.BrokerID, rows: s.BrokerRows, respond: func(walkResult) any { return nil }}
}

// UnfinishedWalks returns the ids of the brokers whose walk has not ended, in ascending order.
func UnfinishedWalks(tx *store.ReadTx) ([]int32, error) {
	var ids []int32
	err := tx.Brokers(func(id int32, b *store.Broker) bool {
		if b.Walk.Kind != store.WalkNone {
			ids = append(ids, id)
		}
		return true
	})
	return ids, err
}

// advanceBroker is the log command of advance-broker.
type advanceBroker struct {
	brokerID int32
	rows     int64 // partitions that the entry may visit
}

func (*advanceBroker) Op() string { return "advance-broker" }

func (c *advanceBroker) fields() []any { return []any{&c.brokerID, &c.rows} }

// Apply continues the broker's walk for at most c.rows partitions.
func (c *advanceBroker) Apply(tx *store.WriteTx, _ int64) (any, error) {
	b, ok, err := tx.Broker(c.brokerID)
	if err != nil || !ok || b.Walk.Kind == store.WalkNone {
		return walkResult{}, err
	}
	more, err := advanceWalk(tx, c.brokerID, b, c.rows)
	return walkResult{more: more}, err
}
