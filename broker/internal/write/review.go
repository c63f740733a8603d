package write

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// An object that takes unusually long is reviewed at intervals. Some of its batches then take another path, or fail early.

const (
	// reviewAfter is when an object is first reviewed. A batch fails early only if it has waited that long, and uploads have failed
	// for as long.
	reviewAfter    = 2 * time.Second
	reviewInterval = time.Second
)

// startReviews needs mu, as the functions below do.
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

// failEarly fails the batches that do harm by waiting for the end of an outage. A connection's responses are sent in order, so such a
// batch can hold up the responses to its client's small writes, which are stored already. And if the broker drains, the producer is
// better off at another one. Any other batch waits for the store until its deadline.
//
// A producer without idempotence appends its retries behind its later records. If it has many requests in flight, as librdkafka has,
// early failures would reorder thousands of records. Its responses wait instead, while its small writes are still read and stored.
func (w *Writer) failEarly(o *buffer) {
	e := kerr.NotEnoughReplicas
	if w.isDraining {
		e = kerr.NotLeaderForPartition
	}
	for _, b := range o.remaining() {
		s := b.request.sender
		wouldReorder := !b.isIdempotent() && s.pendingRequests > usualInFlight
		holdsUpResponses := s.lastInline >= b.request.firstSerial && !wouldReorder
		hasWaited := b.state == stateBuffered && time.Since(b.request.arrived) >= reviewAfter
		if hasWaited && !b.Unacknowledged && (holdsUpResponses || w.isDraining) {
			w.fail(b, e)
		}
	}
}
