package write

import "time"

// librdkafka skips sequences when it aborts a transaction. It recovers from OUT_OF_ORDER_SEQUENCE_NUMBER, but hangs if another
// partition gets a retriable error meanwhile. So its gaps are reported at once, unless the state may have forgotten the producer.

const (
	// knownFor is far below the default of producer.id.expiration.ms.
	knownFor = 10 * time.Minute
	// maxAccepted bounds the partitions that a sender remembers.
	maxAccepted = 10_000
)

// acceptedKey has no epoch, since the state still knows a producer after that was bumped.
func (b *Batch) acceptedKey() producerKey { return producerKey{log: b.Log, id: b.Records.ProducerID()} }

// noteAccepted remembers that the state knows a batch's producer. It needs the committer's mu, as hasRealGap does.
func (b *Batch) noteAccepted() {
	if !b.NeverOvertakes {
		return
	}
	s := b.sender
	if s.accepted == nil || len(s.accepted) >= maxAccepted {
		s.accepted = map[producerKey]time.Time{}
	}
	s.accepted[b.acceptedKey()] = time.Now()
}

// hasRealGap reports whether waiting cannot help a batch that is out of order.
func (b *Batch) hasRealGap() bool {
	at, known := b.sender.accepted[b.acceptedKey()]
	return known && time.Since(at) < knownFor
}
