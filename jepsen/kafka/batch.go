package kafka

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Places in an encoded record batch.
const (
	atLength     = 8
	afterLength  = 12
	atChecksum   = 17
	atAttributes = 21
	atLastDelta  = 23
)

// newBatch is an uncompressed batch of a producer that is not idempotent.
func newBatch(records ...kmsg.Record) *kmsg.RecordBatch {
	now := time.Now().UnixMilli()
	b := &kmsg.RecordBatch{Magic: 2, FirstTimestamp: now, MaxTimestamp: now, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: int32(len(records)), LastOffsetDelta: int32(len(records) - 1)}
	for i, r := range records {
		r.OffsetDelta = int32(i)
		r.Length = int32(len(r.AppendTo(nil)) - 1) // the length 0 takes one byte
		b.Records = r.AppendTo(b.Records)
	}
	return b
}

// encode gives a batch the right length and checksum, whatever else it claims.
func encode(b *kmsg.RecordBatch) []byte {
	encoded := b.AppendTo(nil)
	binary.BigEndian.PutUint32(encoded[atLength:], uint32(len(encoded)-afterLength))
	binary.BigEndian.PutUint32(encoded[atChecksum:], crc32.Checksum(encoded[atAttributes:], crc32.MakeTable(crc32.Castagnoli)))
	return encoded
}

// Batch encodes records with their timestamps. The producer's id, epoch and sequence are -1 unless it is idempotent.
func Batch(producerID int64, epoch int16, sequence int32, records []*kgo.Record) []byte {
	first := records[0].Timestamp.UnixMilli()
	latest := first
	var encoded []kmsg.Record
	for _, r := range records {
		next := kmsg.Record{Key: r.Key, Value: r.Value, TimestampDelta64: r.Timestamp.UnixMilli() - first}
		for _, header := range r.Headers {
			next.Headers = append(next.Headers, kmsg.Header{Key: header.Key, Value: header.Value})
		}
		encoded = append(encoded, next)
		latest = max(latest, r.Timestamp.UnixMilli())
	}
	b := newBatch(encoded...)
	b.FirstTimestamp = first
	b.MaxTimestamp = latest
	b.ProducerID = producerID
	b.ProducerEpoch = epoch
	b.FirstSequence = sequence
	return encode(b)
}

// TransactionalBatch is an encoded batch of one record.
func TransactionalBatch(producerID int64, epoch int16, sequence int32, value []byte) []byte {
	const transactional = 1 << 4
	b := newBatch(kmsg.Record{Value: value})
	b.Attributes, b.ProducerID, b.ProducerEpoch, b.FirstSequence = transactional, producerID, epoch, sequence
	return encode(b)
}
