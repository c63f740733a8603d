// Package shape measures a Kafka request before it is decoded.
//
// kmsg allocates by the lengths that a request declares, and an element of one byte can become a struct of a hundred.
// [Measure] walks the bytes without allocating, so that the broker can reject a request, or wait for its memory, first.
package shape

import (
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// MaxElements bounds the topics, partitions, groups and other elements of one request together. It leaves room
// for 100,000 partitions in as many topics, named twice.
const MaxElements = 500_000

// Size is what determines the allocations for decoding a request. Byte arrays do not count, since they are not copied.
type Size struct {
	Elements    int // of all arrays, and tagged fields
	StringBytes int
}

// The errors of Measure.
var (
	ErrTruncated  = errors.New("it is truncated")
	ErrTooMany    = fmt.Errorf("it has more than %d topics, partitions, groups or other elements", MaxElements)
	ErrLongString = fmt.Errorf("it has a string of more than %d bytes", math.MaxInt16)
)

// Measure walks the body of a request of the kind and version of r.
func Measure(r kmsg.Request, body []byte) (Size, error) {
	w := walker{Src: body, flexible: r.IsFlexible()}
	w.walk(layoutOf(r))
	if w.err == nil && !w.Ok() {
		w.err = ErrTruncated
	}
	return w.size, w.err
}

type walker struct {
	kbin.Reader
	flexible bool
	size     Size
	err      error
}

func (w *walker) ok() bool { return w.err == nil && w.Ok() }

func (w *walker) walk(l *layout) {
	switch l.kind {
	case fixed:
		w.Span(l.bytes)
	case text:
		n := w.length(true)
		// Kafka rejects longer strings too: responses of older versions cannot encode them.
		w.size.StringBytes += n
		if n > math.MaxInt16 {
			w.err = ErrLongString
		}
		w.Span(n)
	case blob:
		w.Span(w.length(false))
	case array:
		n := w.length(false)
		for w.count(n); n > 0 && w.ok(); n-- {
			w.walk(l.element)
		}
	case nullable:
		if w.Int8() != -1 {
			w.walk(l.element)
		}
	case record:
		for i := 0; i < len(l.fields) && w.ok(); i++ {
			w.walk(l.fields[i])
		}
		w.tags()
	}
}

// length is 0 for null.
func (w *walker) length(short bool) int {
	switch {
	case w.flexible:
		return max(int(w.Uvarint())-1, 0)
	case short:
		return max(int(w.Int16()), 0)
	}
	return max(int(w.Int32()), 0)
}

func (w *walker) count(elements int) {
	if w.size.Elements += elements; w.size.Elements > MaxElements && w.ok() {
		w.err = ErrTooMany
	}
}

// tags counts generously: tags are decoded into a map, and a tag that is known may hold more of them.
func (w *walker) tags() {
	if !w.flexible {
		return
	}
	for n := w.Uvarint(); n > 0 && w.ok(); n-- {
		w.Uvarint()
		w.count(2 + len(w.Span(int(w.Uvarint())))/8)
	}
}
