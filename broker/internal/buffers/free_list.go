package buffers

import (
	"math/bits"
	"slices"
	"sync"
	"time"
)

const (
	minReusedBytes = 64 << 10
	// classBits gives 8 capacities between two powers of two, so that a buffer is at most an eighth too large.
	classBits = 3
	// maxFreeBytes bounds the free blocks of all capacities together.
	maxFreeBytes = 96 << 20
)

// Capacity returns how much memory a buffer of a size takes.
func Capacity(size int64) int64 {
	if size < minReusedBytes {
		return size
	}
	shift := bits.Len64(uint64(size-1)) - 1 - classBits
	steps := (size-1)>>shift + 1
	return steps << shift
}

// block is memory that passes from one Buffer to another.
type block struct{ bytes []byte }

// freeList has the blocks that nobody holds, oldest first. It keeps them through garbage collections, which a busy broker has many times a
// second.
type freeList struct {
	mu     sync.Mutex
	blocks []*block
	bytes  int
	stale  int // so many of the oldest blocks have been free since the last trim
}

var free freeList

// TrimEvery is how often a broker should call Trim.
const TrimEvery = 5 * time.Second

// Trim drops the free blocks that nobody has needed since its last call, so that an idle broker gives its memory back.
func Trim() { free.trim() }

func (l *freeList) trim() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.stale > 0 {
		l.remove(0)
	}
	l.stale = len(l.blocks)
}

// take returns a free block, or else a new one.
func (l *freeList) take(capacity int) *block {
	if b := l.takeNewest(capacity); b != nil {
		return b
	}
	return &block{make([]byte, capacity)}
}

// takeNewest prefers the block that is most likely still in the processor's cache.
func (l *freeList) takeNewest(capacity int) *block {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, b := range slices.Backward(l.blocks) {
		if len(b.bytes) == capacity {
			l.remove(i)
			return b
		}
	}
	return nil
}

// put makes room by dropping the oldest blocks, whose capacities are least in demand.
func (l *freeList) put(b *block) {
	if len(b.bytes) > maxFreeBytes {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.bytes+len(b.bytes) > maxFreeBytes {
		l.remove(0)
	}
	l.blocks = append(l.blocks, b)
	l.bytes += len(b.bytes)
}

func (l *freeList) remove(i int) {
	if i < l.stale {
		l.stale--
	}
	l.bytes -= len(l.blocks[i].bytes)
	l.blocks = slices.Delete(l.blocks, i, i+1)
}
