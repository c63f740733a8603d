package write

import (
	"cmp"
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// The control plane rejects inline bytes above all when it holds too many, which happens while the object store is
// unavailable. It then still takes commits of up to reservedCommitBytes. So a rejection must stop neither the queue nor the
// batches that fit such a commit, however long the upload of the others takes.

// reservedCommitBytes is the largest commit for which the control plane keeps a part of inline.max.bytes.
const reservedCommitBytes = 8 << 10

// reroute finds another way for the batches of a rejected buffer, and for all that are queued behind it. left are those of
// its batches that have no result. Every route keeps its order, since all its inline batches take the same way.
func (w *Writer) reroute(q *inlineQueue, rejected *object, left []placedBatch, rejection error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if rejected.bytes > reservedCommitBytes && q == &w.inline.small && ops.HasCode(rejection, ops.InlineRefused) {
		q.limitedAt = now
	} else {
		q.rejectedAt = now
	}
	pending := w.takePending(q, rejected, left)
	uploaded := map[*route]bool{}
	for _, b := range pending {
		uploaded[b.route] = uploaded[b.route] || !q.accepts(b, now)
	}
	var fallback *object
	for _, b := range pending {
		if !uploaded[b.route] {
			w.appendInline(q, b)
			continue
		}
		b.route.queue = nil
		if fallback != nil && !w.hasRoom(fallback, b, objectBytes) {
			w.startFallback(q, fallback)
			fallback = nil
		}
		if fallback == nil {
			fallback = &object{key: w.nextKey(), inline: true, done: make(chan struct{})} // the old key may be fenced
		}
		fallback.add(b)
	}
	if fallback != nil {
		w.startFallback(q, fallback)
	}
}

// takePending empties a rejected buffer and its queue of the batches without a result, and returns those in arrival order.
func (w *Writer) takePending(q *inlineQueue, rejected *object, left []placedBatch) (pending []*Batch) {
	isLeft := make(map[*Batch]bool, len(left))
	for _, b := range left {
		pending = append(pending, b.Batch)
		isLeft[b.Batch] = true
	}
	rejected.batches = slices.DeleteFunc(rejected.batches, func(b *Batch) bool { return isLeft[b] })
	for _, o := range q.buffers {
		pending = append(pending, o.batches...)
	}
	q.buffers = nil
	slices.SortFunc(pending, func(x, y *Batch) int { return cmp.Compare(x.serial, y.serial) })
	return pending
}

// startFallback uploads and commits rejected batches in the background. They still count as inline in their routes, so
// the objects with later batches wait for them, and they wait for none of those. It needs mu.
func (w *Writer) startFallback(q *inlineQueue, o *object) {
	o.previousDone = q.lastFallback
	q.lastFallback = o.done
	w.watchForEviction(o)
	write := w.prepareWrite(o)
	go func() {
		write()
		w.mu.Lock()
		defer w.mu.Unlock()
		w.complete(o)
	}()
}
