package scrub

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheBacklogCoversEveryUnlistedFileWithBoundedRanges(t *testing.T) {
	var ranges []fileRange
	var ids []uint64
	for i := range uint64(maxUnlistedRanges) {
		ids = append(ids, 1000*(i+1), 1000*(i+1)+2)
	}
	for _, id := range slices.Backward(slices.Concat(ids, ids)) {
		ranges = withFile(ranges, id)
	}
	require.Len(t, ranges, maxUnlistedRanges)
	for i, r := range ranges {
		require.Equal(t, fileRange{ids[2*i], ids[2*i+1]}, r)
	}
}

func TestAMissingObjectRestartsOnlyASearchThatHasPassedIt(t *testing.T) {
	for name, c := range map[string]struct{ before, after []uint64 }{
		"no search":                {nil, []uint64{50, 0}},
		"the last scan is pending": {[]uint64{70, 0}, []uint64{70, 0}},
		"ahead of the last scan":   {[]uint64{49}, []uint64{49}},
		"behind the last scan":     {[]uint64{50}, []uint64{50, 0}},
	} {
		b := backlog{Search: c.before}
		b.addMissing(50)
		require.Equal(t, c.after, b.Search, name)
	}
}
