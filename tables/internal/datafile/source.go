package datafile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/parquet-go/parquet-go/format"
)

// ErrInvalid is the error for a corrupt Parquet file.
var ErrInvalid = errors.New("invalid Parquet")

// Source is a stored file, read with range requests, one row group at a time.
type Source struct {
	Size, Rows int64
	Fetch      func(from, size int64) ([]byte, error)
}

// InMemory returns a Source for an already downloaded file.
func InMemory(content []byte, rows int64) Source {
	return Source{int64(len(content)), rows, func(from, size int64) ([]byte, error) { return content[from : from+size], nil }}
}

// part is a byte range of a file, with the content once fetched.
type part struct {
	from, to int64
	content  []byte
}

func partOf(chunk *format.ColumnMetaData) part {
	return part{from: chunk.DataPageOffset, to: chunk.DataPageOffset + chunk.TotalCompressedSize}
}

// window prefetches the byte ranges of a file that the Parquet library is about to read in many small pieces.
type window struct {
	Source
	tail  part // contains the footer, or all of a small file
	parts []part
	err   error // the first error from Fetch
}

func newWindow(source Source) *window {
	const tailBytes = 256 << 10
	w := &window{Source: source, tail: part{from: max(source.Size-tailBytes, 0), to: source.Size}}
	w.fetch(&w.tail)
	return w
}

func (w *window) fetch(p *part) {
	if w.err == nil && p.from >= 0 && p.from < p.to && p.to <= w.Size {
		p.content, w.err = w.Fetch(p.from, p.to-p.from)
	}
}

// move replaces the prefetched parts with the wanted parts. Parts separated by small gaps are fetched in one request.
func (w *window) move(wanted []part) {
	const maxGap = 256 << 10
	slices.SortFunc(wanted, func(a, b part) int { return cmp.Compare(a.from, b.from) })
	w.parts = nil
	for _, p := range wanted {
		switch last := len(w.parts) - 1; {
		// The tail has already been fetched.
		case p.from >= w.tail.from:
		case last >= 0 && p.from <= w.parts[last].to+maxGap:
			w.parts[last].to = max(w.parts[last].to, p.to)
		default:
			w.parts = append(w.parts, p)
		}
	}
	for i := range w.parts {
		w.fetch(&w.parts[i])
	}
}

func (p *part) has(wanted *part) bool {
	return p.content != nil && p.from <= wanted.from && wanted.to <= p.to
}

// ReadAt implements io.ReaderAt. The bytes come from the file's tail or a prefetched part if possible, and are fetched otherwise.
func (w *window) ReadAt(into []byte, from int64) (int, error) {
	wanted := &part{from: from, to: from + int64(len(into))}
	holder := &w.tail
	for i := 0; i < len(w.parts) && !holder.has(wanted); i++ {
		holder = &w.parts[i]
	}
	if !holder.has(wanted) {
		w.fetch(wanted)
		holder = wanted
	}
	if holder.content == nil {
		return 0, cmp.Or(w.err, fmt.Errorf("it has no bytes from %d to %d", wanted.from, wanted.to))
	}
	return copy(into, holder.content[from-holder.from:]), nil
}

// classify returns the error for a call of the Parquet library: the error from Fetch if a fetch has failed, and otherwise any failure
// wrapped in ErrInvalid.
func (w *window) classify(failure error) error {
	if failure == nil || w.err != nil {
		return w.err
	}
	return fmt.Errorf("%w: %w", ErrInvalid, failure)
}
