// Package recordbatch reads and changes Kafka's record batches in place. They are stored and served as
// they came, so most work needs only the header (batch.go). Records are read in a stream (records.go, reader.go),
// through decoders that the whole process shares and whose memory is bounded (decoders.go, codecs.go).
// A topic may ask for another codec (recompress.go, encoders.go).
//
// A small batch can hold 256 MiB, in one record or in millions. So all who read stored records share one loop that holds
// none of them (walk.go), and each keeps a bounded part: tables and the schema registry the fields of one record (walker.go),
// the web UI their beginnings (preview.go), and compaction and migration the encoded records (unpack.go), of which they make new
// batches (builder.go, filter.go). Where franz-go decodes records, decompressor.go measures them first.
package recordbatch

import (
	"encoding/binary"
	"hash/crc32"
	"math"
)

// The header of a record batch, magic 2. The checksum covers all that follows it, so base
// offset and leader epoch can be given by whoever serves the batch.
//
//	| base offset 8 | length 4 | leader epoch 4 | magic 1 | CRC-32C 4 |
//	| attributes 2 | last offset delta 4 | first timestamp 8 | max timestamp 8 |
//	| producer id 8 | producer epoch 2 | base sequence 4 | records 4 | records ...
const (
	atLength, atLeaderEpoch, atMagic, atChecksum = 8, 12, 16, 17
	atAttributes, atLastDelta                    = 21, 23
	atFirstTimestamp, atMaxTimestamp             = 27, 35
	atProducerID, atProducerEpoch, atSequence    = 43, 51, 53
	atRecords                                    = 57

	lengthEnd = atLeaderEpoch // the length counts what follows it
)

// HeaderBytes is the size of a batch without records.
const HeaderBytes = 61

const (
	codecBits        = 0b111
	logAppendTimeBit = 1 << 3
	transactionalBit = 1 << 4
	controlBit       = 1 << 5
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Batch is one batch as a producer sent it, and as it is stored. It has at least a header.
type Batch []byte

// Cut returns the first batch of b and the rest; ok is false if b does not begin with a complete batch.
func Cut(b []byte) (first Batch, rest []byte, ok bool) {
	if len(b) < HeaderBytes {
		return nil, b, false
	}
	size := lengthEnd + int64(Batch(b).int32At(atLength))
	if size < HeaderBytes || size > int64(len(b)) {
		return nil, b, false
	}
	return Batch(b[:size:size]), b[size:], true
}

// OtherFormat reports whether b begins with a magic other than 2. All formats have the magic at the same offset.
func OtherFormat(b []byte) bool { return len(b) > atMagic && b[atMagic] != 2 }

// minLength is that of an empty message of magic 0.
const minLength = 14

// OfNoFormat reports whether b begins with a length or a magic that none of Kafka's formats has.
func OfNoFormat(b []byte) bool {
	return (len(b) >= lengthEnd && Batch(b).int32At(atLength) < minLength) || (len(b) > atMagic && b[atMagic] > 2)
}

func (b Batch) int16At(at int) int16 { return int16(binary.BigEndian.Uint16(b[at:])) }
func (b Batch) int32At(at int) int32 { return int32(binary.BigEndian.Uint32(b[at:])) }
func (b Batch) int64At(at int) int64 { return int64(binary.BigEndian.Uint64(b[at:])) }
func (b Batch) attributes() int16    { return b.int16At(atAttributes) }
func (b Batch) checksum() uint32     { return crc32.Checksum(b[atAttributes:], castagnoli) }

// BaseOffset is the producer's value until Place sets it.
func (b Batch) BaseOffset() int64 { return b.int64At(0) }

// LeaderEpoch is what the serving broker wrote there.
func (b Batch) LeaderEpoch() int32 { return b.int32At(atLeaderEpoch) }

// LastDelta is the offset of the last record less that of the first.
func (b Batch) LastDelta() int32 { return b.int32At(atLastDelta) }

// FirstTimestamp is the time to which the records' timestamps are relative, which producers take from the first record.
func (b Batch) FirstTimestamp() int64 { return b.int64At(atFirstTimestamp) }

// MaxTimestamp is the latest time of a record, in Unix milliseconds.
func (b Batch) MaxTimestamp() int64 { return b.int64At(atMaxTimestamp) }

// ProducerID is negative for a producer that is not idempotent.
func (b Batch) ProducerID() int64 { return b.int64At(atProducerID) }

// ProducerEpoch is that of an idempotent producer.
func (b Batch) ProducerEpoch() int16 { return b.int16At(atProducerEpoch) }

// Sequence is an idempotent producer's number of the first record.
func (b Batch) Sequence() int32 { return b.int32At(atSequence) }

// NextSequence is the sequence of the producer's next batch. Sequences wrap to 0.
func (b Batch) NextSequence() int32 { return (b.Sequence() + b.Count()) & math.MaxInt32 }

// Count is how many records the header announces.
func (b Batch) Count() int32 { return b.int32At(atRecords) }

// Intact reports whether the checksum is right.
func (b Batch) Intact() bool { return b.checksum() == uint32(b.int32At(atChecksum)) }

// IsCompressed reports whether the records have any codec.
func (b Batch) IsCompressed() bool { return b.attributes()&codecBits != codecNone }

// IsZstd reports whether the records are compressed with zstd, which older clients cannot read.
func (b Batch) IsZstd() bool { return b.attributes()&codecBits == codecZstd }

// IsControl reports whether the batch holds a marker, which only brokers write.
func (b Batch) IsControl() bool { return b.attributes()&controlBit != 0 }

// OfTransaction reports whether the batch holds records or a marker of a transaction.
func (b Batch) OfTransaction() bool { return b.attributes()&(transactionalBit|controlBit) != 0 }

// HasAppendTime reports whether the timestamp type is LogAppendTime: every record then has the time MaxTimestamp.
func (b Batch) HasAppendTime() bool { return b.attributes()&logAppendTimeBit != 0 }

// SetCreateTime makes the header say that the records have their own times, and which is the largest.
// The batch must be Intact: a header that changes gets a new checksum.
func (b Batch) SetCreateTime(largest int64) {
	if b.MaxTimestamp() == largest && !b.HasAppendTime() {
		return
	}
	binary.BigEndian.PutUint16(b[atAttributes:], uint16(b.attributes()&^logAppendTimeBit))
	binary.BigEndian.PutUint64(b[atMaxTimestamp:], uint64(largest))
	binary.BigEndian.PutUint32(b[atChecksum:], b.checksum())
}

// Place gives a batch its offsets and its leader epoch, which the checksum does not cover.
func (b Batch) Place(baseOffset int64, leaderEpoch int32) {
	binary.BigEndian.PutUint64(b, uint64(baseOffset))
	binary.BigEndian.PutUint32(b[atLeaderEpoch:], uint32(leaderEpoch))
}

// Stamp gives all records of a batch the time at which they were appended, as clients read it.
func (b Batch) Stamp(appended int64) {
	binary.BigEndian.PutUint16(b[atAttributes:], uint16(b.attributes()|logAppendTimeBit))
	binary.BigEndian.PutUint64(b[atMaxTimestamp:], uint64(appended))
	binary.BigEndian.PutUint32(b[atChecksum:], b.checksum())
}

// StampStored is Stamp for a batch that is stored with its append time. It also sets the first timestamp, because the lookup
// by time of earlier releases only adds the records' deltas to that.
func (b Batch) StampStored(appended int64) {
	binary.BigEndian.PutUint64(b[atFirstTimestamp:], uint64(appended))
	b.Stamp(appended)
}
