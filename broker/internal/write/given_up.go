package write

import "time"

// goneAfter is how long a batch must have waited before the end of its connection counts as its producer giving up. It is more
// than a store needs that is merely slow, so a client that exits without waiting for its responses still gets its records stored.
const goneAfter = overdueAfter

// Gone says that the client has closed its connection. It may be called from any goroutine.
func (s *Sender) Gone() { s.gone.Store(true) }

// wasGivenUp reports whether an idempotent producer has probably timed out. It may send the records again under a new epoch,
// so storing the batch would make duplicates that its sequence does not prevent. Other producers accept duplicates.
func (b *Batch) wasGivenUp(now time.Time) bool {
	if b.Records.ProducerID() < 0 || !b.sender.gone.Load() {
		return false
	}
	// A batch that is sent during an outage may have records that have waited in the producer, and time out at any moment.
	return b.inOutage || now.Sub(b.added) >= goneAfter
}

// isSuperseded reports whether the batch's producer has since sent one of a later epoch to its partition. It has then given up on
// this one, although its connection may not show that: the end of one that is held back is not read. On a healthy store both
// are committed in their order, as in Kafka.
func (w *Writer) isSuperseded(b *Batch, now time.Time) bool {
	if b.Records.ProducerID() < 0 || (!b.inOutage && now.Sub(b.added) < slowUpload) {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return b.Records.ProducerEpoch() < b.route.latestEpoch
}
