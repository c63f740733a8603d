package write

import "time"

// goneAfter is how long a batch must have waited before the end of its connection counts as its producer giving up. It is more
// than a store needs that is merely slow, so a client that exits without waiting for its responses still gets its records stored.
const goneAfter = overdueAfter

// Gone says that the client has closed its connection. It may be called from any goroutine.
func (s *Sender) Gone() { s.gone.Store(true) }

// isAbandoned reports whether the batch's producer no longer waits for it. An idempotent producer may then send the records again
// under a new epoch, so storing the batch would make duplicates that its sequence does not prevent. It needs the writer's mu.
func (b *Batch) isAbandoned(now time.Time) bool {
	if now.After(b.Deadline) {
		return true
	}
	if !b.isIdempotent() { // such a producer accepts duplicates
		return false
	}
	// A batch that is sent during an outage may have records that have waited in the producer, and time out at any moment.
	hasWaited := func(limit time.Duration) bool { return b.request.inOutage || now.Sub(b.request.arrived) >= limit }
	if b.request.sender.gone.Load() && hasWaited(goneAfter) {
		return true
	}
	// The end of a connection that is held back is not read, so a batch of a later epoch can be the only sign. On a healthy store
	// both are committed in their order, as in Kafka.
	return b.Records.ProducerEpoch() < b.route.latestEpoch && hasWaited(slowUpload)
}
