package write

import (
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// An inline commit that is due may still wait for more batches, for one of two reasons. Everything here needs the writer's mu.
//
// A producer has at most five requests in flight, and one with a backlog sends the next ones as soon as it has responses. If the
// next inline commit began at once, it would take only a part of them, and the rest would wait for it and then for their own. The
// producer would stay split over two commits, at half its rate. So a commit waits briefly for such producers to refill.
//
// A held-back producer that keeps up sends a request every few milliseconds, and a commit for each would cost the nodes more CPU than
// the records do. So a commit that has only such producers lingers until one of them can send no more.
const (
	// refillDivisor gives the longest wait as a fraction of the last commit's time. That bounds what other producers lose by it.
	refillDivisor = 4
	// maxRefillWait applies after a commit that was slow.
	maxRefillWait = 10 * time.Millisecond
	// bulkLinger is a tenth of what those producers would wait for an object.
	bulkLinger = 25 * time.Millisecond
)

// refill is the senders that the next commit of an inline queue waits for.
type refill struct {
	senders []*Sender // they had full windows when the last commit ended
	until   time.Time
}

// hasFullWindow reports whether the sender has as many requests in flight as most producers allow.
func (s *Sender) hasFullWindow() bool { return s.pendingRequests >= usualInFlight }

// maySendMore is false at any limit of requests in flight, because a producer has reached its limit before it counts as held back.
func (s *Sender) maySendMore() bool { return s.pendingRequests < min(s.mostRequests, usualInFlight) }

// expect notes the senders that a commit has held up. It must be called before their batches count as committed.
func (r *refill) expect(buf *buffer, commitTime time.Duration) {
	r.senders = nil
	r.until = time.Now().Add(min(commitTime/refillDivisor, maxRefillWait))
	for _, b := range buf.batches {
		if b.request.sender.hasFullWindow() {
			r.senders = append(r.senders, b.request.sender)
		}
	}
}

// isPending reports whether an expected sender can still send more.
func (r *refill) isPending() bool {
	for len(r.senders) > 0 && r.senders[0].hasFullWindow() {
		r.senders = r.senders[1:]
	}
	return len(r.senders) > 0
}

// isUrgent reports whether somebody waits for the commit of a batch.
func (b *Batch) isUrgent() bool {
	return !b.request.patient || b.Latency == ops.LatencyLow || !b.request.sender.maySendMore()
}

// waitsUntil returns when a queue's only buffer stops waiting for more batches, unless one arrives that changes that.
func (q *inlineQueue) waitsUntil() time.Time {
	batches := q.buffers[0].batches
	if q.path == pathBulk && !slices.ContainsFunc(batches, (*Batch).isUrgent) {
		return batches[0].request.arrived.Add(bulkLinger)
	}
	if q.refill.isPending() {
		return q.refill.until
	}
	return time.Time{}
}

// awaitMore returns when the first buffer of a queue is full, or has no reason to wait. It releases mu while it waits.
func (w *Writer) awaitMore(q *inlineQueue) {
	for len(q.buffers) == 1 {
		wait := time.Until(q.waitsUntil())
		if wait <= 0 {
			return
		}
		w.mu.Unlock()
		select {
		case <-q.arrived:
		case <-time.After(wait):
		}
		w.mu.Lock()
	}
}
