package recordbatch

import (
	"encoding/binary"
	"errors"
	"io"
	"runtime"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Compression is a codec with one of its levels. The zero value is no compression.
type Compression struct {
	codec int16
	level int // as the library counts it, which keeps the number of encoder pools small
}

// Kafka's default levels. That of LZ4 stands for its fast compressor.
const defaultGzipLevel, defaultLz4Level, defaultZstdLevel = -1, 9, 3

// CompressionOf takes a value of compression.type, and the level of that codec as Kafka counts it; nil is its default.
// It returns false for producer, and for what it does not know.
func CompressionOf(name string, level *int) (c Compression, ok bool) {
	codec, ok := codecsByName[name]
	return compressionOf(codec, level), ok
}

var codecsByName = map[string]int16{
	"uncompressed": codecNone, "none": codecNone, "gzip": codecGzip, "snappy": codecSnappy, "lz4": codecLz4, "zstd": codecZstd,
}

func compressionOf(codec int16, level *int) Compression {
	or := func(fallback int) int {
		if level == nil {
			return fallback
		}
		return *level
	}
	switch codec {
	case codecGzip:
		return Compression{codec, min(max(or(defaultGzipLevel), gzip.DefaultCompression), gzip.BestCompression)}
	case codecLz4:
		if or(defaultLz4Level) == defaultLz4Level {
			return Compression{codec, int(lz4.Fast)}
		}
		return Compression{codec, int(lz4.Level1) << (min(max(*level, 1), 17) / 2)} // 17 levels onto 9
	case codecZstd: // the best level of the library takes 40 MiB for each encoder
		return Compression{codec, int(min(zstd.EncoderLevelFromZstd(or(defaultZstdLevel)), zstd.SpeedBetterCompression))}
	}
	return Compression{codec: codec}
}

// encoder compresses one stream after another.
type encoder interface {
	io.WriteCloser
	Reset(io.Writer)
}

// Encoders are shared by the process, as decoders are. Whoever needs both takes the encoder first.
var (
	encoderSlots = make(chan struct{}, max(4, runtime.GOMAXPROCS(0)))
	idleEncoders sync.Map // *sync.Pool by Compression
)

// encode waits for an encoder, and compresses what fill writes into out. size is how much that will be.
func (c Compression) encode(out io.Writer, size int64, fill func(io.Writer) error) (err error) {
	if c.codec == codecNone {
		return fill(out)
	}
	encoderSlots <- struct{}{}
	defer func() { <-encoderSlots }()
	idle, _ := idleEncoders.LoadOrStore(c, new(sync.Pool))
	e, ok := idle.(*sync.Pool).Get().(encoder)
	if !ok {
		if e, err = c.newEncoder(); err != nil {
			return err
		}
	}
	if z, ok := e.(*zstd.Encoder); ok {
		z.ResetContentSize(out, size) // consumers size their buffers by it
	} else {
		e.Reset(out)
	}
	if err := errors.Join(fill(e), e.Close()); err != nil {
		return err
	}
	e.Reset(nil) // or it would keep the batch in memory
	idle.(*sync.Pool).Put(e)
	return nil
}

func (c Compression) newEncoder() (encoder, error) {
	switch c.codec {
	case codecGzip:
		return gzip.NewWriterLevel(nil, c.level)
	case codecSnappy:
		return new(xerialWriter), nil
	case codecLz4:
		w := lz4.NewWriter(nil)
		return w, w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false),
			lz4.CompressionLevelOption(lz4.CompressionLevel(c.level)))
	}
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.EncoderLevel(c.level)),
		zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20),
		zstd.WithEncoderCRC(false))
}

// xerialBlockBytes is the Java client's size of a block before compression.
const xerialBlockBytes = 32 << 10

// xerialWriter writes snappy in the Java client's framing. The library's function for that takes no stream.
type xerialWriter struct {
	out           io.Writer
	framed, block []byte // not yet written; not yet compressed
	scratch       []byte
}

func (w *xerialWriter) Reset(out io.Writer) {
	const versions = "\x00\x00\x00\x01\x00\x00\x00\x01"
	w.out = out
	w.framed = append(w.framed[:0], xerialMagic+versions...)
	w.block = w.block[:0]
}

func (w *xerialWriter) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := min(len(rest), xerialBlockBytes-len(w.block))
		w.block = append(w.block, rest[:n]...)
		rest = rest[n:]
		if len(w.block) == xerialBlockBytes {
			if err := w.flush(); err != nil {
				return 0, err
			}
		}
	}
	return len(p), nil
}

func (w *xerialWriter) Close() error { return w.flush() }

func (w *xerialWriter) flush() error {
	if len(w.block) > 0 {
		w.scratch = snappy.Encode(w.scratch[:cap(w.scratch)], w.block)
		w.framed = append(binary.BigEndian.AppendUint32(w.framed, uint32(len(w.scratch))), w.scratch...)
	}
	_, err := w.out.Write(w.framed)
	w.framed = w.framed[:0]
	w.block = w.block[:0]
	return err
}
