package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// maxHolds bounds the row of holds. It allows for hourly backups that are each kept for a month.
const maxHolds = 1000

// UpdateHolds adds a hold on objects, or releases holds, and drops those that have expired. Only leaders propose it. Its
// response is a HoldsUpdated.
type UpdateHolds struct {
	// NowMs is the leader's clock, at which a new hold begins. The state's clock is never behind it, so the hold covers every
	// later mark, also after a state clock that is ahead has been set back.
	NowMs int64
	// Until is the end of a new hold; 0 adds none.
	Until int64
	// Release is a hold to end now, and ReleaseAll ends all.
	Release    store.Hold
	ReleaseAll bool
}

// HoldsUpdated is the outcome of UpdateHolds.
type HoldsUpdated struct {
	Released int64
	// Full says that the hold was not added, because there are too many.
	Full bool
}

// Validate accepts any update.
func (*UpdateHolds) Validate(Limits) error { return nil }

// Begin logs one entry, or none if nothing would change.
func (r *UpdateHolds) Begin(Settings) Steps { return logWhole(r) }

type updateHolds = wholeCommand[UpdateHolds, HoldsUpdated, *UpdateHolds]

func (r *UpdateHolds) decide(tx *store.ReadTx, _ int64) (change[HoldsUpdated], error) {
	before, err := tx.Holds()
	after, answer := r.applyTo(before)
	if err != nil || slices.Equal(after, before) {
		return change[HoldsUpdated]{answer: answer}, err
	}
	return change[HoldsUpdated]{answer, func(tx *store.WriteTx) error { return tx.SetHolds(after) }}, nil
}

func (r *UpdateHolds) applyTo(before store.Holds) (after store.Holds, answer HoldsUpdated) {
	for _, h := range before {
		switch {
		case h.Until <= r.NowMs:
		case r.ReleaseAll, h == r.Release && answer.Released == 0: // two backups may have made equal holds
			answer.Released++
		default:
			after = append(after, h)
		}
	}
	if r.Until <= r.NowMs {
		return after, answer
	}
	if len(after) >= maxHolds {
		answer.Full = true
		return after, answer
	}
	return append(after, store.Hold{From: r.NowMs, Until: r.Until}), answer
}
