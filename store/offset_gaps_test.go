package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const gapSize = MinOffsetGap

// twoGaps has 10 records, a gap, 5 records, another gap, and a later read-only restore after 2 more records.
var twoGaps = LeaderEpochs{{2, 10}, {3, 10 + gapSize}, {5, 15 + gapSize}, {6, 15 + 2*gapSize}, {9, 17 + 2*gapSize}}

func TestOffsetsInGapsAreCounted(t *testing.T) {
	for _, c := range []struct{ from, to, want int64 }{
		{0, 10, 0}, {0, 11, 1}, {12, 14, 2}, {0, 12 + gapSize, gapSize}, {11, 3 * gapSize, 2*gapSize - 1}, {14, 12, 0},
	} {
		require.Equal(t, c.want, twoGaps.GapOffsets(c.from, c.to), "%+v", c)
	}
	require.Zero(t, LeaderEpochs{{1, 10}, {2, 20}}.GapOffsets(0, 30), "consecutive epochs of an earlier release")
}

func TestOffsetsMoveAcrossGaps(t *testing.T) {
	for offset, want := range map[int64]int64{9: 9, 10: 10 + gapSize, 99: 10 + gapSize, 11 + gapSize: 11 + gapSize} {
		require.Equal(t, want, twoGaps.SkipGap(offset))
	}
	for n, want := range map[int64]int64{2: 15 + 2*gapSize, 3: 14 + gapSize, 7: 10 + gapSize, 8: 9, 20: -3} {
		require.Equal(t, want, twoGaps.OffsetBefore(17+2*gapSize, n), "%d before", n)
	}
}

func TestEachRestoreHasItsGap(t *testing.T) {
	require.Equal(t, []int32{3, 6, 9}, twoGaps.Restores())
	for epoch, want := range map[int32]OffsetGap{
		3: {10, 10 + gapSize}, 4: {15 + gapSize, 15 + 2*gapSize}, 9: {17 + 2*gapSize, 17 + 2*gapSize},
	} {
		gap, _ := twoGaps.GapOf(epoch)
		require.Equal(t, want, gap)
	}
	_, ok := twoGaps.GapOf(10)
	require.False(t, ok)
}

func TestGapOutlastsTheEmptyEpochAfterIt(t *testing.T) {
	h := LeaderEpochs{{2, 10}, {3, 10 + gapSize}}.withEpoch(EpochStart{7, 10 + gapSize})
	require.Equal(t, LeaderEpochs{{6, 10}, {7, 10 + gapSize}}, h)
}

func TestFullHistoryCountsNoRecordAsAGap(t *testing.T) {
	var h LeaderEpochs
	for i := range int64(maxLeaderEpochs) {
		start := 2 * gapSize * i
		h = append(h, EpochStart{int32(3*i + 2), start}, EpochStart{int32(3*i + 3), start + gapSize}).bounded()
		require.LessOrEqual(t, len(h), maxLeaderEpochs)
		require.Zero(t, h.GapOffsets(gapSize, 2*gapSize), "the records after the first restore")
		require.EqualValues(t, gapSize, h.GapOffsets(start, start+2*gapSize))
	}
}
