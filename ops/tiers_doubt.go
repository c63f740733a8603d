package ops

import "github.com/cpnode/cpnode/store"

// DoubtTiers says that the state was set back to an earlier one: what remote storage lists
// of the topics that it had may be of a time that is lost, and their logs are not pruned
// until an operator vouches for it (override-switch, remote_cleaned). Only nodes propose
// it, from a note in their directory. Its answer is the doubt that the state has.
type DoubtTiers struct{ Doubt store.TierDoubt }

// Validate takes any note.
func (*DoubtTiers) Validate(Limits) error { return nil }

// Begin logs one entry, or none where the state knows of it.
func (r *DoubtTiers) Begin(Settings) Steps {
	return &once[store.TierDoubt]{command: &doubtTiers{r.Doubt}}
}

// doubtTiers is the logged command.
type doubtTiers struct{ doubt store.TierDoubt }

func (*doubtTiers) Op() string { return "doubt-tiers" }

func (c *doubtTiers) fields() []any { return []any{&c.doubt.Index, &c.doubt.CreatedMs} }

// Apply writes one mark for all logs: which it concerns is told by when their topics were
// created, so also those that a topic gets again later.
func (c *doubtTiers) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyDecided(c, tx, nowMs)
}

func (c *doubtTiers) decide(tx *store.ReadTx, _ int64) (change[store.TierDoubt], error) {
	present := tx.Meta().Doubt
	if c.doubt.Index <= present.Index {
		return change[store.TierDoubt]{answer: present}, nil
	}
	doubt := store.TierDoubt{Index: c.doubt.Index, CreatedMs: max(c.doubt.CreatedMs, present.CreatedMs)}
	return change[store.TierDoubt]{doubt, func(tx *store.WriteTx) error {
		tx.SetTierDoubt(doubt)
		return nil
	}}, nil
}
