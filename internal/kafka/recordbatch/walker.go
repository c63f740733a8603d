package recordbatch

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// What a Walker keeps of one record.
const (
	// MaxPartBytes bounds the key, the value, and all headers together.
	MaxPartBytes = 16 << 20
	// MaxHeaders bounds their number. One takes two bytes in a batch, and over twenty times that in memory.
	MaxHeaders = 100_000
)

// entryBytes and headerBytes are about what a record and a header take in memory beside their bytes.
const entryBytes, headerBytes = 256, 128

// Entry is a record without the parts that are too large to keep. A part is whole, or else nil.
type Entry struct {
	Offset, Timestamp int64
	Key, Value        []byte
	Headers           []kgo.RecordHeader
	// LeftOut says which parts are missing, and why. It is empty if none is.
	LeftOut string
	// Tombstone says that the value is null, and not left out.
	Tombstone bool
}

// Size is about the memory that a copy takes.
func (e *Entry) Size() int64 {
	size := entryBytes + len(e.Key) + len(e.Value)
	for _, h := range e.Headers {
		size += headerBytes + len(h.Key) + len(h.Value)
	}
	return int64(size)
}

// Clone returns a copy that stays valid.
func (e *Entry) Clone() Entry {
	c := *e
	c.Key = bytes.Clone(e.Key)
	c.Value = bytes.Clone(e.Value)
	c.Headers = nil
	for _, h := range e.Headers {
		c.Headers = append(c.Headers, kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
	}
	return c
}

// Walker reads one record after another, into memory that it reuses. Its zero value is ready.
type Walker struct {
	// MayWait allows the function of Each to wait, and to read other batches.
	MayWait bool

	entry               Entry
	leftOut             []string
	key, value, headers []byte
}

// Each calls fn with the records of a batch from an offset on, until it returns false. The entry and its bytes are valid during the
// call. An error is ErrUnreadable, and may follow some records.
func (w *Walker) Each(b Batch, from int64, fn func(*Entry) bool) error {
	return b.readWith(w.MayWait, func(r *reader) error {
		b.walk(r, b.BaseOffset(), from, func(at place) bool {
			w.readEntry(r, at)
			return r.err == nil && fn(&w.entry)
		})
		return r.err
	})
}

func (w *Walker) readEntry(r *reader, at place) {
	e := &w.entry
	*e = Entry{Offset: at.offset, Timestamp: at.timestamp, Headers: e.Headers[:0]}
	w.leftOut = w.leftOut[:0]
	e.Key, _ = w.readPart(r, at.end, "key", &w.key)
	e.Value, e.Tombstone = w.readPart(r, at.end, "value", &w.value)
	w.readHeaders(r, at.end)
	if len(w.leftOut) > 0 {
		e.LeftOut = strings.Join(w.leftOut, "; ")
	}
}

func (w *Walker) leaveOut(format string, args ...any) {
	w.leftOut = append(w.leftOut, fmt.Sprintf(format, args...))
}

func (w *Walker) readPart(r *reader, end int64, name string, room *[]byte) (part []byte, isNull bool) {
	length := r.fieldLength(end, -1)
	switch {
	case length < 0 || r.err != nil:
		return nil, true
	case length > MaxPartBytes:
		w.leaveOut("the %s is omitted: it has %d bytes, and the limit is %d", name, length, MaxPartBytes)
		r.skip(length)
		return nil, false
	}
	return r.take(length, end, room), false
}

func (w *Walker) readHeaders(r *reader, end int64) {
	count := r.headerCount()
	size := end - r.position()
	switch {
	case size < 2*count:
		r.malformed(wrongLength)
	case count > MaxHeaders:
		w.leaveOut("the headers are omitted: there are %d, and the limit is %d", count, MaxHeaders)
	case size > MaxPartBytes:
		w.leaveOut("the headers are omitted: they have %d bytes, and the limit is %d", size, MaxPartBytes)
	case r.err == nil:
		headers := reader{chunk: r.take(size, end, &w.headers)}
		w.splitHeaders(&headers, count)
		if headers.err != nil {
			r.fail(headers.err)
		}
	}
}

// splitHeaders reads all that r has.
func (w *Walker) splitHeaders(r *reader, count int64) {
	end := int64(len(r.chunk))
	for ; count > 0 && r.err == nil; count-- {
		header := kgo.RecordHeader{Key: string(r.take(r.fieldLength(end, 0), end, nil))}
		if length := r.fieldLength(end, -1); length >= 0 {
			header.Value = r.take(length, end, nil)
		}
		w.entry.Headers = append(w.entry.Headers, header)
	}
	if r.position() != end {
		r.malformed(wrongLength)
	}
}
