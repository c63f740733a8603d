package ops

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

// The model and the golden trace of level 8 have the well-formed requests.
func TestCommitCopyNamesTheInvalidField(t *testing.T) {
	rows := []CopiedRow{{ByteSize: 100, LastOffset: 19}}
	for want, p := range map[string]CopiedPartition{
		"rows: last_offset must rise": {BaseOffset: 20, Rows: rows},
		"stay below 2^62":             {Rows: []CopiedRow{{ByteSize: 1, LastOffset: math.MaxInt64}}},
		"rows: each must be within":   {Rows: []CopiedRow{{ByteOffset: math.MaxInt64, ByteSize: 2}}},
		"transactions: kind":          {Rows: rows, Transactions: []CopiedTransaction{{"end", 1, 0}}},
		"offsets must rise within":    {Rows: rows, Transactions: []CopiedTransaction{{CopiedBegin, 1, 5}, {CopiedBegin, 2, 5}}},
		"assigned_offset":             {Rows: rows, ProducerStates: []ProducerState{{AssignedOffset: 20}}},
		"object_key":                  {Rows: rows},
	} {
		r := CommitCopyRequest{FileSize: 100, Partitions: []CopiedPartition{p}}
		require.ErrorContains(t, r.Validate(DefaultLimits()), want)
	}
}
