package merge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestInlineTransactionsBecomeOneRow(t *testing.T) {
	w := newWorld(t, 3, nil)
	w.EnableTransactions()
	for range 200 {
		w.Transact(100, true)
	}
	require.Equal(t, GatherTotals{Objects: 1, Bytes: 600 * (100 + store.MarkerBytes), Replaced: 1200}, w.gather(time.Minute))
	for p := range 3 {
		require.EqualValues(t, 1, w.Rows(p))
		w.VerifyPairs(int32(p))
	}
}

func TestMarkerCountsOnceForEachPartition(t *testing.T) {
	const partitions = 50
	w := newWorld(t, partitions, nil)
	w.EnableTransactions()
	for range 10 {
		w.Transact(100, false)
	}
	next := gatheredObject{maxBytes: 3 * partitions * store.MarkerBytes, maxBatches: 10_000}
	require.NoError(t, w.State.View(func(tx *store.ReadTx) error {
		objects, err := next.fill(tx, &roundProgress{logs: map[store.LogKey]uint64{}})
		require.Len(t, objects[0].body, 3*partitions*store.MarkerBytes)
		return err
	}))
}

// noInline is a cluster that has turned inline writes off.
type noInline struct{ *world }

func (noInline) Settings() ops.Settings { return ops.Settings{Limits: ops.DefaultLimits()} }

func TestMarkersWaitAMinuteAlsoWithoutInlineWrites(t *testing.T) {
	w := newWorld(t, 1, nil)
	w.EnableTransactions()
	w.Transact(100, false)
	require.Zero(t, w.gatherBy(noInline{w}, time.Second))
	require.EqualValues(t, 1, w.gatherBy(noInline{w}, time.Minute).Replaced)
}

// The last level takes MaxReplaced rows into one. So a year has fewer than 100,000 if the level before it gets few enough.
func TestTenTransactionsASecond(t *testing.T) {
	const partitions, aYear = 2, 365 * 24 * 60
	minutes := 4
	if testing.Short() {
		minutes = 1
	}
	w := newWorld(t, partitions, nil)
	w.EnableTransactions()
	for tick := range (minutes + 2) * 600 {
		if tick < minutes*600 {
			w.Transact(100, false)
		}
		w.Clock.Advance(100 * time.Millisecond)
		if tick%100 == 99 {
			w.gather(0)
			w.once()
		}
	}
	_, all := w.Bucket.Counts()
	rows := w.RowsOfLevel(2) / partitions
	t.Logf("%d transactions: %d rows, %d of them at level 2; %d GETs, %d merged objects",
		minutes*600, w.Rows(0), rows, all, w.mergedObjects())
	require.Less(t, w.RowsOfLevel(0)+w.RowsOfLevel(1), int64(partitions*maxDepth))
	require.Less(t, rows*aYear/int64(minutes)/ops.MaxReplaced, int64(25_000))
	require.Less(t, all, minutes*630, "a GET for each produced object, and a few of the markers")
	for p := range int32(partitions) {
		w.VerifyPairs(p)
	}
}
