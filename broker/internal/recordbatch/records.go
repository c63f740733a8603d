package recordbatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kbin"
)

// The codecs of a batch's attributes.
const (
	codecNone   = 0
	codecGzip   = 1
	codecSnappy = 2
	codecLz4    = 3
	codecZstd   = 4
)

// maxRecordsBytes bounds what the records of one batch may grow to.
const maxRecordsBytes = 256 << 20

// ErrUnreadable: bytes are no batches, or a batch does not hold the records that it announces.
var ErrUnreadable = errors.New("records cannot be read")

// EachRecord calls fn with the offset and the time of each record, until it returns false.
func (b Batch) EachRecord(fn func(offset, timestamp int64) bool) error {
	records, err := decompress(b.attributes()&codecBits, b[HeaderBytes:])
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	first := b.int64At(atFirstTimestamp)
	in := kbin.Reader{Src: records}
	for range b.Count() {
		record := kbin.Reader{Src: in.Span(int(in.Varint()))}
		record.Int8() // attributes
		timestamp, delta := first+record.Varlong(), int64(record.Varint())
		if !in.Ok() || !record.Ok() {
			return fmt.Errorf("%w: a record is cut short", ErrUnreadable)
		}
		if !fn(b.BaseOffset()+delta, timestamp) {
			return nil
		}
	}
	return nil
}

func decompress(codec int16, in []byte) ([]byte, error) {
	var r io.Reader
	switch codec {
	case codecNone:
		return in, nil
	case codecSnappy:
		return unsnap(in)
	case codecGzip:
		z, err := gzip.NewReader(bytes.NewReader(in))
		if err != nil {
			return nil, err
		}
		r = z
	case codecLz4:
		r = lz4.NewReader(bytes.NewReader(in))
	case codecZstd:
		z, err := zstd.NewReader(bytes.NewReader(in), zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxRecordsBytes))
		if err != nil {
			return nil, err
		}
		defer z.Close()
		r = z
	default:
		return nil, fmt.Errorf("codec %d is unknown", codec)
	}
	out, err := io.ReadAll(io.LimitReader(r, maxRecordsBytes+1))
	if len(out) > maxRecordsBytes {
		return nil, fmt.Errorf("more than %d bytes", maxRecordsBytes)
	}
	return out, err
}

// xerial is what the Java client frames snappy blocks with: this, two versions, and blocks
// with their length before.
var xerial = []byte{130, 83, 78, 65, 80, 80, 89, 0}

func unsnap(in []byte) (out []byte, err error) {
	if !bytes.HasPrefix(in, xerial) {
		return unsnapBlock(nil, in)
	}
	for in = in[min(len(in), len(xerial)+8):]; len(in) > 0; {
		if len(in) < 4 {
			return nil, io.ErrUnexpectedEOF
		}
		size := int(int32(binary.BigEndian.Uint32(in)))
		if in = in[4:]; size < 0 || size > len(in) {
			return nil, io.ErrUnexpectedEOF
		}
		if out, err = unsnapBlock(out, in[:size]); err != nil {
			return nil, err
		}
		in = in[size:]
	}
	return out, nil
}

func unsnapBlock(out, in []byte) ([]byte, error) {
	size, err := s2.DecodedLen(in)
	if err != nil {
		return nil, err
	}
	if len(out)+size > maxRecordsBytes {
		return nil, fmt.Errorf("more than %d bytes", maxRecordsBytes)
	}
	block, err := s2.Decode(nil, in)
	return append(out, block...), err
}
