package write

import (
	"time"

	"github.com/cpnode/cpnode/ops"
)

// path is one of the four ways in which a batch reaches a commit. Each path commits its buffers one at a time, in the order in which they
// were filled.
type path uint8

const (
	// pathObject is the regular path: the batches of a commit interval are uploaded as one object.
	pathObject path = iota
	// pathExpress uses small objects that overtake regular objects while the object store is overloaded.
	pathExpress
	// pathSmall is inline, for small batches at a low rate.
	pathSmall
	// pathBulk is inline too, for batches that must not wait for an upload. It has a separate queue so that small batches are not delayed.
	pathBulk
)

// choosePath returns the path for a route's first waiting batch. mayGo is false if the batch must keep waiting. The caller holds w.mu, as
// for all functions in this file.
func (w *Writer) choosePath(r *route, now time.Time) (_ path, mayGo bool) {
	b := r.batches[r.placed]
	fastest := w.fastestPath(b, now)
	// Each path keeps the order of its own batches, and an object waits for the other paths.
	staysInOrder := r.placed == 0 || fastest == r.path() || fastest == pathObject
	if staysInOrder {
		if q := w.inline.queueOf(fastest); q != nil && !w.hasQueueCapacity(q, b) {
			return pathObject, true
		}
		return fastest, true
	}
	// The batch must not overtake its predecessors, and so waits for their results before taking the fastest path. If batches always
	// followed their predecessors, a steadily written partition would never leave the object store. The batch does go into an object if no
	// time is lost: when the predecessors' object is still open, or when a later batch needs an object anyway.
	newest := r.batches[len(r.batches)-1]
	costsNoTime := r.batches[r.placed-1].buffer == w.objects.open || w.fastestPath(newest, now) == pathObject
	return pathObject, costsNoTime
}

// fastestPath returns the path that a batch would take without any predecessors to wait for. A light batch, whose sender has few bytes
// pending, takes the express lane while regular uploads have a backlog.
func (w *Writer) fastestPath(b *Batch, now time.Time) path {
	if q := w.queueFor(b); q != nil && q.accepts(b, now) {
		return q.path
	}
	if w.isLight(b) && w.hasExpressLane() {
		return pathExpress
	}
	return pathObject
}

// queueFor returns the inline queue that suits a batch, or nil if the batch belongs in an object.
func (w *Writer) queueFor(b *Batch) *inlineQueue {
	inline := w.inline
	switch {
	case w.mustGoInline(b):
		return &inline.bulk
	case !inline.takesAsSmall(b):
		return nil
	// A small batch follows its predecessors onto the express or bulk path, since the batch would have to wait for them anyway. For the
	// express path the result is nil, and fastestPath chooses the lane.
	case b.route.isOn(pathExpress):
		return nil
	case b.route.isOn(pathBulk):
		return &inline.bulk
	}
	return &inline.small
}

// mustGoInline reports whether a batch goes inline regardless of the rate of small batches.
func (w *Writer) mustGoInline(b *Batch) bool {
	// The producer would be slow through the object store, the topic requests low latency, or an upload might lose the batch.
	isWanted := b.request.heldBack || b.Latency == ops.LatencyLow || w.isAtRisk(b)
	return isWanted && w.inline.canForceInline(b)
}

// bufferFor returns the buffer on path p that takes the batch.
func (w *Writer) bufferFor(b *Batch, p path) *buffer {
	if q := w.inline.queueOf(p); q != nil {
		return w.inlineBufferFor(q, b)
	}
	return w.objectFor(w.laneOf(p), b)
}
