package gather

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestInlineTransactionsBecomeOneRow(t *testing.T) {
	w := newWorld(t, 3)
	w.EnableTransactions()
	for range 200 {
		w.Transact(100, true)
	}
	require.Equal(t, Totals{Objects: 1, Bytes: 600 * (100 + store.MarkerBytes), Replaced: 1200}, w.gather(time.Minute))
	for p := range 3 {
		require.EqualValues(t, 1, w.Rows(p))
		w.VerifyPairs(int32(p))
	}
}

func TestMarkerCountsOnceForEachPartition(t *testing.T) {
	const partitions = 50
	w := newWorld(t, partitions)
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
	w := newWorld(t, 1)
	w.EnableTransactions()
	w.Transact(100, false)
	require.Zero(t, w.gatherBy(noInline{w}, time.Second))
	require.EqualValues(t, 1, w.gatherBy(noInline{w}, time.Minute).Replaced)
}
