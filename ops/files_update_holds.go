package ops

import (
	"math"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// maxHolds bounds the row of holds. It allows for hourly backups that are each kept for a month. Further holds are joined.
const maxHolds = 1000

// UpdateHolds adds, narrows or releases holds, which keep the objects that a backup needs from being deleted. It also removes the
// holds that have expired. Only the leader proposes it. Its response is a HoldsUpdated.
type UpdateHolds struct {
	// NowMs is the leader's clock, and the start of a new hold. The state's clock is never behind it. So the hold covers every
	// file that is marked for deletion later, even if the state's clock was ahead and is then set back.
	NowMs int64
	// Until is the end of a new hold; 0 adds none.
	Until int64
	// Release is a hold to end now, and ReleaseAll ends all.
	Release    store.Hold
	ReleaseAll bool
	// Narrow is a hold whose backup has been taken. The hold then covers no files that are created later.
	Narrow store.Hold `json:"narrow,omitzero"`
}

// HoldsUpdated is the response to UpdateHolds.
type HoldsUpdated struct {
	Released int64
	// Full means that the hold was not added, because there are too many.
	Full bool
	// Narrowed means that the hold to narrow is active, and is now narrowed.
	Narrowed bool
}

// Validate accepts any update.
func (*UpdateHolds) Validate(Limits) error { return nil }

// Begin returns steps that log one entry, or none if nothing would change.
func (r *UpdateHolds) Begin(Settings) Steps { return stepsForRequest(r) }

type updateHolds = requestCommand[UpdateHolds, HoldsUpdated, *UpdateHolds]

// decide writes the row of holds if the update changes it.
func (r *UpdateHolds) decide(tx *store.ReadTx, _ int64) (decision[HoldsUpdated], error) {
	narrows := r.Narrow != store.Hold{}
	if narrows && !rulesOf(tx).narrowsHolds() {
		return decision[HoldsUpdated]{}, nil
	}
	before, err := tx.Holds()
	after, response := r.applyTo(before)
	if narrows {
		// Two backups may have equal holds, so narrow only one. A repeated request finds the hold already narrowed.
		if at := slices.Index(after, r.Narrow); at >= 0 {
			after[at] = after[at].Narrowed(tx)
		}
		response.Narrowed = slices.ContainsFunc(after, func(h store.Hold) bool { return hasSamePeriod(h, r.Narrow) })
	}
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
		case r.ReleaseAll, hasSamePeriod(h, r.Release) && response.Released == 0: // two backups may have equal holds, so release only one
			response.Released++
		default:
			after = append(after, h)
		}
	}
	if r.Until <= r.NowMs {
		return after, response
	}
	if len(after) >= maxHolds {
		after = joinClosestHolds(after)
	}
	if len(after) >= maxHolds {
		response.Full = true
		return after, response
	}
	return append(after, store.Hold{From: r.NowMs, Until: r.Until}), response
}

func hasSamePeriod(a, b store.Hold) bool { return a.From == b.From && a.Until == b.Until }

// joinClosestHolds replaces the two adjacent narrowed holds with the most similar periods by one hold that covers the files of both. Open
// holds are not joined, because their backups still identify them by their periods.
func joinClosestHolds(all store.Holds) store.Holds {
	closest, least := -1, int64(math.MaxInt64)
	for i := 1; i < len(all); i++ {
		a, b := all[i-1], all[i]
		distance := max(a.From-b.From, b.From-a.From) + max(a.Until-b.Until, b.Until-a.Until)
		if a.NextFileID != 0 && b.NextFileID != 0 && distance < least {
			closest, least = i, distance
		}
	}
	if closest < 0 {
		return all
	}
	a, b := all[closest-1], all[closest]
	joined := store.Hold{From: min(a.From, b.From), Until: max(a.Until, b.Until), NextFileID: max(a.NextFileID, b.NextFileID)}
	return slices.Replace(all, closest-1, closest+1, joined)
}
