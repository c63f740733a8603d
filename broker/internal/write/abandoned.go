package write

import "time"

// goneAfter is how long a batch must have waited before a closed connection means that the producer has abandoned the batch. The value
// exceeds the latency of an object store that is merely slow, so a client that exits without waiting for its responses still gets its
// records stored.
const goneAfter = overdueAfter

// Gone records that the client has closed its connection. Gone may be called from any goroutine.
func (s *Sender) Gone() { s.gone.Store(true) }

// isAbandoned reports whether the producer has stopped waiting for the batch. An idempotent producer may then resend the records under a
// new epoch, so storing the batch would create duplicates that sequence numbers cannot detect. The caller holds Writer.mu.
func (b *Batch) isAbandoned(now time.Time) bool {
	if now.After(b.Deadline) {
		return true
	}
	if !b.isIdempotent() { // a producer without idempotence accepts duplicates
		return false
	}
	// hasWaited reports whether the batch has waited for limit. A batch that arrived during an outage always counts as having waited: the
	// records may already have waited in the producer, and can time out at any moment.
	hasWaited := func(limit time.Duration) bool { return b.request.inOutage || now.Sub(b.request.arrived) >= limit }
	if b.request.sender.gone.Load() && hasWaited(goneAfter) {
		return true
	}
	// A connection under backpressure is not read, so the broker does not see it close. A batch with a later epoch may then be the only
	// sign of abandonment. While the object store is healthy, both batches are committed in order, as in Kafka.
	return b.Records.ProducerEpoch() < b.route.latestEpoch && hasWaited(slowUpload)
}
