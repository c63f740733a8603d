package write

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A broker leaves when it drains or is taken out of service. In both cases, a producer that waits for a response can resend its batch to
// another broker, but a producer with acks=0 cannot. The writer therefore continues to store batches with acks=0. They are stored inline,
// because the object store may be the reason for leaving, and because the producer's next records, sent to another broker, could overtake
// an upload.

// PrepareToLeave marks the broker as draining. From then on, batches fail early instead of waiting for the end of an outage.
func (w *Writer) PrepareToLeave() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isDraining = true
}

// Suspend takes the writer out of service. The pending batches fail with a retriable error, without waiting for the control plane. Batches
// that are added before Resume fail too. A commit that was already sent may still be applied. Batches with acks=0 are still stored if they
// can go inline.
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

// isLeaving reports whether the broker is draining or out of service. The caller holds w.mu, as for the functions below.
func (w *Writer) isLeaving() bool { return w.isDraining || w.isSuspended }

// mayStore reports whether the writer may still store a batch. A stopped writer stores nothing, and a suspended writer stores only batches
// with acks=0, which no producer would resend.
func (w *Writer) mayStore(b *Batch) bool {
	return w.ctx.Err() == nil && (b.Unacknowledged || !w.isSuspended)
}

// failUnstorable fails the pending batches that the writer may no longer store: all batches once the writer has stopped, and all except
// those with acks=0 while the writer is suspended.
func (w *Writer) failUnstorable() {
	for _, r := range w.routes {
		for _, b := range slices.Clone(r.batches) {
			switch {
			// The batch stays pending.
			case w.mayStore(b):
			case b.state == stateCommitting: // the producer must not conclude that the batch was not stored
				w.failAlone(b, kerr.RequestTimedOut)
			default:
				w.failAlone(b, kerr.NotLeaderForPartition)
			}
		}
	}
}

// isAtRisk reports whether a batch has acks=0 and should go inline because the broker is leaving. A configured budget of 0 disables this
// use of inline writes.
func (w *Writer) isAtRisk(b *Batch) bool {
	return b.Unacknowledged && w.isLeaving() && w.budget.configured > 0
}

// moveIfAtRisk takes the batches of a route with acks=0 out of their objects, so that they go inline while the broker is leaving. Batches
// that do not fit into the bulk queue return to objects, and may be moved at a later review (the periodic check of a slow object).
func (w *Writer) moveIfAtRisk(r *route) {
	// Only batches that are in regular objects and not yet being committed can move.
	if !r.canMove() {
		return
	}
	placed := r.batches[:r.placed]
	isSafe := func(b *Batch) bool { return !w.isAtRisk(b) }
	bulk := &w.inline.bulk
	// The route moves as a whole, so all its batches must be at risk. The bulk queue must be neither full nor paused after a rejection.
	if slices.ContainsFunc(placed, isSafe) || len(bulk.buffers) >= bulk.maxBuffers || !bulk.accepts(placed[0], time.Now()) {
		return
	}
	// Do not repeatedly cancel an upload that can succeed in favor of a queue whose commits are being rejected.
	canBeUploaded := !w.isSuspended && w.uploader.window.failingFor() == 0
	if canBeUploaded && bulk.rejectedAt.After(placed[0].request.arrived) {
		return
	}
	defer w.advanceRoutes(time.Now()) // so that the next route sees the queue's remaining capacity
	tooLarge := slices.IndexFunc(placed, func(b *Batch) bool { return !w.inline.canForceInline(b) })
	if tooLarge < 0 {
		w.reroute(r)
		return
	}
	// A batch that is too large for a Raft log entry must not keep the batches of other connections in their objects. Producers with acks=0
	// and without idempotence share one route per partition, so that route is split by connection.
	isHeldUp := func(b *Batch) bool {
		return b.request.sender != placed[tooLarge].request.sender && w.inline.canForceInline(b)
	}
	if !placed[0].isIdempotent() && slices.ContainsFunc(r.batches, isHeldUp) {
		w.reroute(r)
		w.splitRoute(r)
	}
}
