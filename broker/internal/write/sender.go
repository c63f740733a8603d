package write

import (
	"sync/atomic"
	"time"
)

// usualInFlight is the limit of requests in flight that Java, franz-go and sarama have by default, and every idempotent producer.
const usualInFlight = 5

// Sender is the producer of one connection. The zero Sender is ready. Its fields need the writer's mu, unless they say otherwise.
type Sender struct {
	gone    atomic.Bool // the client has closed its connection
	endTurn func()      // nil unless it has the turn of AwaitRoom; for its connection's goroutine alone

	// These count what has no result yet. The first two are read without mu.
	objectBytes     atomic.Int64 // of its batches in objects
	pendingBatches  atomic.Int64
	pendingBytes    int
	pendingRequests int
	mostRequests    int // that it has ever had pending

	lastSent, lastInline uint64    // the serials of its last batch, and of the last that was committed inline
	small                rate      // its contribution to the broker's rate of small batches
	smallSince           time.Time // when it began to send small batches, after a pause of the rate's window

	lastRequest    time.Time
	impatientUntil time.Time // until then no commit lingers for it: see inline_wait.go

	rounds rounds
	trial  trial
	pacing pacing
}

// hasFullWindow reports whether the sender cannot send another request. One that has ever had more in flight has another limit, which
// for librdkafka without idempotence is a million.
func (s *Sender) hasFullWindow() bool {
	return s.pendingRequests == usualInFlight && s.mostRequests == usualInFlight
}

// countPending counts a batch that was accepted (1), or that has its result (-1). It needs mu.
func (w *Writer) countPending(b *Batch, change int) {
	r := b.request
	s := r.sender
	w.pendingBatches.Add(int64(change))
	s.pendingBatches.Add(int64(change))
	s.pendingBytes += change * len(b.Records)
	before := r.pending
	r.pending += change
	if before == 0 || r.pending == 0 {
		s.pendingRequests += change
		s.mostRequests = max(s.mostRequests, s.pendingRequests)
	}
}
