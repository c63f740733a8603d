package write

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// buffer holds the batches of one commit. The content is uploaded as an object, or sent inline. Writer.mu guards the fields, except key,
// path and ctx, which never change. After the buffer is closed, bytes is constant, and only the goroutine that stores the buffer changes
// batches.
type buffer struct {
	key  string
	path path
	// ctx is canceled when the last batch leaves the buffer, which aborts the upload or the commit.
	ctx    context.Context
	cancel context.CancelFunc

	// batches is the content. A batch that leaves a closed buffer stays in the content, but is not committed.
	batches  []*Batch
	left     []*Batch // batches that left after the close; the buffer still holds their frames and leases
	bytes    int
	weight   int // the sum of Batch.weight
	pending  int // the number of batches that have not left
	isClosed bool

	review *time.Timer // fires the next review of an object: see review.go
}

// newBuffer returns an empty buffer with a new object key. The caller holds w.mu, as for nextKey and discard.
func (w *Writer) newBuffer(p path) *buffer {
	ctx, cancel := context.WithCancel(w.ctx)
	return &buffer{key: w.nextKey(), path: p, ctx: ctx, cancel: cancel}
}

func (w *Writer) nextKey() string {
	w.lastKey++
	return fmt.Sprintf("%s%010d", w.keyPrefix, w.lastKey)
}

// discard cancels a buffer whose last batch has left, and removes the buffer from its queue or lane. For an object, discard also stops the
// timer that periodically checks for a slow upload.
func (w *Writer) discard(buf *buffer) {
	buf.cancel()
	if q := w.inline.queueOf(buf.path); q != nil {
		q.buffers = slices.DeleteFunc(q.buffers, func(other *buffer) bool { return other == buf })
		return
	}
	buf.review.Stop()
	if l := w.laneOf(buf.path); l.open == buf {
		l.open = nil
	}
}

// hasCapacity reports whether b can join a buffer without exceeding maxBytes or the number of batches that one commit may have. A
// transactional batch counts as several batches (weight).
func (w *Writer) hasCapacity(buf *buffer, b *Batch, maxBytes int) bool {
	return buf.bytes+len(b.Records) <= maxBytes && buf.weight+b.weight() <= w.maxBatches
}

func (buf *buffer) add(b *Batch) {
	buf.pending++
	buf.weight += b.weight()
	buf.bytes += len(b.Records)
	buf.batches = append(buf.batches, b)
}

// remove takes a batch out of the buffer. The content of a closed buffer cannot change, so there the batch is only marked as having left.
func (buf *buffer) remove(b *Batch) {
	buf.pending--
	if buf.isClosed {
		// The batch may now get its result, after which the caller of Add releases the memory that holds the records (Frame) and the
		// accounting for that memory (Lease). The content may still have to be copied or uploaded, so hold both until dropRemoved.
		b.Frame.Hold()
		b.Lease.Hold()
		buf.left = append(buf.left, b)
		return
	}
	buf.weight -= b.weight()
	buf.bytes -= len(b.Records)
	buf.batches = without(buf.batches, b)
}

// dropRemoved removes the batches that have left a closed buffer from the content, and releases their memory. The goroutine that stores the
// buffer calls dropRemoved once those bytes are no longer needed.
func (buf *buffer) dropRemoved() {
	buf.batches = buf.remaining()
	for _, b := range buf.left {
		b.Frame.Release()
		b.Lease.Release()
	}
	buf.left = nil
}

// without removes b from batches, which must contain b. Removing the first element is the common case, and is cheap.
func without(batches []*Batch, b *Batch) []*Batch {
	i := slices.Index(batches, b)
	if i > 0 {
		return slices.Delete(batches, i, i+1)
	}
	batches[0] = nil
	return batches[1:]
}

// remaining returns the batches that have not left the buffer. The slice is a copy, and is unaffected by later state changes.
func (buf *buffer) remaining() []*Batch {
	return slices.DeleteFunc(slices.Clone(buf.batches), func(b *Batch) bool { return b.buffer != buf })
}

// bytesOf returns the size of the sender's batches in the buffer.
func (buf *buffer) bytesOf(s *Sender) (bytes int) {
	for _, b := range buf.batches {
		if b.request.sender == s {
			bytes += len(b.Records)
		}
	}
	return bytes
}

// deadline returns the latest deadline among the buffer's batches.
func (buf *buffer) deadline() time.Time {
	return slices.MaxFunc(buf.batches, func(x, y *Batch) int { return x.Deadline.Compare(y.Deadline) }).Deadline
}
