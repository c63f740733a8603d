package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func sampleHolds(t testing.TB, tx *WriteTx) {
	want := Holds{{From: 1_700_000_000_000, Until: 1_700_172_800_000}, {From: 1_700_000_000_100, Until: 1_700_003_600_000}}
	require.NoError(t, tx.SetHolds(want))
	got, err := tx.Holds()
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestHoldsEndOneAfterTheOther(t *testing.T) {
	daily := Holds{{From: 100, Until: 300}, {From: 200, Until: 400}}
	for now, want := range map[int64]int64{250: 100, 299: 100, 300: 200, 399: 200, 400: 1000} {
		require.Equal(t, want, daily.Limit(1000, now), "at %d", now)
	}
	require.EqualValues(t, 50, daily.Limit(50, 250))
	for mark, want := range map[int64]int64{99: 0, 100: 300, 199: 300, 200: 400} {
		require.Equal(t, want, daily.Until(&File{MarkedForDeletionAt: mark}), "marked at %d", mark)
	}
}
