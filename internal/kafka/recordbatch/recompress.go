package recordbatch

import (
	"errors"
	"io"
)

// ErrExceedsLimit means that a batch would be too large with another codec.
var ErrExceedsLimit = errors.New("the record batch exceeds its limit")

// Has reports whether the records have the codec already. A batch does not tell its level.
func (b Batch) Has(c Compression) bool { return b.attributes()&codecBits == c.codec }

// MaxBatchBytes is the most that a batch takes with this compression, if its records take recordsBytes uncompressed.
func (c Compression) MaxBatchBytes(recordsBytes int64) int64 {
	if c.codec == codecNone {
		return HeaderBytes + recordsBytes
	}
	return MaxBytesInAnyCodec(recordsBytes)
}

// MaxBytesInAnyCodec is MaxBatchBytes where the codec is unknown.
func MaxBytesInAnyCodec(recordsBytes int64) int64 {
	return HeaderBytes + recordsBytes + recordsBytes/6 + 64 // the most that any codec adds
}

// Recompress returns a copy of a valid batch with another codec, or ErrExceedsLimit as soon as that has over maxBytes.
// recordsBytes is Findings.Bytes. The records are streamed, so the copy is all the memory that it takes beside the codecs.
func (b Batch) Recompress(c Compression, recordsBytes int64, maxBytes int) (Batch, error) {
	expected := int64(len(b))
	if c.codec == codecNone {
		expected = c.MaxBatchBytes(recordsBytes)
	} else if !b.IsCompressed() {
		expected /= 2
	}
	out := boundedBuffer{make([]byte, 0, min(expected, int64(maxBytes))), maxBytes}
	if _, err := out.Write(b[:HeaderBytes]); err != nil {
		return nil, err
	}
	if err := c.encode(&out, recordsBytes, b.writeRecords); err != nil {
		return nil, err
	}
	Batch(out.bytes).seal(b.attributes()&^codecBits | c.codec)
	return out.bytes, nil
}

// writeRecords writes them without compression.
func (b Batch) writeRecords(w io.Writer) error {
	return b.read(func(r *reader) error { return r.copyRest(w) })
}

// boundedBuffer never has a capacity above its limit.
type boundedBuffer struct {
	bytes []byte
	limit int
}

func (b *boundedBuffer) Write(p []byte) (int, error) {
	size := len(b.bytes) + len(p)
	if size > b.limit {
		return 0, ErrExceedsLimit
	}
	if size > cap(b.bytes) {
		b.bytes = append(make([]byte, 0, min(max(2*cap(b.bytes), size), b.limit)), b.bytes...)
	}
	b.bytes = append(b.bytes, p...)
	return len(p), nil
}
