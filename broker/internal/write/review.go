package write

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// An object that takes unusually long to commit is reviewed periodically. A review moves some of the object's batches to another path, or
// fails them early.

const (
	// reviewAfter is the age at which an object is first reviewed. A batch fails early only after waiting this long, and only if uploads
	// have been failing for as long.
	reviewAfter    = 2 * time.Second
	reviewInterval = time.Second
)

// startReviews schedules periodic reviews of an object until the object has no pending batch. A review reroutes or fails batches of an
// object that is slow to commit. The caller holds w.mu, as for the functions below.
func (w *Writer) startReviews(o *buffer) {
	o.review = time.AfterFunc(reviewAfter, func() {
		w.update(func() {
			if o.pending > 0 {
				o.review.Reset(reviewInterval)
				w.review(o)
			}
		})
	})
}

// review handles an object that is slow to commit. If the broker is leaving, routes with acks=0 move inline. During an outage, some batches
// also fail early. Otherwise, light routes, whose senders have few bytes pending, move to the express path.
func (w *Writer) review(o *buffer) {
	inOutage := w.uploader.window.failingFor() >= reviewAfter
	for _, r := range routesOf(o.remaining()) {
		w.moveIfAtRisk(r)
		if !inOutage {
			w.moveIfLight(r)
		}
	}
	if inOutage {
		w.failEarly(o)
	}
}

// failEarly fails the batches of an object that should not wait for the end of an outage. There are two cases. First, a connection's
// responses are sent in order, so a waiting batch can block the responses to the client's small writes, which are already stored. Second,
// if the broker is draining, the producer should move to another broker. Any other batch waits for the object store until its deadline.
//
// A producer without idempotence appends its retries behind its later records. If the producer has many requests in flight, as librdkafka
// does, early failures would reorder thousands of records. Such a producer's responses wait instead, while small writes are still read and
// stored.
func (w *Writer) failEarly(o *buffer) {
	e := kerr.NotEnoughReplicas
	if w.isDraining {
		e = kerr.NotLeaderForPartition
	}
	for _, b := range o.remaining() {
		s := b.request.sender
		wouldReorder := !b.isIdempotent() && s.pendingRequests > usualInFlight
		// The sender has a batch committed inline from this request or a later one, whose response waits behind b.
		holdsUpResponses := s.lastInline >= b.request.firstSerial && !wouldReorder
		hasWaited := b.state == stateBuffered && time.Since(b.request.arrived) >= reviewAfter
		if hasWaited && !b.Unacknowledged && (holdsUpResponses || w.isDraining) {
			w.fail(b, e)
		}
	}
}
