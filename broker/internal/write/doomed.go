package write

import (
	"math"
	"time"

	"github.com/cpnode/cpnode/broker/internal/recordbatch"
)

// maxDoomed bounds the partitions that a sender remembers.
const maxDoomed = 1024

// noteFailedUpload remembers the batches that follow those of a failed upload. An idempotent producer has probably sent them
// already. Without their predecessors they are out of sequence, so uploading them would only waste the store's time.
func (w *Writer) noteFailedUpload(placed []placedBatch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, b := range placed {
		b.sender.doomSuccessor(b.Batch)
	}
}

// doomSuccessor needs the writer's mu, as isDoomed does.
func (s *Sender) doomSuccessor(b *Batch) {
	if b.Records.ProducerID() < 0 {
		return
	}
	if s.doomed == nil || len(s.doomed) >= maxDoomed {
		s.doomed = map[producerKey]int32{}
	}
	s.doomed[producer(b)] = nextSequence(b.Records)
}

// isDoomed reports whether a batch directly follows a failed one. Any other shows that the producer knows of the failure. If it
// has stored the failed batch through another broker meanwhile, it merely has to retry.
func (s *Sender) isDoomed(b *Batch) bool {
	if len(s.doomed) == 0 {
		return false
	}
	sequence, known := s.doomed[producer(b)]
	if known && sequence == b.Records.Sequence() {
		s.doomSuccessor(b)
		return true
	}
	delete(s.doomed, producer(b))
	return false
}

func nextSequence(records recordbatch.Batch) int32 {
	return int32((int64(records.Sequence()) + int64(records.Count())) & math.MaxInt32)
}

// goneAfter is how long a batch must have waited before the end of its connection counts as its producer giving up. It is more
// than a store needs that is merely slow, so a client that exits without waiting for its responses still gets its records stored.
const goneAfter = overdueAfter

// Gone says that the client has closed its connection. It may be called from any goroutine.
func (s *Sender) Gone() { s.gone.Store(true) }

// wasGivenUp reports whether an idempotent producer has probably timed out. It may send the records again under a new epoch,
// so storing the batch would make duplicates that its sequence does not prevent. Other producers accept duplicates.
func (b *Batch) wasGivenUp(now time.Time) bool {
	return b.Records.ProducerID() >= 0 && b.sender.gone.Load() && now.Sub(b.added) >= goneAfter
}
