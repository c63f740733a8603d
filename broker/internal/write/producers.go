package write

import (
	"container/list"
	"maps"
	"time"

	"github.com/cpnode/cpnode/ops"
)

const (
	// maxProducers bounds the table.
	maxProducers = 100_000
	// maxOutOfOrder bounds the rejected sequences of one producer, which has five batches in flight at most if it follows Kafka's rules.
	maxOutOfOrder = 16
	outOfOrderTTL = 2 * time.Minute
)

// producerTable is what the writer remembers of the failures of idempotent producers, in one record for each producer and partition.
// When it is full, it evicts the record that has failed least recently. It needs the writer's mu.
type producerTable struct {
	capacity  int
	byKey     map[producerKey]*list.Element
	byFailure *list.List // of *producerRecord, the most recent first
}

type producerKey struct {
	log   ops.LogRef
	id    int64
	epoch int16
}

type producerRecord struct {
	key producerKey
	// afterFailedUpload is the sequence that follows the batches of a failed upload, or noSequence.
	afterFailedUpload int32
	// outOfOrder has the times at which sequences were first rejected as out of order.
	outOfOrder map[int32]time.Time
}

const noSequence = -1

func newProducerTable(capacity int) producerTable {
	return producerTable{capacity: capacity, byKey: map[producerKey]*list.Element{}, byFailure: list.New()}
}

func producerOf(b *Batch) producerKey {
	return producerKey{b.Log, b.Records.ProducerID(), b.Records.ProducerEpoch()}
}

// find returns nil for a producer without a recent failure.
func (t *producerTable) find(b *Batch) *producerRecord {
	if element := t.byKey[producerOf(b)]; element != nil {
		return element.Value.(*producerRecord)
	}
	return nil
}

// recordFailure returns the record of a producer, which it adds if necessary.
func (t *producerTable) recordFailure(b *Batch) *producerRecord {
	key := producerOf(b)
	if t.byKey[key] == nil {
		if len(t.byKey) == t.capacity {
			t.remove(t.byFailure.Back().Value.(*producerRecord))
		}
		t.byKey[key] = t.byFailure.PushFront(&producerRecord{key: key, afterFailedUpload: noSequence})
	}
	t.byFailure.MoveToFront(t.byKey[key])
	return t.find(b)
}

func (t *producerTable) remove(record *producerRecord) {
	t.byFailure.Remove(t.byKey[record.key])
	delete(t.byKey, record.key)
}

// noteFailedUpload records the newest batch of a producer that fails with an upload.
func (t *producerTable) noteFailedUpload(b *Batch) {
	t.recordFailure(b).afterFailedUpload = b.Records.NextSequence()
}

// followsFailedUpload reports whether a batch directly follows those of a failed upload, and then counts it among them. Its producer has
// sent it before it knew of the failure, and uploading it would only waste the store's time. Any other batch shows that the producer
// knows. If it has stored the failed batches through another broker meanwhile, it merely has to retry.
func (t *producerTable) followsFailedUpload(b *Batch) bool {
	record := t.find(b)
	if record == nil || record.afterFailedUpload == noSequence {
		return false
	}
	if record.afterFailedUpload != b.Records.Sequence() {
		record.afterFailedUpload = noSequence
		return false
	}
	record.afterFailedUpload = b.Records.NextSequence()
	return true
}

// wasOutOfOrder reports whether a batch is the retry of one that was rejected for its sequence.
func (t *producerTable) wasOutOfOrder(b *Batch) bool {
	record := t.find(b)
	if record == nil {
		return false
	}
	rejectedAt, wasRejected := record.outOfOrder[b.Records.Sequence()]
	return wasRejected && time.Since(rejectedAt) < outOfOrderTTL
}

// noteOutOfOrder records the first rejection of a sequence. At the limit the earlier sequences stay, since the producer's progress
// depends on them.
func (t *producerTable) noteOutOfOrder(b *Batch) {
	record := t.recordFailure(b)
	if record.outOfOrder == nil {
		record.outOfOrder = map[int32]time.Time{}
	}
	maps.DeleteFunc(record.outOfOrder, func(_ int32, at time.Time) bool { return time.Since(at) >= outOfOrderTTL })
	if len(record.outOfOrder) < maxOutOfOrder {
		record.outOfOrder[b.Records.Sequence()] = time.Now()
	}
}

// noteCommitted forgets the failures that a batch has overcome.
func (t *producerTable) noteCommitted(b *Batch) {
	record := t.find(b)
	if record == nil {
		return
	}
	delete(record.outOfOrder, b.Records.Sequence())
	if len(record.outOfOrder) == 0 && record.afterFailedUpload == noSequence {
		t.remove(record)
	}
}
