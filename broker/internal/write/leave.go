package write

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A broker leaves by a drain, or because it is taken out of service. In both cases a producer that waits for a response can send its
// batch again to another broker, and one with acks=0 cannot. So the writer goes on storing the batches with acks=0. It stores them
// inline, because the object store may be the reason for leaving, and because their producer's next records could overtake an upload at
// another broker.

// PrepareToLeave is for a broker that drains. Its batches no longer wait for a store that fails.
func (w *Writer) PrepareToLeave() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isDraining = true
}

// Suspend is for a broker that is out of service. It fails the pending batches with a retriable error, without waiting for the control
// plane, and all that are added until Resume. A commit that was sent already may still be applied. Batches with acks=0 are
// still stored, as far as they can go inline.
func (w *Writer) Suspend() {
	w.update(func() {
		w.isSuspended = true
		w.failUnstorable()
		for _, r := range w.routes {
			w.moveIfAtRisk(r)
		}
	})
}

// Resume ends a Suspend.
func (w *Writer) Resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isSuspended = false
}

// isLeaving needs mu, as the functions below do.
func (w *Writer) isLeaving() bool { return w.isDraining || w.isSuspended }

func (w *Writer) mayStore(b *Batch) bool {
	return w.ctx.Err() == nil && (b.Unacknowledged || !w.isSuspended)
}

// failUnstorable fails the pending batches that the writer may no longer store.
func (w *Writer) failUnstorable() {
	for _, r := range w.routes {
		for _, b := range slices.Clone(r.batches) {
			switch {
			case w.mayStore(b):
			case b.state == stateCommitting: // the producer must not conclude that it is not stored
				w.failAlone(b, kerr.RequestTimedOut)
			default:
				w.failAlone(b, kerr.NotLeaderForPartition)
			}
		}
	}
}

// isAtRisk reports whether a batch should go inline because its broker leaves.
func (w *Writer) isAtRisk(b *Batch) bool {
	return b.Unacknowledged && w.isLeaving() && w.budget.configured > 0
}

// moveIfAtRisk takes a route with acks=0 out of its objects. What does not fit into the bulk queue returns to objects, and may be moved
// at a later review.
func (w *Writer) moveIfAtRisk(r *route) {
	if !r.canMove() {
		return
	}
	placed := r.batches[:r.placed]
	isSafe := func(b *Batch) bool { return !w.isAtRisk(b) }
	bulk := &w.inline.bulk
	if slices.ContainsFunc(placed, isSafe) || len(bulk.buffers) >= bulk.maxBuffers || !bulk.accepts(placed[0], time.Now()) {
		return
	}
	// An upload that can succeed must not be canceled again and again for a queue whose commits are rejected.
	canBeUploaded := !w.isSuspended && w.uploader.window.failingFor() == 0
	if canBeUploaded && bulk.rejectedAt.After(placed[0].request.arrived) {
		return
	}
	defer w.advanceRoutes(time.Now()) // so that the next route sees the room that is left
	tooLarge := slices.IndexFunc(placed, func(b *Batch) bool { return !w.inline.canForceInline(b) })
	if tooLarge < 0 {
		w.reroute(r)
		return
	}
	// A batch that fits into no log entry must not keep those of other connections in their objects.
	isHeldUp := func(b *Batch) bool {
		return b.request.sender != placed[tooLarge].request.sender && w.inline.canForceInline(b)
	}
	if !placed[0].isIdempotent() && slices.ContainsFunc(r.batches, isHeldUp) {
		w.reroute(r)
		w.splitRoute(r)
	}
}
