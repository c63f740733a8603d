package write

import (
	"context"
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
	return b.Unacknowledged && (w.leaving || w.isRescuing()) && w.budget.configured > 0
}

// rescueTime bounds the commits of a broker that is out of service. It may have lost the control plane too.
const rescueTime = 2 * time.Second

// Rescues reports whether a suspended writer still takes a sender's batches with acks=0. After backpressure, seconds of them can
// wait in its socket.
func (w *Writer) Rescues(s *Sender) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return s.lastSent > 0 && w.isRescuing()
}

// isRescuing needs mu.
func (w *Writer) isRescuing() bool {
	return w.rescue != nil && w.rescue.Err() == nil && w.session.Err() != nil && w.budget.configured > 0
}

// rescueBeforeExit saves the batches with acks=0 in an object of a draining broker, which a slow store may not take in time. What does
// not fit into the queue returns to objects, and is rescued later. It needs mu, as the functions below do.
func (w *Writer) rescueBeforeExit(o *object) {
	if !w.leaving || o.inline {
		return
	}
	tried := map[*route]bool{}
	for _, b := range slices.Clone(o.batches) {
		if !b.evicted && !tried[b.route] {
			tried[b.route] = true
			w.rescueUnacknowledged(b.route, b.session)
		}
	}
}

// rescueBeforeSuspension saves the batches with acks=0 of a broker that leaves service. It does so even if the latest upload
// has succeeded, because the suspension cancels the others.
func (w *Writer) rescueBeforeSuspension() {
	session, end := context.WithCancel(w.committer.ctx)
	time.AfterFunc(rescueTime, end)
	w.rescue = session
	for _, p := range w.routes {
		w.rescueUnacknowledged(p, session)
	}
}

// rescueUnacknowledged moves a route from its objects to the inline path, if its producers would not send the batches again.
func (w *Writer) rescueUnacknowledged(p *route, session context.Context) {
	if len(p.inObjects) == 0 || p.inline != p.express || w.budget.configured == 0 {
		return
	}
	bulk := &w.inline.bulk
	hasRoom := len(bulk.buffers) < bulk.maxBuffers && bulk.accepts(p.inObjects[0], time.Now())
	mustStay := func(b *Batch) bool { return b.object.settled || !b.Unacknowledged }
	if !hasRoom || slices.ContainsFunc(p.inObjects, mustStay) {
		return
	}
	// A batch that fits into no log entry must not keep those of other connections in their objects.
	tooLarge := slices.IndexFunc(p.inObjects, func(b *Batch) bool { return !w.inline.canForceInline(b) })
	isHeldUp := func(b *Batch) bool { return b.sender != p.inObjects[tooLarge].sender && w.inline.canForceInline(b) }
	if tooLarge >= 0 && (p.inline > 0 || p.key.producerID >= 0 || !slices.ContainsFunc(p.inObjects, isHeldUp)) {
		return
	}
	w.dispatchAgain(p, func(b *Batch) {
		b.ownRoute = b.ownRoute || tooLarge >= 0
		b.forceInline = w.inline.canForceInline(b)
		b.session = session
	})
}
