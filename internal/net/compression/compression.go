// Package compression compresses inline records and metadata with zstd on their way between zones. A [Compressor] decides where
// that pays, and a [Conn] compresses a connection. [Decompress] runs while a Raft log entry is applied, so its result depends only
// on its arguments.
package compression

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"
)

const (
	// Name is that of the format, in requests and in HTTP headers.
	Name = "zstd"
	// MaxBytes is the largest payload before compression. It decides the results of log entries, so it must never change.
	MaxBytes = 16 << 20

	// minBytes is about the size of the headers around a payload: a smaller one saves next to nothing.
	minBytes = 512
	// Compression pays if it saves one part in minSaving.
	minSaving = 8
	// maxWasted bytes are compressed in vain before payloads are skipped. From then on one part in sampled is tried.
	maxWasted, sampled = 1 << 20, 16

	// windowBytes bounds the memory of an encoder.
	windowBytes = 1 << 20
	// decoders work at a time.
	decoders = 4
	// slackBytes after the output let the decoder copy in whole words.
	slackBytes = 16
)

// The options are constant, so this cannot fail.
var decoder, _ = zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderMaxMemory(MaxBytes),
	zstd.WithDecoderConcurrency(decoders))

// ErrDamaged is the only error of decompression. It has no details, which may differ between versions of the library.
var ErrDamaged = errors.New("not valid zstd of the declared size")

// Compressor compresses one stream of payloads. While they do not shrink it tries only a sample of them. The zero value is
// ready, and may be used from any goroutine.
type Compressor struct {
	// Concurrency is how many payloads are compressed at a time, with about 3 MiB each; 0 is one.
	Concurrency int

	start   sync.Once
	encoder *zstd.Encoder
	wasted  atomic.Int64 // bytes that were compressed in vain, less what later payloads have made up for
}

// Compress returns one zstd frame with its size and a checksum, or false if the payload should be sent as it is.
func (c *Compressor) Compress(payload []byte) (compressed []byte, ok bool) {
	size := len(payload)
	if size < minBytes || size > MaxBytes {
		return nil, false
	}
	if c.wasted.Load() >= maxWasted {
		c.wasted.Add(-int64(size / (sampled - 1)))
		return nil, false
	}
	if compressed, ok = c.Append(make([]byte, 0, size/2), payload); !ok {
		c.wasted.Add(int64(size))
		return nil, false
	}
	c.wasted.Store(0)
	return compressed, true
}

// Append appends the payload to dst as one zstd frame, or returns dst and false if that would save too little. Unlike Compress, it
// tries every payload, so it suits a stream in which metadata alternates with records that are already compressed.
func (c *Compressor) Append(dst, payload []byte) (_ []byte, ok bool) {
	size := len(payload)
	if size < minBytes || size > MaxBytes {
		return dst, false
	}
	c.start.Do(c.newEncoder)
	appended := c.encoder.EncodeAll(payload, dst)
	if len(appended)-len(dst) > size-size/minSaving {
		return dst, false
	}
	return appended, true
}

func (c *Compressor) newEncoder() {
	c.encoder, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(windowBytes), // the options are valid
		zstd.WithEncoderConcurrency(max(c.Concurrency, 1)))
}

// Decompress returns exactly size bytes, or ErrDamaged. It stops within one block of that size, whatever the input declares.
func Decompress(compressed []byte, size int64) ([]byte, error) {
	if size <= 0 || size > MaxBytes {
		return nil, ErrDamaged
	}
	payload, err := decoder.DecodeAll(compressed, make([]byte, 0, size+slackBytes))
	if err != nil || int64(len(payload)) != size {
		return nil, ErrDamaged
	}
	return payload, nil
}

// DecompressFrame is Decompress for a frame that declares its size, as those of a Compressor do.
func DecompressFrame(frame []byte) ([]byte, error) {
	return Decompress(frame, DeclaredSize(frame))
}

// DeclaredSize returns the size of the payload according to a frame's header. The result is not positive if the frame has no such size.
func DeclaredSize(frame []byte) int64 {
	var header zstd.Header
	if header.Decode(frame) != nil {
		return 0
	}
	return int64(header.FrameContentSize)
}
