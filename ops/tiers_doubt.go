package ops

import "github.com/cpnode/cpnode/store"

// DoubtTiers records that the state was rolled back to an earlier one. For the topics that existed then, remote storage may list
// records from the lost period, at offsets that are now assigned again. Their logs are therefore not pruned until an operator
// confirms that remote storage was cleaned (override-switch with remote_cleaned).
//
// Only nodes propose it, based on a note in their data directory. Its response is the resulting store.TierDoubt.
type DoubtTiers struct{ Doubt store.TierDoubt }

// Validate accepts any request.
func (*DoubtTiers) Validate(Limits) error { return nil }

// Begin returns steps that log one entry, or none if the state already records this rollback or a later one.
func (r *DoubtTiers) Begin(Settings) Steps {
	return &singleEntrySteps[store.TierDoubt]{command: &doubtTiers{r.Doubt}}
}

// doubtTiers is the log command of doubt-tiers.
type doubtTiers struct{ doubt store.TierDoubt }

func (*doubtTiers) Op() string { return "doubt-tiers" }

func (c *doubtTiers) fields() []any { return []any{&c.doubt.Index, &c.doubt.CreatedMs} }

// Apply writes a single mark for all logs. It applies to a log by the creation time of its topic, so it also covers partitions
// that are added to such a topic later.
func (c *doubtTiers) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return decideAndApply(c, tx, nowMs)
}

// decide keeps the highest index and the latest creation time, so that a new rollback never unblocks a log.
func (c *doubtTiers) decide(tx *store.ReadTx, _ int64) (decision[store.TierDoubt], error) {
	present := tx.Meta().Doubt
	if c.doubt.Index <= present.Index {
		return decision[store.TierDoubt]{result: present}, nil
	}
	doubt := store.TierDoubt{Index: c.doubt.Index, CreatedMs: max(c.doubt.CreatedMs, present.CreatedMs)}
	return decision[store.TierDoubt]{doubt, func(tx *store.WriteTx) error {
		tx.SetTierDoubt(doubt)
		return nil
	}}, nil
}
