package rewrite

import (
	"errors"
	"io"
	"slices"
	"sync"
)

// Body is the content of an object, read straight from where its rows lie in the buffer.
type Body struct {
	// mu guards the fields below. ReadAt holds it while it copies, so no read of the buffer is in progress after release.
	mu     sync.RWMutex
	parts  [][]byte
	starts []int64 // of the parts, in the object
}

var errReleased = errors.New("the upload has ended")

// ReadAt implements io.ReaderAt.
func (b *Body) ReadAt(into []byte, at int64) (n int, err error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.parts == nil {
		return 0, errReleased
	}
	i, exact := slices.BinarySearch(b.starts, at)
	if !exact {
		i--
	}
	for ; n < len(into) && i < len(b.parts); i++ {
		skip := min(at+int64(n)-b.starts[i], int64(len(b.parts[i])))
		n += copy(into[n:], b.parts[i][skip:])
	}
	if n < len(into) {
		return n, io.EOF
	}
	return n, nil
}

// release gives up the buffer. An HTTP transport may go on reading the body of a request that has failed.
func (b *Body) release() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.parts = nil
	b.starts = nil
}

// Append adds content, which is not copied, at the offset where the body ends.
func (b *Body) Append(at int64, content []byte) {
	b.starts = append(b.starts, at)
	b.parts = append(b.parts, content)
}
