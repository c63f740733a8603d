package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// maxHolds bounds the row of holds. It allows for hourly backups that are each kept for a month.
const maxHolds = 1000

// UpdateHolds adds or releases holds, which keep the objects that a backup needs from being deleted. It also removes the holds
// that have expired. Only the leader proposes it. Its response is a HoldsUpdated.
type UpdateHolds struct {
	// NowMs is the leader's clock, and the start of a new hold. The state's clock is never behind it. So the hold covers every
	// file that is marked for deletion later, even if the state's clock was ahead and is then set back.
	NowMs int64
	// Until is the end of a new hold; 0 adds none.
	Until int64
	// Release is a hold to end now, and ReleaseAll ends all.
	Release    store.Hold
	ReleaseAll bool
}

// HoldsUpdated is the response to UpdateHolds.
type HoldsUpdated struct {
	Released int64
	// Full means that the hold was not added, because there are too many.
	Full bool
}

// Validate accepts any update.
func (*UpdateHolds) Validate(Limits) error { return nil }

// Begin returns steps that log one entry, or none if nothing would change.
func (r *UpdateHolds) Begin(Settings) Steps { return stepsForRequest(r) }

type updateHolds = requestCommand[UpdateHolds, HoldsUpdated, *UpdateHolds]

// decide writes the row of holds if the update changes it.
func (r *UpdateHolds) decide(tx *store.ReadTx, _ int64) (decision[HoldsUpdated], error) {
	before, err := tx.Holds()
	after, response := r.applyTo(before)
	if err != nil || slices.Equal(after, before) {
		return decision[HoldsUpdated]{result: response}, err
	}
	return decision[HoldsUpdated]{response, func(tx *store.WriteTx) error { return tx.SetHolds(after) }}, nil
}

// applyTo returns the holds that result from the update, and the response. It does not modify before.
func (r *UpdateHolds) applyTo(before store.Holds) (after store.Holds, response HoldsUpdated) {
	for _, h := range before {
		switch {
		case h.Until <= r.NowMs: // expired
		case r.ReleaseAll, h == r.Release && response.Released == 0: // two backups may have equal holds, so release only one
			response.Released++
		default:
			after = append(after, h)
		}
	}
	if r.Until <= r.NowMs {
		return after, response
	}
	if len(after) >= maxHolds {
		response.Full = true
		return after, response
	}
	return append(after, store.Hold{From: r.NowMs, Until: r.Until}), response
}
