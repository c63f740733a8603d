package merge

import (
	"fmt"
	"time"

	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
)

// sizes are the memory bounds of a merger.
type sizes struct {
	// window is how many bytes of rows one job copies.
	window int64
	// buffer holds a job with the gaps between its rows, and as much of the next job as still fits.
	buffer int64
}

var defaultSizes = sizes{window: 128 << 20, buffer: 160 << 20}

// keepBufferFor is how long an idle merger keeps its memory.
const keepBufferFor = time.Minute

// buffer is the memory that all jobs of a merger read into. Only the pages that they touch are resident.
type buffer struct {
	memory []byte
	used   time.Time
}

func (b *buffer) get(size int64, now time.Time) (memory []byte, err error) {
	b.used = now
	if b.memory == nil {
		if b.memory, err = rewrite.Allocate(int(size)); err != nil {
			return nil, fmt.Errorf("allocating %d bytes for merging: %w", size, err)
		}
	}
	return b.memory, nil
}

// release must not be called while a job is under way.
func (b *buffer) release() {
	if b.memory != nil {
		rewrite.Free(b.memory)
		b.memory = nil
	}
}
