package datadir

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// LaterHolds returns the holds of k that are active at nowMs and missing from a restored state. Holds are compared by their periods,
// because a backup contains its own hold before that hold is narrowed.
func (k *KnownEnds) LaterHolds(tx *store.ReadTx, nowMs int64) (later store.Holds, _ error) {
	own, err := tx.Holds()
	for _, h := range k.Holds {
		hasSamePeriod := func(other store.Hold) bool { return other.From == h.From && other.Until == h.Until }
		if h.Until > nowMs && !slices.ContainsFunc(own, hasSamePeriod) {
			later = append(later, h)
		}
	}
	return later, err
}

// addLaterHolds appends LaterHolds to the holds of a restored state.
func (k *KnownEnds) addLaterHolds(tx *store.WriteTx, nowMs int64) error {
	later, err := k.LaterHolds(&tx.ReadTx, nowMs)
	if err != nil || len(later) == 0 {
		return err
	}
	own, err := tx.Holds()
	if err != nil {
		return err
	}
	return tx.SetHolds(append(own, later...))
}
