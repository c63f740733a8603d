package mix

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCommitHistoryAllowsOnlyPossibleOffsets(t *testing.T) {
	for name, test := range map[string]struct {
		outcomes []commitOutcome
		allowed  []int64
	}{
		"no commit":                       {nil, []int64{noOffset}},
		"acknowledged commits":            {[]commitOutcome{commitAcknowledged, commitAcknowledged}, []int64{1}},
		"a rejection after a failure":     {[]commitOutcome{commitAcknowledged, commitFailed, commitRejected}, []int64{0, 1}},
		"an overwritten failure":          {[]commitOutcome{commitFailed, commitAcknowledged}, []int64{1}},
		"a request that may be in flight": {[]commitOutcome{commitUnanswered, commitAcknowledged}, []int64{0, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			h := commitHistory{outcomes: test.outcomes}
			var allowed []int64
			for offset := int64(noOffset); offset <= int64(len(test.outcomes)); offset++ {
				if h.check(offset) == nil {
					allowed = append(allowed, offset)
				}
			}
			require.Equal(t, test.allowed, allowed)
		})
	}
}
