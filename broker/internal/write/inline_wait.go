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
	// impatientFor is how long no commit lingers for a producer that was waiting for its response. Only a commit that lingers again can
	// show that it has changed, and that costs it a fortieth of its time.
	impatientFor = 40 * bulkLinger
)

// refill is the senders that the next commit of an inline queue waits for.
type refill struct {
	senders []*Sender // they had full windows when the last commit ended
	until   time.Time
}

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

// isUrgent reports whether somebody may wait for the commit of a batch.
func (b *Batch) isUrgent() bool {
	s := b.request.sender
	hasNoHurry := b.request.heldBack && b.Latency == ops.LatencyInline && b.TransactionalID == ""
	canSendMore := s.mostRequests == usualInFlight && !s.hasFullWindow() // any other limit is unknown
	mayWait := hasNoHurry && canSendMore
	return !mayWait || b.request.arrived.Before(s.impatientUntil)
}

// noteSilentSenders is for a buffer that has lingered to the end. A sender that was silent for the second half of that time, which is
// over twice Java's linger time, has called flush, or waits for each record.
func (buf *buffer) noteSilentSenders(now time.Time) {
	for _, b := range buf.batches {
		if s := b.request.sender; now.Sub(s.lastRequest) >= bulkLinger/2 {
			s.impatientUntil = now.Add(impatientFor)
		}
	}
}

// awaitMore returns when the first buffer of a queue is full, or has no reason to wait. It releases mu while it waits.
func (w *Writer) awaitMore(q *inlineQueue) {
	for len(q.buffers) == 1 {
		buf := q.buffers[0]
		lingers := !slices.ContainsFunc(buf.batches, (*Batch).isUrgent)
		var wait time.Duration
		switch {
		case lingers:
			wait = bulkLinger - time.Since(buf.batches[0].request.arrived)
		case q.refill.isPending():
			wait = time.Until(q.refill.until)
		}
		if wait <= 0 {
			if lingers {
				buf.noteSilentSenders(time.Now())
			}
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
