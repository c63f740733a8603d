package recordbatch

import (
	"io"
	"slices"
)

// place is where a record lies in its partition, and where it ends in its batch.
type place struct{ offset, timestamp, end int64 }

// walk is the loop of all who read a stored batch. It calls fn for each record from an offset on, with the reader at the record's key,
// and skips what fn leaves unread. It holds nothing itself, so memory is what fn chooses to keep. It reports whether it has read all
// records.
func (b Batch) walk(r *reader, baseOffset, from int64, fn func(place) bool) (complete bool) {
	first := b.int64At(atFirstTimestamp)
	before := int64(-1)
	for range b.Count() {
		start := r.startRecord()
		if start.offsetDelta <= before || start.offsetDelta > int64(b.LastDelta()) {
			r.malformed("record offset deltas are out of order")
		}
		before = start.offsetDelta
		at := place{baseOffset + start.offsetDelta, first + start.timestampDelta, start.end}
		if b.HasAppendTime() {
			at.timestamp = b.MaxTimestamp()
		}
		if r.err == nil && at.offset >= from && !fn(at) {
			return false
		}
		if r.err != nil {
			return false
		}
		r.skip(start.end - r.position())
	}
	return r.err == nil
}

// checkEnd follows the last record.
func (r *reader) checkEnd() {
	if r.more() {
		r.malformed(trailingBytes)
	}
}

// take returns the next n bytes of a record. They are copied into room unless the record ends within this chunk, because the next chunk
// overwrites it. The caller bounds n.
func (r *reader) take(n, end int64, room *[]byte) []byte {
	if r.err != nil {
		return nil
	}
	if end-r.before <= int64(len(r.chunk)) {
		r.at += int(n)
		return r.chunk[r.at-int(n) : r.at : r.at]
	}
	out := boundedBuffer{slices.Grow((*room)[:0], int(max(n, 1))), int(n)}
	r.copyTo(&out, n)
	*room = out.bytes
	return out.bytes
}

// copyTo writes the next n bytes.
func (r *reader) copyTo(w io.Writer, n int64) {
	for n > 0 && r.err == nil {
		if !r.more() {
			r.malformed(cutShort)
			return
		}
		part := r.chunk[r.at:][:min(n, int64(len(r.chunk)-r.at))]
		r.at += len(part)
		n -= int64(len(part))
		if _, err := w.Write(part); err != nil {
			r.fail(err)
		}
	}
}

// copyRest writes all that is left.
func (r *reader) copyRest(w io.Writer) error {
	for ; r.more(); r.at = len(r.chunk) {
		if _, err := w.Write(r.chunk[r.at:]); err != nil {
			return err
		}
	}
	return r.err
}
