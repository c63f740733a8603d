package read

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachPoolHasBuffersOfOneSize(t *testing.T) {
	capacities := map[*sync.Pool]int64{}
	for base := int64(minPooledBytes); base < 1<<40; base += base / 16 {
		for _, size := range []int64{base, base + 1} {
			capacity, pool := sizeClass(size)
			require.GreaterOrEqual(t, capacity, size)
			require.LessOrEqual(t, capacity, size+size/8)
			if known, ok := capacities[pool]; ok {
				require.Equal(t, known, capacity)
			}
			capacities[pool] = capacity
		}
	}
}
