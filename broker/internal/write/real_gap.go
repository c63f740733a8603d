package write

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// librdkafka skips sequences when it aborts a transaction. It queues a batch again after OUT_OF_ORDER_SEQUENCE_NUMBER, and hangs
// if another partition has failed the transaction already. UNKNOWN_PRODUCER_ID also makes it abort and bump its epoch, but fails the
// batch. So that is the error for a gap that no earlier error explains, unless the state may have forgotten the producer.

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

// NoteError is called for each error that the sender gets. Its next batches may be out of order until it has retried.
func (s *Sender) NoteError(code int16) {
	if code != kerr.UnknownProducerID.Code {
		s.failedAt.Store(time.Now().UnixNano())
	}
}

// hasRealGap reports whether waiting cannot help a batch that is out of order.
func (b *Batch) hasRealGap() bool {
	at, known := b.sender.accepted[b.acceptedKey()]
	return known && time.Since(at) < knownFor && at.UnixNano() > b.sender.failedAt.Load()
}
