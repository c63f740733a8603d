package read

import (
	"math/bits"
	"sync"
)

// The buffers of evicted extents are reused. A replay would otherwise produce as much garbage as the cache is large, and
// faulting in fresh memory costs several times as much as the copy into it.

const (
	minPooledBytes = 64 << 10
	// classBits gives 8 sizes between two powers of two, so that a buffer is at most an eighth too large.
	classBits = 3
	classes   = 1 << classBits
)

var buffers [bits.UintSize * classes]sync.Pool

// sizeClass returns the capacity of a buffer for size bytes, and its pool. Small buffers have no pool.
func sizeClass(size int64) (capacity int64, pool *sync.Pool) {
	if size < minPooledBytes {
		return size, nil
	}
	shift := bits.Len64(uint64(size-1)) - 1 - classBits
	steps := (size-1)>>shift + 1 // 9 to 16
	return steps << shift, &buffers[shift*classes+int(steps)-classes-1]
}

// newBuffer returns a buffer that is not zeroed.
func newBuffer(size int64) []byte {
	capacity, pool := sizeClass(size)
	if pool != nil {
		if b, ok := pool.Get().(*[]byte); ok {
			return (*b)[:size]
		}
	}
	return make([]byte, size, capacity)
}

// recycle returns a buffer from newBuffer to its pool. The caller must not use it afterwards.
func recycle(b []byte) {
	if _, pool := sizeClass(int64(len(b))); pool != nil {
		pool.Put(&b)
	}
}
