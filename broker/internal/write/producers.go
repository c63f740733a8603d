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
	// maxOutOfOrder bounds the rejected sequences recorded per producer. A producer that follows Kafka's rules has at most five batches in
	// flight.
	maxOutOfOrder = 16
	outOfOrderTTL = 2 * time.Minute
)

// producerTable records recent failures of idempotent producers, with one record per producer epoch and partition. A full table evicts the
// record with the oldest last failure. Writer.mu guards the table.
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
	// outOfOrder maps a sequence to the time at which it was first rejected as out of order.
	outOfOrder map[int32]time.Time
}

const noSequence = -1

func newProducerTable(capacity int) producerTable {
	return producerTable{capacity: capacity, byKey: map[producerKey]*list.Element{}, byFailure: list.New()}
}

func producerOf(b *Batch) producerKey {
	return producerKey{b.Log, b.Records.ProducerID(), b.Records.ProducerEpoch()}
}

// find returns the record of the batch's producer, or nil if the producer has no recent failure.
func (t *producerTable) find(b *Batch) *producerRecord {
	if element := t.byKey[producerOf(b)]; element != nil {
		return element.Value.(*producerRecord)
	}
	return nil
}

// recordFailure returns the record of the batch's producer, creating the record if necessary, and marks the record as the most recent
// failure. A full table first evicts the oldest record.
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

// noteFailedUpload records that b is the newest batch of its producer to fail because of a failed upload.
func (t *producerTable) noteFailedUpload(b *Batch) {
	t.recordFailure(b).afterFailedUpload = b.Records.NextSequence()
}

// followsFailedUpload reports whether a batch directly continues the sequence of a failed upload, and if so records the batch as failed
// too. The producer sent such a batch before learning of the failure, so uploading the batch would waste the object store's time. Any other
// batch shows that the producer knows of the failure, and clears the mark. A producer that has meanwhile stored the failed batches through
// another broker only has to retry.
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

// wasOutOfOrder reports whether a batch is the retry of a batch that was recently rejected as out of order.
func (t *producerTable) wasOutOfOrder(b *Batch) bool {
	record := t.find(b)
	if record == nil {
		return false
	}
	rejectedAt, wasRejected := record.outOfOrder[b.Records.Sequence()]
	return wasRejected && time.Since(rejectedAt) < outOfOrderTTL
}

// noteOutOfOrder records the first out-of-order rejection of a sequence. At maxOutOfOrder the earlier sequences are kept and the new
// sequence is dropped, because the producer's progress depends on the earlier sequences.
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

// noteCommitted clears the out-of-order mark of a committed batch, and removes the producer's record if no failure remains.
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
