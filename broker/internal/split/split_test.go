package split

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func TestEachHalvesWhatIsTooLargeAndStopsAtAnError(t *testing.T) {
	var batches [][]int
	done, err := Each([]int{0, 1, 2, 3, 4, 5, 6, 7}, 5, func(first int, batch []int) error {
		require.Equal(t, batch[0], first)
		switch {
		case len(batch) > 2:
			return ops.Errorf(ops.RequestTooLarge, "")
		case first == 6:
			return ops.Errorf(ops.NoLeader, "")
		}
		batches = append(batches, batch)
		return nil
	})
	require.True(t, ops.HasCode(err, ops.NoLeader))
	require.Equal(t, 6, done)
	require.Equal(t, [][]int{{0, 1}, {2, 3}, {4, 5}}, batches)
}

func TestEachGivesUpOnOneItemThatIsTooLarge(t *testing.T) {
	done, err := Each([]int{0, 1}, 2, func(int, []int) error { return ops.Errorf(ops.RequestTooLarge, "") })
	require.True(t, ops.HasCode(err, ops.RequestTooLarge))
	require.Zero(t, done)
}
