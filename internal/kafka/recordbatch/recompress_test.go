package recordbatch

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func recompressed(t *testing.T, b Batch, name string, level *int) Batch {
	found, err := b.Validate(math.MinInt64, math.MaxInt64, math.MaxInt64)
	require.NoError(t, err)
	c, ok := CompressionOf(name, level)
	require.True(t, ok)
	out, err := b.Recompress(c, found.Bytes, int(c.MaxBatchBytes(found.Bytes)))
	require.NoError(t, err)
	require.True(t, out.Has(c) && out.Intact())
	return out
}

func TestRecompressionChangesOnlyTheCodec(t *testing.T) {
	noise := make([]byte, 200<<10)
	rand.NewChaCha8([32]byte{}).Read(noise)
	for _, records := range [][]kmsg.Record{{{}}, {{Value: noise[:100]}}, {{Value: noise}}, events(2000, 1000)} {
		plain := batchWith(transactionalBit, len(records), recordsOf(records...))
		plain[atProducerID], plain[atSequence] = 1, 2
		plain.seal(plain.attributes())
		for from := range codecsByName {
			source := recompressed(t, plain, from, nil)
			if source.IsCompressed() {
				codec := kgo.CompressionCodecType(source.attributes() & codecBits)
				read, err := kgo.DefaultDecompressor().Decompress(source[HeaderBytes:], codec)
				require.NoError(t, err)
				require.Equal(t, []byte(plain[HeaderBytes:]), read, "as a client reads %s", from)
			}
			for to := range codecsByName {
				require.Equal(t, plain, recompressed(t, recompressed(t, source, to, nil), "uncompressed", nil), "%s to %s", from, to)
			}
		}
	}
}

func TestLevelsTakeEffect(t *testing.T) {
	plain := batchWith(0, 500, recordsOf(events(500, 1000)...))
	for name, levels := range map[string][2]int{"gzip": {1, 9}, "lz4": {9, 17}, "zstd": {-131072, 22}} {
		fast, small := recompressed(t, plain, name, &levels[0]), recompressed(t, plain, name, &levels[1])
		require.Less(t, len(small), len(fast), name)
		require.NoError(t, validate(small))
	}
}

func TestRecompressionStopsAtTheLimit(t *testing.T) {
	bomb := zeros(64)
	found, err := bomb.Validate(math.MinInt64, math.MaxInt64, math.MaxInt64)
	require.NoError(t, err)
	for name := range codecsByName {
		c, _ := CompressionOf(name, nil)
		allocated := allocatedBy(func() { _, err = bomb.Recompress(c, found.Bytes, 1000) })
		require.ErrorIs(t, err, ErrExceedsLimit, name)
		require.Less(t, allocated, uint64(24<<20), name)
	}
}
