package read

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// lookWith is an answer whose rows have these first and last offsets.
func lookWith(lastStable int64, aborted []store.Abort, rows ...[2]int64) *ops.FoundBatches {
	found := &ops.FoundBatches{Error: ops.None, HighWatermark: 100, LastStableOffset: lastStable, Aborted: aborted}
	for _, r := range rows {
		found.Batches = append(found.Batches, ops.FoundBatch{BaseOffset: r[0], LastOffset: r[1], ByteSize: 1})
	}
	return found
}

func TestTailServesNoRowWhoseAbortsItLacks(t *testing.T) {
	tail, ask := &tail{committed: true}, &ops.FindBatches{StartingOffset: 2, MaxPartitionFetchBytes: 100}
	tail.extend(0, lookWith(5, nil, [2]int64{0, 9}), 1)
	_, whole, ok := tail.answer(ask, 10, 1)
	require.True(t, ok && whole)
	_, _, ok = tail.answer(ask, 10, 2)
	require.False(t, ok, "the log has changed")

	tail.extend(5, lookWith(11, nil), 2) // other partitions have used up the lookup
	_, _, ok = tail.answer(ask, 10, 2)
	require.False(t, ok, "the transaction at offset 5 has ended, but how is not known")

	abort := []store.Abort{{ProducerID: 7, FirstOffset: 5, LastOffset: 10}}
	tail.extend(5, lookWith(11, abort, [2]int64{0, 9}), 2)
	tail.extend(10, lookWith(11, abort, [2]int64{10, 10}), 2)
	ask.StartingOffset = 5
	found, whole, ok := tail.answer(ask, 10, 2)
	require.True(t, ok && whole)
	require.Equal(t, lookWith(11, abort, [2]int64{0, 9}, [2]int64{10, 10}), &found)
}

func TestTailsAreBounded(t *testing.T) {
	ts, tail := &tails{}, &tail{}
	content := ops.Content(make([]byte, 1<<20))
	for offset := range int64(50) {
		found := lookWith(100, nil, [2]int64{offset, offset})
		found.Batches[0].Bytes = content
		c := tail.extend(offset, found, 1)
		ts.segments, ts.bytes = append(ts.segments, c), ts.bytes+c.bytes
		ts.trim(time.Now())
	}
	require.EqualValues(t, 50-31, tail.from())
	ts.trim(time.Now().Add(tailRowTTL))
	require.EqualValues(t, 50, tail.from())
	require.Zero(t, ts.bytes)
}
