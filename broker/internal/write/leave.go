package write

import (
	"slices"
	"time"
)

// PrepareToLeave is for a broker that drains. Its batches no longer wait for a store that fails.
func (w *Writer) PrepareToLeave() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.leaving = true
}

// mayBeOvertaken reports whether a batch should go inline because its producer is about to move. With acks=0 it does not wait for
// an upload, so its next records could be committed first by another broker. It needs mu.
func (w *Writer) mayBeOvertaken(b *Batch) bool {
	return w.leaving && b.Unacknowledged && w.budget.configured > 0
}

// rescueUnacknowledged writes the routes with acks=0 inline that still wait in an object of a leaving broker. A slow store may not take
// them before the broker exits, and their producers would not send them again. What does not fit into the queue returns to objects, and
// is rescued later. It needs mu.
func (w *Writer) rescueUnacknowledged(o *object) {
	if !w.leaving || o.inline {
		return
	}
	bulk := &w.inline.bulk
	mustStay := func(b *Batch) bool { return b.object.settled || !w.mayBeOvertaken(b) || !w.inline.canForceInline(b) }
	for _, b := range slices.Clone(o.batches) {
		p := b.route
		hasRoom := len(bulk.buffers) < bulk.maxBuffers && bulk.accepts(b, time.Now())
		if b.evicted || !hasRoom || p.inline != p.express || slices.ContainsFunc(p.inObjects, mustStay) {
			continue
		}
		for _, waiting := range slices.Concat(p.inObjects, p.held) {
			waiting.forceInline = w.inline.canForceInline(waiting)
		}
		w.dispatchAgain(p)
	}
}
