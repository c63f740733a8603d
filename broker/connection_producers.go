package broker

import (
	"container/list"
	"sync"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/store"
)

// maxProducerRecords bounds the records of one connection.
const maxProducerRecords = 10_000

// producerTable is what a connection remembers of its producers' sequences, in one record for each producer and partition. When it
// is full, it evicts the record that was used least recently. The zero value is ready, and it is safe for concurrent use.
type producerTable struct {
	mu         sync.Mutex // the connection's reader notes what is sent, and its writer what is rewritten
	byKey      map[producerKey]*list.Element
	byUse      list.List // of *producerRecord, the most recently used first
	hasEvicted bool
}

// producerKey names a partition as the request does, since a batch can be rejected before its topic is found.
type producerKey struct {
	topic      string
	topicID    store.TopicID
	partition  int32
	producerID int64
}

// producerRecord has the sequences at which two of a producer's batches ended.
type producerRecord struct {
	key producerKey

	// afterSent follows the last batch that has arrived, whatever its result.
	afterSent int32
	hasSent   bool

	// afterRewritten follows the last batch that was committed at its second attempt: see retryOutdated.
	afterRewritten batchPosition
	hasRewritten   bool
}

// batchPosition is the place of a batch among those of its producer and partition.
type batchPosition struct {
	epoch    int16
	sequence int32
}

// noteSent records the arrival of a batch. It reports whether the batch is known not to continue the one before it on this connection.
func (t *producerTable) noteSent(key producerKey, batch recordbatch.Batch) (breaksSequence bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	// Once a record has been evicted, a missing one no longer shows that this is the partition's first batch. If the batch were taken
	// for that, it could be committed ahead of a rejected predecessor that its producer is about to retry.
	breaksSequence = !t.hasEvicted
	record := t.use(key)
	if record.hasSent {
		breaksSequence = batch.Sequence() != record.afterSent
	}
	record.afterSent = batch.NextSequence()
	record.hasSent = true
	return breaksSequence
}

// noteRewritten records that a batch was committed at its second attempt.
func (t *producerTable) noteRewritten(key producerKey, batch recordbatch.Batch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	record := t.use(key)
	record.afterRewritten = batchPosition{batch.ProducerEpoch(), batch.NextSequence()}
	record.hasRewritten = true
}

// followsRewritten reports whether a batch continues the last one that was committed at its second attempt.
func (t *producerTable) followsRewritten(key producerKey, batch recordbatch.Batch) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byKey[key] == nil {
		return false
	}
	record := t.use(key)
	return record.hasRewritten && record.afterRewritten == batchPosition{batch.ProducerEpoch(), batch.Sequence()}
}

// use returns a record, which it adds if necessary, and makes it the most recently used. It needs mu.
func (t *producerTable) use(key producerKey) *producerRecord {
	if element := t.byKey[key]; element != nil {
		t.byUse.MoveToFront(element)
		return element.Value.(*producerRecord)
	}
	if t.byKey == nil {
		t.byKey = map[producerKey]*list.Element{}
	}
	if len(t.byKey) == maxProducerRecords {
		oldest := t.byUse.Remove(t.byUse.Back()).(*producerRecord)
		delete(t.byKey, oldest.key)
		t.hasEvicted = true
	}
	record := &producerRecord{key: key}
	t.byKey[key] = t.byUse.PushFront(record)
	return record
}
