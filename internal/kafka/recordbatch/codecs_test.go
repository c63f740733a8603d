package recordbatch

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// compression is one way in which clients compress records.
type compression struct {
	name     string
	codec    int16
	compress func([]byte) []byte
}

var compressions = []compression{
	{"none", codecNone, slices.Clone[[]byte]},
	{"gzip", codecGzip, func(in []byte) []byte {
		return written(in, func(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) })
	}},
	{"snappy", codecSnappy, func(in []byte) []byte { return snappy.Encode(nil, in) }},
	{"xerial", codecSnappy, func(in []byte) []byte { return xerialOf(in, 32<<10) }},
	{"lz4", codecLz4, func(in []byte) []byte {
		return lz4Of(in, lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false))
	}},
	{"zstd", codecZstd, func(in []byte) []byte { return zstdOf(in, 21) }},
}

func written(in []byte, open func(io.Writer) io.WriteCloser) []byte {
	var out bytes.Buffer
	w := open(&out)
	if _, err := w.Write(in); err != nil {
		panic(err)
	}
	if err := w.Close(); err != nil {
		panic(err)
	}
	return out.Bytes()
}

func xerialOf(in []byte, blockBytes int) []byte {
	out := []byte(xerialMagic + "\x00\x00\x00\x01\x00\x00\x00\x01")
	for chunk := range slices.Chunk(in, blockBytes) {
		block := snappy.Encode(nil, chunk)
		out = append(binary.BigEndian.AppendUint32(out, uint32(len(block))), block...)
	}
	return out
}

func lz4Of(in []byte, options ...lz4.Option) []byte {
	return written(in, func(w io.Writer) io.WriteCloser {
		z := lz4.NewWriter(w)
		if err := z.Apply(options...); err != nil {
			panic(err)
		}
		return z
	})
}

// zstdOf is a frame that announces a window and no size, as the Java client's do.
func zstdOf(in []byte, windowLog byte) []byte {
	var out bytes.Buffer
	z, _ := zstd.NewWriter(&out, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(128<<10), zstd.WithEncoderCRC(false))
	_, _ = z.Write(in)
	_ = z.Flush()
	_ = z.Close()
	const atWindow = 5
	out.Bytes()[atWindow] = (windowLog - 10) << 3
	return out.Bytes()
}

func validate(b Batch) error {
	_, err := b.Validate(math.MinInt64, math.MaxInt64, math.MaxInt64)
	return err
}

func TestFramings(t *testing.T) {
	plain := recordsOf(kmsg.Record{Value: bytes.Repeat([]byte("abcdefgh"), 1000)})
	half := len(plain) / 2
	single, _ := zstd.NewWriter(nil, zstd.WithSingleSegment(true))
	gzipped := compressions[1].compress(plain)
	linked := lz4Of(plain)
	linked[len(lz4Magic)] &^= lz4Independent
	for name, test := range map[string]struct {
		codec int16
		sent  []byte
		want  error
	}{
		"gzip in two members": {
			codecGzip, slices.Concat(compressions[1].compress(plain[:half]), compressions[1].compress(plain[half:])), nil,
		},
		"gzip without its trailer": {codecGzip, gzipped[:len(gzipped)-8], ErrUnreadable},
		"gzip, wrong checksum":     {codecGzip, slices.Concat(gzipped[:len(gzipped)-8], make([]byte, 8)), ErrUnreadable},
		"xerial, a byte a block":   {codecSnappy, xerialOf(plain, 1), nil},
		"xerial of version 0": {
			codecSnappy, slices.Concat([]byte(xerialMagic), make([]byte, 8), xerialOf(plain, 100)[xerialHeaderBytes:]), ErrUnreadable,
		},
		"S2, which is not snappy": {codecSnappy, s2.Encode(nil, plain), ErrUnreadable}, //nolint:staticcheck // a producer may still send it
		"snappy claims 100 MiB":   {codecSnappy, binary.AppendUvarint(nil, 100<<20), ErrUnreadable},
		"lz4 with all options": {
			codecLz4, lz4Of(plain, lz4.BlockChecksumOption(true), lz4.ChecksumOption(true), lz4.SizeOption(uint64(len(plain)))), nil,
		},
		"lz4 in two frames":       {codecLz4, slices.Concat(lz4Of(plain[:half]), lz4Of(plain[half:])), errLz4Frame},
		"lz4 of linked blocks":    {codecLz4, linked, errLz4Frame},
		"lz4's legacy format":     {codecLz4, lz4Of(plain, lz4.LegacyOption(true)), errLz4Frame},
		"zstd in one segment":     {codecZstd, single.EncodeAll(plain, nil), nil},
		"zstd in two frames":      {codecZstd, slices.Concat(zstdOf(plain[:half], 17), zstdOf(plain[half:], 23)), nil},
		"zstd of level 22":        {codecZstd, zstdOf(plain, 27), nil},
		"zstd with a huge window": {codecZstd, zstdOf(plain, 28), ErrTooLarge},
		"zstd whose window grows": {codecZstd, slices.Concat(zstdOf(plain[:half], 17), zstdOf(plain[half:], 27)), ErrUnreadable},
		"an unknown codec":        {5, plain, ErrUnreadable},
	} {
		assert.ErrorIs(t, validate(batchWith(test.codec, 1, test.sent)), test.want, name)
	}
}

func TestCutOrFalseCompressionIsRefused(t *testing.T) {
	plain := recordsOf(kmsg.Record{Value: []byte("one")}, kmsg.Record{Value: []byte("two")})
	for _, c := range compressions[1:] {
		whole := c.compress(plain)
		for size := range len(whole) {
			require.ErrorIs(t, validate(batchWith(c.codec, 2, whole[:size])), ErrUnreadable, "%s, %d of %d bytes", c.name, size, len(whole))
		}
		require.ErrorIs(t, validate(batchWith(c.codec, 2, plain)), ErrUnreadable, c.name)
		require.ErrorIs(t, validate(batchWith(c.codec, 2, append(whole, 1))), ErrUnreadable, c.name)
		require.NoError(t, validate(batchWith(c.codec, 2, whole)), "%s: a decoder that failed serves the next batch", c.name)
	}
}

// zeros is a zstd batch of a few kB with one record, whose value is so many MiB of zeros.
func zeros(mebibytes int) Batch {
	size := int64(mebibytes) << 20
	head := binary.AppendVarint([]byte{0, 0, 0, 1}, size)
	head = append(binary.AppendVarint(nil, int64(len(head))+size+1), head...)
	return batchWith(codecZstd, 1,
		slices.Concat(zstdOf(head, 21), bytes.Repeat(zstdOf(make([]byte, 1<<20), 21), mebibytes), zstdOf([]byte{0}, 21)))
}

func allocatedBy(fn func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestMemoryDoesNotFollowTheDecompressedSize(t *testing.T) {
	within, beyond := zeros(MaxRecordsBytes>>20-1), zeros(MaxRecordsBytes>>20)
	require.Less(t, allocatedBy(func() {
		require.NoError(t, validate(within))
		require.NoError(t, within.EachRecord(func(int64, int64) bool { return true }))
		require.ErrorIs(t, validate(beyond), ErrTooLarge)
	}), uint64(2*ordinaryWindow))
}

func TestDecodersAreLimited(t *testing.T) {
	plain := recordsOf(kmsg.Record{})
	for windowLog, limit := range map[byte]int{17: cap(ordinarySlots), 24: 1} {
		b := batchWith(codecZstd, 1, zstdOf(plain, windowLog))
		var running atomic.Int64
		var readers sync.WaitGroup
		for range 4 * cap(ordinarySlots) {
			readers.Go(func() {
				assert.NoError(t, b.EachRecord(func(int64, int64) bool {
					defer running.Add(-1)
					assert.LessOrEqual(t, running.Add(1), int64(limit))
					for range 1000 {
						runtime.Gosched()
					}
					return true
				}))
			})
		}
		readers.Wait()
	}
}

// events are records like those of an application's log, which compress to about a third.
func events(count, valueBytes int) []kmsg.Record {
	random := rand.New(rand.NewPCG(1, 2))
	records := make([]kmsg.Record, count)
	for i := range records {
		var value []byte
		for len(value) < valueBytes {
			value = fmt.Appendf(value, `{"user":%d,"action":"view","page":"/items/%x","ms":%d}`,
				random.IntN(1e6), random.Uint32(), random.IntN(500))
		}
		records[i] = kmsg.Record{TimestampDelta64: int64(i / 10), Key: fmt.Append(nil, i), Value: value[:valueBytes]}
	}
	return records
}

// BenchmarkValidate counts decompressed bytes.
func BenchmarkValidate(b *testing.B) {
	for _, shape := range []struct{ count, valueBytes int }{{150, 100}, {250, 1000}} {
		plain := recordsOf(events(shape.count, shape.valueBytes)...)
		for _, c := range compressions {
			batch := batchWith(c.codec, shape.count, c.compress(plain))
			b.Run(fmt.Sprintf("%s/%dx%dB", c.name, shape.count, shape.valueBytes), func(b *testing.B) {
				b.SetBytes(int64(len(plain)))
				b.ReportAllocs()
				for b.Loop() {
					if err := validate(batch); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
