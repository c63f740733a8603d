// Package budget bounds the memory that requests take together.
package budget

import (
	"errors"
	"io"
	"sync/atomic"
)

const (
	// Weight is how many bytes of memory a byte of a request comes to: as it was read, as it is handed on, decoded,
	// and encoded for the log.
	Weight = 4
	// small is the size up to which a request may take the last part of a budget, which large ones leave.
	small = 64 << 10
	// left is that part: an eighth.
	left = 8
)

// ErrSpent is the refusal of a request for which there is no memory now.
var ErrSpent = errors.New("request memory is exhausted by other requests")

// Budget is the memory that all requests may take. Its methods may be called from any goroutine.
type Budget struct {
	limit int64
	held  atomic.Int64
}

// New makes a budget of so many bytes. It is larger where a request of the largest size would never fit.
func New(limit, largest int64) *Budget {
	return &Budget{limit: max(limit, largest*Weight*left/(left-1)+left)}
}

// Held is how many bytes are taken.
func (b *Budget) Held() int64 { return b.held.Load() }

// Part is what one request takes of a budget. It is for one goroutine at a time.
type Part struct {
	of    *Budget
	bytes int64
}

// Part is one that has taken nothing yet.
func (b *Budget) Part() Part { return Part{of: b} }

// Take takes memory for a request of so many bytes in place of what was taken. Its error is ErrSpent, and then nothing
// changes.
func (p *Part) Take(size int64) error {
	limit := p.of.limit
	if size > small {
		limit -= limit / left
	}
	more := size*Weight - p.bytes
	if held := p.of.held.Add(more); held > limit && more > 0 {
		p.of.held.Add(-more)
		return ErrSpent
	}
	p.bytes += more
	return nil
}

// Release gives back what was taken.
func (p *Part) Release() {
	if p.bytes != 0 {
		p.of.held.Add(-p.bytes)
		p.bytes = 0
	}
}

// ReadAll reads r to its end into the room of buf. announced is how many bytes are said to come, below 0 when nobody
// says it: an announced size is not yet a byte, so memory is taken as they arrive. Errors are r's, and ErrSpent.
func (p *Part) ReadAll(r io.Reader, buf []byte, announced int64) ([]byte, error) {
	buf = buf[:0]
	for size := int64(small); ; size = max(2*size, small) {
		if announced >= int64(len(buf)) {
			size = min(size, announced)
		}
		if err := p.Take(size); err != nil {
			return buf, err
		}
		room := int(size) + 1 // one more, by which the end is found
		buf = grown(buf, room)
		for len(buf) < room {
			n, err := r.Read(buf[len(buf):room])
			buf = buf[:len(buf)+n]
			if errors.Is(err, io.EOF) {
				return buf, nil
			}
			if err != nil {
				return buf, err
			}
		}
	}
}

func grown(buf []byte, size int) []byte {
	if cap(buf) >= size {
		return buf
	}
	return append(make([]byte, 0, size), buf...)
}
