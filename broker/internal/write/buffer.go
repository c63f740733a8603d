package write

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// buffer is the batches of one commit. Its content is uploaded as an object, or sent inline. Its fields need the writer's mu, except
// that key, path and ctx never change. Once it is closed, only the goroutine that stores it changes batches, and bytes does not change.
type buffer struct {
	key  string
	path path
	// ctx ends when no batch is left, which ends its upload or its commit.
	ctx    context.Context
	cancel context.CancelFunc

	// batches are its content. A batch that leaves a closed buffer stays in the content, but is not committed.
	batches  []*Batch
	left     []*Batch // those of them that have left, whose frames and leases it holds
	bytes    int
	weight   int
	pending  int // the batches that have not left
	isClosed bool

	review *time.Timer // of an object: see review.go
}

// newBuffer needs mu, as nextKey and discard do.
func (w *Writer) newBuffer(p path) *buffer {
	ctx, cancel := context.WithCancel(w.ctx)
	return &buffer{key: w.nextKey(), path: p, ctx: ctx, cancel: cancel}
}

func (w *Writer) nextKey() string {
	w.lastKey++
	return fmt.Sprintf("%s%010d", w.keyPrefix, w.lastKey)
}

// discard ends a buffer whose last batch has left.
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

func (w *Writer) hasRoom(buf *buffer, b *Batch, maxBytes int) bool {
	return buf.bytes+len(b.Records) <= maxBytes && buf.weight+b.weight() <= w.maxBatches
}

func (buf *buffer) add(b *Batch) {
	buf.pending++
	buf.weight += b.weight()
	buf.bytes += len(b.Records)
	buf.batches = append(buf.batches, b)
}

func (buf *buffer) remove(b *Batch) {
	buf.pending--
	if buf.isClosed {
		// The batch may now get its result, after which its request is released. But the content is still to be copied or uploaded.
		b.Frame.Hold()
		b.Lease.Hold()
		buf.left = append(buf.left, b)
		return
	}
	buf.weight -= b.weight()
	buf.bytes -= len(b.Records)
	buf.batches = without(buf.batches, b)
}

// shed drops the batches that have left a closed buffer from its content, and gives back their memory. It is for the goroutine that
// stores the buffer, once that needs their bytes no more.
func (buf *buffer) shed() {
	buf.batches = buf.remaining()
	for _, b := range buf.left {
		b.Frame.Release()
		b.Lease.Release()
	}
	buf.left = nil
}

// without removes a batch from a list that has it. That is cheap for the first, which is the usual one.
func without(batches []*Batch, b *Batch) []*Batch {
	i := slices.Index(batches, b)
	if i > 0 {
		return slices.Delete(batches, i, i+1)
	}
	batches[0] = nil
	return batches[1:]
}

// remaining returns the batches that have not left, in a slice that no change of state affects.
func (buf *buffer) remaining() []*Batch {
	return slices.DeleteFunc(slices.Clone(buf.batches), func(b *Batch) bool { return b.buffer != buf })
}

func (buf *buffer) bytesOf(s *Sender) (bytes int) {
	for _, b := range buf.batches {
		if b.request.sender == s {
			bytes += len(b.Records)
		}
	}
	return bytes
}

// deadline returns the latest deadline of the content.
func (buf *buffer) deadline() time.Time {
	return slices.MaxFunc(buf.batches, func(x, y *Batch) int { return x.Deadline.Compare(y.Deadline) }).Deadline
}
