package read

import (
	"math/bits"
	"sync"
)

// The buffers of evicted extents are used again. A replay would otherwise leave as much garbage as the cache is large,
// and touching fresh memory costs several times the copy into it.

const (
	leastPooled = 64 << 10
	// classBits gives 8 sizes between two powers of two, so that a buffer is at most an eighth too large.
	classBits = 3
	classes   = 1 << classBits
)

var buffers [bits.UintSize * classes]sync.Pool

// sizeClass returns the capacity of a buffer for so many bytes, and its pool; nil for a small one.
func sizeClass(size int64) (capacity int64, pool *sync.Pool) {
	if size < leastPooled {
		return size, nil
	}
	shift := bits.Len64(uint64(size-1)) - 1 - classBits
	steps := (size-1)>>shift + 1 // 9 to 16
	return steps << shift, &buffers[shift*classes+int(steps)-classes-1]
}

// newBuffer returns a buffer with any content.
func newBuffer(size int64) []byte {
	capacity, pool := sizeClass(size)
	if pool != nil {
		if b, ok := pool.Get().(*[]byte); ok {
			return (*b)[:size]
		}
	}
	return make([]byte, size, capacity)
}

// recycle takes a buffer of newBuffer, which nobody may use any more.
func recycle(b []byte) {
	if _, pool := sizeClass(int64(len(b))); pool != nil {
		pool.Put(&b)
	}
}
