package write

import (
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// An inline commit that is due may still wait for more batches, for one of two reasons. Writer.mu guards everything in this file.
//
// Refill: a producer has at most five requests in flight, and a producer with a backlog sends more as soon as responses arrive. If the next
// commit started immediately, the commit would include only some of the new requests. The rest would wait for that commit and then for
// their own, so the producer would stay split over two commits, at half its throughput. A commit therefore waits briefly for such producers
// to refill their in-flight window.
//
// Linger: a held-back producer that keeps up sends a request every few milliseconds, and one commit per request would cost the nodes more
// CPU than the records do. A commit that contains only such producers therefore lingers until one of them has a full window.
const (
	// refillDivisor limits the refill wait to a fraction of the last commit's duration, which bounds the delay for other producers.
	refillDivisor = 4
	// maxRefillWait caps the refill wait after a slow commit.
	maxRefillWait = 10 * time.Millisecond
	// bulkLinger is the longest linger. The value is a tenth of what held-back producers would wait for an object.
	bulkLinger = 25 * time.Millisecond
	// noLingerFor is how long lingering stays disabled for a producer that was found waiting for its response. Only another linger can
	// show that the producer's behavior has changed, and these retries cost the producer a fortieth of its time.
	noLingerFor = 40 * bulkLinger
)

// refill lists the senders that the next commit of an inline queue waits for.
type refill struct {
	senders []*Sender // senders whose in-flight window was full when the last commit ended
	until   time.Time
}

// expect records the senders in buf that have reached their in-flight limit. They will send again when they get their responses, so expect
// also sets how long the next commit may wait for them. expect must be called before the batches of buf get their results.
func (r *refill) expect(buf *buffer, commitTime time.Duration) {
	r.senders = nil
	r.until = time.Now().Add(min(commitTime/refillDivisor, maxRefillWait))
	for _, b := range buf.batches {
		if b.request.sender.hasFullWindow() {
			r.senders = append(r.senders, b.request.sender)
		}
	}
}

// isPending reports whether any expected sender has yet to refill its window. Leading senders that have refilled are dropped from the list.
func (r *refill) isPending() bool {
	for len(r.senders) > 0 && r.senders[0].hasFullWindow() {
		r.senders = r.senders[1:]
	}
	return len(r.senders) > 0
}

// isUrgent reports whether the producer may be blocked on this inline batch, in which case the commit must not linger (wait for more
// batches). A batch may wait only if it is inline just because its producer is held back, and the producer can send further requests
// meanwhile. Batches of transactions and of low-latency topics are always urgent.
func (b *Batch) isUrgent() bool {
	s := b.request.sender
	// mostRequests is the sender's peak of requests in flight. noLingerUntil is set when the sender stopped sending during a linger.
	hasNoHurry := b.request.heldBack && b.Latency == ops.LatencyInline && b.TransactionalID == ""
	canSendMore := s.mostRequests == usualInFlight && !s.hasFullWindow() // any other limit is unknown
	mayWait := hasNoHurry && canSendMore
	return !mayWait || b.request.arrived.Before(s.noLingerUntil)
}

// noteIdleSenders disables lingering, for noLingerFor, for the senders that sent nothing during the second half of a full linger. That
// half is over twice the Java client's linger time, so such a sender has called flush or waits for each record.
func (buf *buffer) noteIdleSenders(now time.Time) {
	for _, b := range buf.batches {
		if s := b.request.sender; now.Sub(s.lastRequest) >= bulkLinger/2 {
			s.noLingerUntil = now.Add(noLingerFor)
		}
	}
}

// awaitMore delays the queue's next commit so that more batches can join, in two cases: either no batch in the buffer is urgent (a linger),
// or senders that just got responses are about to send again (a refill). The wait ends when the time is up, or when the buffer is full,
// which a second buffer shows. The caller holds w.mu, which awaitMore releases while it waits.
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
				// Senders that sent nothing late in the linger were waiting for their responses, so commits stop lingering for them.
				buf.noteIdleSenders(time.Now())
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
