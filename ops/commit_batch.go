package ops

import (
	"fmt"
	"math"

	"github.com/cpnode/cpnode/store"
)

// noProducer is the value of the producer id, epoch and sequences of a batch that has no idempotent producer.
const noProducer = -1

// PlainBatch returns a CommitBatch with the given number of records, without an idempotent producer and without a timestamp.
// Start from it rather than from the zero CommitBatch, which means producer 0 and sequence 0. Use At to set the batch's position
// in its object.
func PlainBatch(topic store.TopicID, partition int32, records int64) CommitBatch {
	return CommitBatch{
		TopicID: topic, Partition: partition, Magic: 2, ByteOffset: 0, ByteSize: 0, BaseOffset: 0, LastOffset: records - 1,
		TimestampType: 0, BatchMaxTimestamp: -1,
		ProducerID: noProducer, ProducerEpoch: noProducer, BaseSequence: noProducer, LastSequence: noProducer, BeginsProducer: false,
		TransactionalID: "", AddsPartition: false, ChecksNumber: false, TransactionNumber: 0,
	}
}

// At returns a copy of b with the given position and size in its object.
func (b CommitBatch) At(byteOffset, byteSize int64) CommitBatch {
	b.ByteOffset = byteOffset
	b.ByteSize = byteSize
	return b
}

// Stamped returns a copy of b with the given largest record timestamp, in Unix ms.
func (b CommitBatch) Stamped(maxTimestamp int64) CommitBatch {
	b.BatchMaxTimestamp = maxTimestamp
	return b
}

// From returns a copy of b as sent by an idempotent producer, with sequence numbers that start at baseSequence.
func (b CommitBatch) From(producerID int64, epoch int16, baseSequence int32) CommitBatch {
	b.ProducerID = producerID
	b.ProducerEpoch = epoch
	b.BaseSequence = baseSequence
	b.LastSequence = b.lastSequence()
	return b
}

// isIdempotent reports whether the batch has a producer whose sequence numbers are checked.
func (b *CommitBatch) isIdempotent() bool { return b.ProducerID >= 0 && b.ProducerEpoch >= 0 }

// lastSequence computes the sequence number of the batch's last record. Sequences wrap from 2147483647 to 0.
func (b *CommitBatch) lastSequence() int32 {
	return int32((int64(b.BaseSequence) + b.LastOffset - b.BaseOffset) & math.MaxInt32)
}

// validate returns an INVALID_REQUEST error if the batch is malformed. index is its position in the request.
func (b *CommitBatch) validate(index int) error {
	reject := func(field, format string, args ...any) error {
		return invalid(fmt.Sprintf("batches[%d].%s", index, field), format, args...)
	}
	switch {
	case b.ByteSize <= 0:
		return reject("byte_size", "must be > 0")
	case b.LastOffset < b.BaseOffset:
		return reject("last_offset", "must be >= base_offset")
	case b.LastOffset-b.BaseOffset < 0: // the difference overflows
		return reject("last_offset", "is too far from base_offset")
	case b.TimestampType < -1 || b.TimestampType > 1:
		return reject("timestamp_type", "must be 0 (set by the producer), 1 (set on append) or -1 (none), not %d", b.TimestampType)
	case b.isIdempotent() && b.BaseSequence < 0:
		return reject("base_sequence", "must be >= 0 for producer_id %d; without an idempotent producer, producer_id is -1", b.ProducerID)
	case b.BeginsProducer && !b.isIdempotent():
		return reject("begins_producer", "needs an idempotent producer: producer_id and producer_epoch >= 0")
	case b.TransactionalID != "" && (!b.isIdempotent() || !ValidTransactionalID(b.TransactionalID)):
		return reject("transactional_id", "must be at most %d bytes of UTF-8, and needs producer_id and producer_epoch >= 0",
			MaxTransactionalIDBytes)
	case b.AddsPartition && (b.TransactionalID == "" || b.BeginsProducer):
		return reject("adds_partition", "needs transactional_id, and excludes begins_producer")
	case b.isIdempotent() && b.LastSequence != b.lastSequence():
		return reject("last_sequence", "must be %d: %d records of producer %d from sequence %d on; without an idempotent "+
			"producer, producer_id is -1 (in Go, start from ops.PlainBatch)",
			b.lastSequence(), b.LastOffset-b.BaseOffset+1, b.ProducerID, b.BaseSequence)
	}
	return nil
}
