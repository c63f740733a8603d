package recordbatch

import (
	"bytes"
	"encoding/binary"
	"io"
	"math"
)

// MaxOffsets is how many offsets one batch can cover.
const MaxOffsets = math.MaxInt32

// maxRecordStart bounds what a record has before its key: length, attributes, timestamp delta and offset delta.
const maxRecordStart = 5 + 1 + 10 + 5

// Builder makes batches without a producer out of the records of stored ones. Its zero value is ready.
type Builder struct {
	attributes              int16
	base, last              int64 // offsets
	firstTime, maxTimestamp int64
	count                   int32
	records                 []byte

	compressed bytes.Buffer
}

// Size is that of the records so far, without compression.
func (w *Builder) Size() int { return len(w.records) }

// Begin starts a batch at an offset, with the codec and the timestamp type of another.
func (w *Builder) Begin(baseOffset int64, like Batch) {
	w.Reset()
	w.attributes = like.attributes() & (codecBits | logAppendTimeBit)
	w.base = baseOffset
}

// Reset drops the records.
func (w *Builder) Reset() {
	w.count = 0
	w.records = w.records[:0]
}

// Takes reports whether a record of a batch can follow those that the builder has, within a size of the finished batch.
func (w *Builder) Takes(from Batch, r *Record, maxBytes int) bool {
	size := Compression{codec: w.attributes & codecBits}.MaxBatchBytes(int64(len(w.records) + r.Size()))
	return w.count > 0 && size <= int64(maxBytes) && r.Offset-w.base < MaxOffsets &&
		from.attributes()&(codecBits|logAppendTimeBit) == w.attributes && (!from.HasAppendTime() || r.Timestamp == w.firstTime)
}

// Add appends a record. The first after Begin must be less than MaxOffsets beyond the base offset; for later ones, Takes must be true.
func (w *Builder) Add(r *Record) {
	if w.count == 0 {
		w.firstTime = r.Timestamp
		w.maxTimestamp = NoTimestamp
	}
	var room [maxRecordStart]byte
	start := binary.AppendVarint(binary.AppendVarint(room[:1], r.Timestamp-w.firstTime), r.Offset-w.base)
	w.records = append(append(binary.AppendVarint(w.records, int64(len(start)+len(r.fields))), start...), r.fields...)
	w.count++
	w.last = r.Offset
	w.maxTimestamp = max(w.maxTimestamp, r.Timestamp)
}

// Finish appends the batch, which ends at its last record, if there is one.
func (w *Builder) Finish(out []byte) ([]byte, error) {
	if w.count == 0 {
		return out, nil
	}
	defer w.Reset()
	records, err := w.compress()
	if err != nil {
		return out, err
	}
	at := len(out)
	out = append(appendHeader(out, w.last-w.base+1, w.firstTime, w.maxTimestamp), records...)
	binary.BigEndian.PutUint32(out[at+atRecords:], uint32(w.count))
	Batch(out[at:]).seal(w.attributes)
	return out, nil
}

func (w *Builder) compress() ([]byte, error) {
	codec := w.attributes & codecBits
	if codec == codecNone {
		return w.records, nil
	}
	w.compressed.Reset()
	err := compressionOf(codec, nil).encode(&w.compressed, int64(len(w.records)), func(out io.Writer) error {
		_, err := out.Write(w.records)
		return err
	})
	return w.compressed.Bytes(), err
}

// AppendGap appends batches without records that cover the given number of offsets.
func AppendGap(out []byte, offsets int64) []byte {
	for ; offsets > 0; offsets -= MaxOffsets {
		out = appendHeader(out, min(offsets, MaxOffsets), NoTimestamp, NoTimestamp)
		Batch(out[len(out)-HeaderBytes:]).seal(codecNone)
	}
	return out
}

// MakePlain takes the records of a batch out of their transaction, and from their producer.
func (b Batch) MakePlain() {
	b.dropProducer()
	b.seal(b.attributes() &^ transactionalBit)
}

// SetProducer makes the batch one that an idempotent producer sends in its first epoch. Its records keep their own times.
func (b Batch) SetProducer(id int64, sequence int32) {
	binary.BigEndian.PutUint64(b[atProducerID:], uint64(id))
	binary.BigEndian.PutUint16(b[atProducerEpoch:], 0)
	binary.BigEndian.PutUint32(b[atSequence:], uint32(sequence))
	b.seal(b.attributes() & codecBits)
}

// forwardedEpoch marks a batch without a producer id. Kafka stores the producer epoch of such a batch, even if it changes the
// codec, and neither it nor a consumer gives it a meaning.
const forwardedEpoch = -2

// MarkForwarded lets the copy of a batch without idempotence tell that it reached the source of a migration through a broker
// of this cluster. Other batches tell by their producer id, and stay as they are.
func (b Batch) MarkForwarded() {
	if b.ProducerID() < 0 {
		binary.BigEndian.PutUint16(b[atProducerEpoch:], uint16(forwardedEpoch&0xffff))
		b.seal(b.attributes())
	}
}

// IsMarkedForwarded reports whether MarkForwarded has changed the batch.
func (b Batch) IsMarkedForwarded() bool {
	return b.ProducerID() < 0 && b.ProducerEpoch() == forwardedEpoch
}

func appendHeader(out []byte, offsets, firstTimestamp, maxTimestamp int64) []byte {
	out = append(out, make([]byte, HeaderBytes)...)
	b := Batch(out[len(out)-HeaderBytes:])
	b[atMagic] = 2
	binary.BigEndian.PutUint32(b[atLastDelta:], uint32(offsets-1))
	binary.BigEndian.PutUint64(b[atFirstTimestamp:], uint64(firstTimestamp))
	binary.BigEndian.PutUint64(b[atMaxTimestamp:], uint64(maxTimestamp))
	b.dropProducer()
	return out
}

// dropProducer sets id, epoch and sequence to -1.
func (b Batch) dropProducer() {
	for at := atProducerID; at < atRecords; at++ {
		b[at] = 0xff
	}
}

// seal completes the header.
func (b Batch) seal(attributes int16) {
	binary.BigEndian.PutUint32(b[atLength:], uint32(len(b)-lengthEnd))
	binary.BigEndian.PutUint16(b[atAttributes:], uint16(attributes))
	binary.BigEndian.PutUint32(b[atChecksum:], b.checksum())
}
