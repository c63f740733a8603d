package datadir

import (
	"math"

	"github.com/cpnode/cpnode/store"
)

// A restore or recovery rolls the state back, while remote storage still lists the segments that were consolidated
// since. The pruner would delete the rows at those offsets as already consolidated, although they differ. To prevent that,
// both leave a rollback note (store.TierDoubt) in node.json. Joining nodes copy it, and leaders apply it until it is in
// the replicated state.

// rollbackNote returns the note for continuing from the state in tx. It covers all topics of that state.
func rollbackNote(tx *store.ReadTx) (*store.TierDoubt, error) {
	m := tx.Meta()
	d := &store.TierDoubt{Index: m.AppliedIndex, CreatedMs: m.LastClockMs}
	err := tx.Topics(store.TopicID{}, func(_ store.TopicID, t *store.Topic) (bool, error) {
		d.CreatedMs = max(d.CreatedMs, t.CreatedAt) // the cluster clock may have been reset since
		return true, nil
	})
	return d, err
}

// rollbackNoteForAll returns a note that covers every topic, for use until the recovered state is known.
func rollbackNoteForAll(index uint64) *store.TierDoubt {
	return &store.TierDoubt{Index: index, CreatedMs: math.MaxInt64}
}
