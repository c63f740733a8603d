package store

import "bytes"

// A row of producers is the state with which duplicate batches of one idempotent producer are detected in one log. The rows
// of a log must be removed before the log.
//
//	producers | log id 8 | producer id 8 | -> Producer

// Producer returns the state of an idempotent producer in one log, and whether there is one.
func (tx *ReadTx) Producer(logID uint64, producerID int64) (Producer, bool, error) {
	return readRow(tx, &tx.producers, producerKey{logID, producerID})
}

// PutProducer writes the state of a producer.
func (tx *WriteTx) PutProducer(logID uint64, producerID int64, p Producer) error {
	return writeRow(tx, &tx.producers, producerKey{logID, producerID}, p)
}

// DropProducer removes the state of a producer.
func (tx *WriteTx) DropProducer(logID uint64, producerID int64) error {
	return removeRow(tx, &tx.producers, producerKey{logID, producerID})
}

// ProducersOfLog calls fn for each producer of a log, in order of producer id, until fn returns false. fn must not
// change producers.
func (tx *ReadTx) ProducersOfLog(logID uint64, fn func(producerID int64, p *Producer) bool) error {
	var room [8]byte
	return scanRows(tx, &tx.producers, appendID(room[:0], logID), len(room), func(key []byte, p *Producer) (bool, error) {
		_, id := decodeProducerKey(key)
		return fn(id, p), nil
	})
}

// Producers calls fn for each producer after the given position, in order of log id and producer id, until fn returns
// false. The position (0, 0) is before all producers. fn must not change producers.
func (tx *ReadTx) Producers(afterLog uint64, afterProducer int64, fn func(logID uint64, producerID int64, p *Producer) bool) error {
	var room [producerKeySize]byte
	after := appendProducerKey(room[:0], afterLog, afterProducer)
	return scanRows(tx, &tx.producers, after, 0, func(key []byte, p *Producer) (bool, error) {
		logID, id := decodeProducerKey(key)
		return bytes.Equal(key, after) || fn(logID, id, p), nil
	})
}
