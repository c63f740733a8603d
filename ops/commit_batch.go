package ops

import (
	"fmt"
	"math"

	"github.com/cpnode/cpnode/store"
)

// noProducer stands in the four producer fields of a batch without an idempotent producer.
const noProducer = -1

// PlainBatch is a batch of that many records of no idempotent producer and without a
// timestamp. Begin with it rather than with an empty CommitBatch, whose zeros say
// producer 0, sequence 0. At says where in its object the batch lies.
func PlainBatch(topic store.TopicID, partition int32, records int64) CommitBatch {
	return CommitBatch{
		TopicID: topic, Partition: partition, Magic: 2, ByteOffset: 0, ByteSize: 0, BaseOffset: 0, LastOffset: records - 1,
		TimestampType: 0, BatchMaxTimestamp: -1,
		ProducerID: noProducer, ProducerEpoch: noProducer, BaseSequence: noProducer, LastSequence: noProducer, BeginsProducer: false,
		TransactionalID: "", AddsPartition: false, ChecksNumber: false, TransactionNumber: 0,
	}
}

// At is the batch with its place in the object: first byte and size.
func (b CommitBatch) At(byteOffset, byteSize int64) CommitBatch {
	b.ByteOffset = byteOffset
	b.ByteSize = byteSize
	return b
}

// Stamped is the batch with the largest timestamp of its records, Unix ms.
func (b CommitBatch) Stamped(maxTimestamp int64) CommitBatch {
	b.BatchMaxTimestamp = maxTimestamp
	return b
}

// From is the batch as an idempotent producer sent it: its records are numbered from
// baseSequence on.
func (b CommitBatch) From(producerID int64, epoch int16, baseSequence int32) CommitBatch {
	b.ProducerID = producerID
	b.ProducerEpoch = epoch
	b.BaseSequence = baseSequence
	b.LastSequence = b.lastSequence()
	return b
}

// idempotent says whether the batch is checked against its producer's history.
func (b *CommitBatch) idempotent() bool { return b.ProducerID >= 0 && b.ProducerEpoch >= 0 }

// lastSequence is the number of the last record; 0 follows 2147483647.
func (b *CommitBatch) lastSequence() int32 {
	return int32((int64(b.BaseSequence) + b.LastOffset - b.BaseOffset) & math.MaxInt32)
}

// validate refuses what cannot be a batch; at is its place in the request.
func (b *CommitBatch) validate(at int) error {
	refuse := func(field, format string, args ...any) error {
		return invalid(fmt.Sprintf("batches[%d].%s", at, field), format, args...)
	}
	switch {
	case b.ByteSize <= 0:
		return refuse("byte_size", "must be > 0")
	case b.LastOffset < b.BaseOffset:
		return refuse("last_offset", "must be >= base_offset")
	case b.LastOffset-b.BaseOffset < 0:
		return refuse("last_offset", "is too far from base_offset")
	case b.TimestampType < -1 || b.TimestampType > 1:
		return refuse("timestamp_type", "must be 0 (set by the producer), 1 (set on append) or -1 (none), not %d", b.TimestampType)
	case b.idempotent() && b.BaseSequence < 0:
		return refuse("base_sequence", "must be >= 0 for producer_id %d; without an idempotent producer, producer_id is -1", b.ProducerID)
	case b.BeginsProducer && !b.idempotent():
		return refuse("begins_producer", "needs an idempotent producer: producer_id and producer_epoch >= 0")
	case b.TransactionalID != "" && (!b.idempotent() || !ValidTransactionalID(b.TransactionalID)):
		return refuse("transactional_id", "must be at most %d bytes of UTF-8, and needs producer_id and producer_epoch >= 0", MaxTransactionalIDBytes)
	case b.AddsPartition && (b.TransactionalID == "" || b.BeginsProducer):
		return refuse("adds_partition", "needs transactional_id, and excludes begins_producer")
	case b.idempotent() && b.LastSequence != b.lastSequence():
		return refuse("last_sequence", "must be %d: %d records of producer %d from sequence %d on; without an idempotent "+
			"producer, producer_id is -1 (in Go, start from ops.PlainBatch)",
			b.lastSequence(), b.LastOffset-b.BaseOffset+1, b.ProducerID, b.BaseSequence)
	}
	return nil
}
