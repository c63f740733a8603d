package write

import (
	"time"

	"github.com/cpnode/cpnode/ops"
)

// path is a way to a commit. Each path commits its buffers one at a time, in the order in which they were filled.
type path uint8

const (
	// pathObject is the usual one: the batches of a commit interval are uploaded as one object.
	pathObject path = iota
	// pathExpress is small objects that pass those of pathObject while the object store is overloaded.
	pathExpress
	// pathSmall is inline, for small batches at a low rate.
	pathSmall
	// pathBulk is inline too, for the batches that must not wait for an upload. It is apart so that they delay no small ones.
	pathBulk
)

// choosePath returns the path of a route's first waiting batch, or false if that batch must go on waiting. It needs mu, as all functions
// in this file do.
func (w *Writer) choosePath(r *route, now time.Time) (_ path, mayGo bool) {
	fastest := w.fastestPath(r.batches[r.placed], now)
	if r.placed == 0 {
		return fastest, true
	}
	if r.path() != pathObject {
		return fastest, fastest == r.path()
	}
	// A batch that has a faster path than its predecessors cannot be committed before them. If they are being uploaded already, it
	// waits for them and then takes that path. Otherwise a partition that is written steadily would never leave the object store.
	// It follows them if that costs no time: their object is still open, or a batch behind it needs an object anyway.
	followsAtNoCost := r.batches[r.placed-1].buffer == w.objects.open || r.batches[len(r.batches)-1].needsObject
	return pathObject, fastest == pathObject || followsAtNoCost
}

// fastestPath returns the path that a batch would take if it had no predecessors to wait for.
func (w *Writer) fastestPath(b *Batch, now time.Time) path {
	if b.needsObject {
		return pathObject
	}
	if q := w.queueFor(b); q != nil && q.accepts(b, now) && w.hasQueueRoom(q, b) {
		return q.path
	}
	if b.request.senderBytes <= lightBytes && w.hasExpressLane() && w.isLight(b) {
		return pathExpress
	}
	return pathObject
}

// queueFor returns the inline queue that suits a batch, or nil if the batch belongs in an object.
func (w *Writer) queueFor(b *Batch) *inlineQueue {
	inline := w.inline
	mustGoInline := w.mustGoInline(b)
	// A producer that must go inline may use the small queue for its occasional tiny request, while that delays nobody.
	isHarmless := b.request.tiny && inline.isSmall(b) && len(inline.small.buffers) <= 1
	switch {
	case mustGoInline && !isHarmless:
		return &inline.bulk
	case !mustGoInline && !inline.takesAsSmall(b):
		return nil
	case b.route.placed > 0 && b.route.path() == pathBulk: // it would otherwise have to wait for that queue
		return &inline.bulk
	}
	return &inline.small
}

// mustGoInline reports whether a batch goes inline whatever the rate of small batches.
func (w *Writer) mustGoInline(b *Batch) bool {
	isWanted := b.request.heldBack || b.Latency == ops.LatencyLow || w.isAtRisk(b)
	return isWanted && w.inline.canForceInline(b)
}

// bufferFor returns the buffer of a path that takes a batch next.
func (w *Writer) bufferFor(b *Batch, p path) *buffer {
	if q := w.inline.queueOf(p); q != nil {
		return w.inlineBufferFor(q, b)
	}
	return w.objectFor(w.laneOf(p), b)
}
