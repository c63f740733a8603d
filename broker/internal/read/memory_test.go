package read

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/internal/buffers"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// entries is so large that other allocations of the process do not matter.
const entries = 20_000

// heapGrowth returns the bytes that fill leaves on the heap. The caller must keep them alive.
func heapGrowth(fill func()) int64 {
	inUse := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // the first cycle only moves the contents of pools aside
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := inUse()
	fill()
	return inUse() - before
}

func objectKey(number int) string {
	return fmt.Sprintf("0123456789abcdef0123456789abcdef/1767225600000-0123456789abcdef/%010d", number)
}

// A quiet cluster has objects of a few hundred bytes. The cache charged less than half of what they took, so it outgrew its limit.
func TestCacheChargesTheMemoryOfSmallObjects(t *testing.T) {
	for _, parts := range []int{1, 12} {
		t.Run(fmt.Sprint(parts, " buffers"), func(t *testing.T) {
			c := newCache(t.Context(), 1<<30, nil, newMetrics(nil, nil))
			used := heapGrowth(func() {
				for i := range entries {
					content := buffers.NewChain()
					for range parts {
						b := buffers.New(128)
						content.Append(b.Bytes(), b)
						b.Release()
					}
					c.keep(objectKey(i), content)
					content.Release()
				}
			})
			require.InEpsilon(t, used/entries, c.tail.bytes/entries, 0.15)
		})
	}
}

// A partition with few records gets one row from each lookup.
func TestTailChargesTheMemoryOfSingleRows(t *testing.T) {
	for _, aborts := range []int{0, 10} {
		t.Run(fmt.Sprint(aborts, " aborted transactions"), func(t *testing.T) {
			var log tail
			var charged int64
			used := heapGrowth(func() {
				for offset := range int64(entries) {
					found := &ops.FoundBatches{Error: ops.None, HighWatermark: offset + 1, Aborted: make([]store.Abort, aborts)}
					found.Batches = make([]ops.FoundBatch, 1)
					row := &found.Batches[0]
					row.ObjectKey = objectKey(int(offset))
					row.BaseOffset = offset
					row.LastOffset = offset
					charged += log.extend(offset, found, 0).bytes
				}
			})
			require.Len(t, log.segments, entries)
			require.InEpsilon(t, used/entries, charged/entries, 0.15)
		})
	}
}
