package ops

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/store"
)

func TestUpdateHolds(t *testing.T) {
	a, b := store.Hold{From: 10, Until: 100}, store.Hold{From: 20, Until: 200}
	full := slices.Repeat(store.Holds{a}, maxHolds)
	narrowed := make(store.Holds, maxHolds)
	for i := range narrowed {
		narrowed[i] = store.Hold{From: int64(i * 10), Until: int64(100_000 + i*10), NextFileID: uint64(i + 1)}
	}
	narrowed[1].From = 1
	joined := slices.Concat(store.Holds{{From: 0, Until: 100_010, NextFileID: 2}}, narrowed[2:], store.Holds{b})
	for name, c := range map[string]struct {
		before, after store.Holds
		update        UpdateHolds
		answer        HoldsUpdated
	}{
		"adds":              {store.Holds{a}, store.Holds{a, b}, UpdateHolds{NowMs: 20, Until: 200}, HoldsUpdated{}},
		"drops the expired": {store.Holds{a, b}, store.Holds{b}, UpdateHolds{NowMs: 100}, HoldsUpdated{}},
		"releases one":      {store.Holds{a, a, b}, store.Holds{a, b}, UpdateHolds{NowMs: 30, Release: a}, HoldsUpdated{Released: 1}},
		"releases all":      {store.Holds{a, b}, nil, UpdateHolds{NowMs: 30, ReleaseAll: true}, HoldsUpdated{Released: 2}},
		"joins the closest": {narrowed, joined, UpdateHolds{NowMs: 20, Until: 200}, HoldsUpdated{}},
		"is bounded":        {full, full, UpdateHolds{NowMs: 20, Until: 200}, HoldsUpdated{Full: true}},
	} {
		after, answer := c.update.applyTo(c.before)
		require.Equal(t, c.after, after, name)
		require.Equal(t, c.answer, answer, name)
	}
}
