package compression

import (
	"bytes"
	"crypto/rand"
	"runtime"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
)

func text(size int) []byte { return bytes.Repeat([]byte("record, "), size/8) }

func noise(size int) []byte {
	b := make([]byte, size)
	rand.Read(b)
	return b
}

func TestOnlyWhatPaysIsCompressed(t *testing.T) {
	for _, payload := range [][]byte{text(minBytes - 8), noise(4096), append(noise(4096), text(256)...), text(MaxBytes + 8)} {
		_, ok := new(Compressor).Compress(payload)
		require.False(t, ok, len(payload))
	}
	for _, payload := range [][]byte{text(minBytes), append(noise(4096), text(4096)...), text(MaxBytes)} {
		compressed, ok := new(Compressor).Compress(payload)
		require.True(t, ok, len(payload))
		again, err := DecompressFrame(compressed)
		require.NoError(t, err)
		require.True(t, bytes.Equal(payload, again))
	}
}

func TestRandomPayloadsAreOnlySampled(t *testing.T) {
	const size, payloads = 64 << 10, 1600
	c, random, tried := new(Compressor), noise(size), 0
	for range payloads {
		before := c.wasted.Load()
		c.Compress(random)
		if c.wasted.Load() > before {
			tried++
		}
	}
	require.InDelta(t, maxWasted/size+payloads/sampled, tried, 3)

	skipped := 0
	for range 100 { // compressible payloads among them pay for the attempts
		if _, ok := c.Compress(text(size)); !ok {
			skipped++
		} else {
			c.Compress(random)
		}
	}
	require.LessOrEqual(t, skipped, sampled)
}

func TestDecompressionIsBoundedByTheDeclaredSize(t *testing.T) {
	var bomb bytes.Buffer // a stream declares no size
	w, err := zstd.NewWriter(&bomb, zstd.WithEncoderLevel(zstd.SpeedFastest))
	require.NoError(t, err)
	_, err = w.Write(make([]byte, 4*MaxBytes))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for _, size := range []int64{-1, 0, 1000, MaxBytes + 1, 4 * MaxBytes} {
		_, err = Decompress(bomb.Bytes(), size)
		require.ErrorIs(t, err, ErrDamaged)
	}
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(2<<20))
}

func FuzzDecompress(f *testing.F) {
	compressed, _ := new(Compressor).Compress(text(1000))
	for _, size := range []uint16{999, 1000, 1001} {
		f.Add(compressed, size)
		f.Add(compressed[:len(compressed)-1], size)
	}
	f.Fuzz(func(t *testing.T, compressed []byte, size uint16) {
		if payload, err := Decompress(compressed, int64(size)); err == nil {
			require.Len(t, payload, int(size))
		}
	})
}
