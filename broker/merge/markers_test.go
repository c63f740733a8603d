package merge

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

// gatherDue runs one background cycle of a Gatherer.
func (w *world) gatherDue() {
	ctx, stop := context.WithCancel(w.T.Context())
	go func() {
		defer stop()
		_ = w.Clock.BlockUntilContext(ctx, 1) // the cycle has ended
	}()
	NewGatherer(DefaultGatherConfig(), w, w.Read, w.Objects, w.KeyPrefix, w.Deps()).Run(ctx)
}

func TestInlineRowsAreLeftToTheGatherer(t *testing.T) {
	w := newWorld(t, 2, nil)
	w.CommitInline(600, 100, 1, 0)
	w.Clock.Advance(time.Minute)
	require.Zero(t, w.once(), "the merger has no object to read them from")
	w.gatherDue()
	require.EqualValues(t, 1, w.Rows(0))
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
			w.gatherDue()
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
