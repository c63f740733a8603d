package recordbatch

import (
	"errors"
	"io"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ErrDeferred means that a Decompressor has left a batch for a later fetch.
var ErrDeferred = errors.New("the fetched records take all their memory")

// Decompressor bounds the memory of what franz-go fetches. That makes all records and headers of a response at once, so a limit on
// the decompressed bytes would not do. It is safe for concurrent use.
type Decompressor struct {
	// MaxBytes is the memory that the records of one batch may take. A batch beyond it gets kgo.ErrMaxDecompress. Once all batches since
	// the last Reset take half as much, further ones get ErrDeferred.
	MaxBytes int64

	used atomic.Int64
}

// Reset says that the records so far are no longer needed.
func (d *Decompressor) Reset() { d.used.Store(0) }

// Decompress implements kgo.Decompressor.
func (d *Decompressor) Decompress(in []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if d.used.Load() > d.MaxBytes/2 {
		return nil, ErrDeferred
	}
	out, err := d.decompress(in, int16(codec))
	if errors.Is(err, ErrTooLarge) {
		return nil, kgo.ErrMaxDecompress
	}
	return out, err
}

func (d *Decompressor) decompress(in []byte, codec int16) ([]byte, error) {
	const unmeasuredBytes = 4 << 20 // a larger batch is measured in a stream, so that it takes no memory before it is accepted
	out := boundedBuffer{make([]byte, 0, min(4*len(in), unmeasuredBytes)), unmeasuredBytes}
	var size int64
	err := readRecords(codec, in, false, func(r *reader) error {
		err := r.copyRest(&out)
		if errors.Is(err, ErrExceedsLimit) {
			err = r.copyRest(io.Discard)
		}
		size = r.position()
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case size == int64(len(out.bytes)):
		return out.bytes, d.charge(&reader{chunk: out.bytes}, size)
	}
	if err := readRecords(codec, in, false, func(r *reader) error { return d.charge(r, size) }); err != nil {
		return nil, err
	}
	out = boundedBuffer{make([]byte, 0, size), int(size)}
	err = readRecords(codec, in, false, func(r *reader) error { return r.copyRest(&out) })
	return out.bytes, err
}

// charge adds the memory of records of a decompressed size to what is used, unless it exceeds the limit.
func (d *Decompressor) charge(r *reader, size int64) error {
	const minRecordBytes = 7
	memory := size
	unmeasured := size
	for r.more() && memory <= d.MaxBytes {
		start := r.startRecord()
		r.skipField(start.end, -1)
		r.skipField(start.end, -1)
		headers := r.headerCount()
		if r.err != nil || r.position() > start.end || start.end > size {
			break
		}
		r.skip(start.end - r.position())
		memory += entryBytes + headers*headerBytes
		unmeasured = size - start.end
	}
	// The rest is a message set of an older format, or is damaged. franz-go may allocate for as many records as would fit.
	memory += unmeasured / minRecordBytes * entryBytes
	if memory > d.MaxBytes {
		return ErrTooLarge
	}
	d.used.Add(memory)
	return nil
}
