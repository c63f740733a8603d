package copier

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func TestBacklogAndTailDoNotStarveEachOther(t *testing.T) {
	var turns fetchOrder
	partitions := make([]*partition, 4)
	for i := range partitions {
		partitions[i] = &partition{log: ops.LogRef{Partition: int32(i)}}
	}
	order := func(at time.Time) (indexes []int32) {
		for _, p := range turns.order(partitions, at) {
			indexes = append(indexes, p.log.Partition)
		}
		return indexes
	}
	const far = 1000
	turns.record(partitions[3], 0, 0, now)
	require.Equal(t, []int32{3, 1, 2, 0}, order(now))
	turns.record(partitions[3], 1, 1, now) // a moment behind
	turns.record(partitions[1], 1, far, now)
	require.Equal(t, []int32{3, 2, 0, 1}, order(now))

	turns.record(partitions[3], 1, 1, now)
	require.Equal(t, []int32{2, 0, 1, 3}, order(now), "the backlog got nothing")
	require.Equal(t, []int32{3, 2, 0, 1}, order(now))
	turns.record(partitions[2], 1, far, now)
	require.Equal(t, []int32{3, 0, 1, 2}, order(now))
	turns.record(partitions[0], 1, far, now)
	require.Equal(t, []int32{1, 2, 3, 0}, order(now.Add(tailTime)), "it has a backlog of its own")
}
