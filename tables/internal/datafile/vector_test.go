package datafile_test

import (
	"slices"
	"testing"

	"github.com/RoaringBitmap/roaring/v2/roaring64"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/test/framework/tablerows"
)

const dataURL = "s3://lake/orders/data/a.parquet"

// The steps and counts lead to each kind of Roaring container: arrays, bitmaps and runs.
func TestAVectorHasItsPositionsForEveryReader(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		deleted := &datafile.Positions{}
		for range rapid.IntRange(1, 5).Draw(t, "ranges") {
			first := rapid.Int64Range(0, 400_000).Draw(t, "first")
			step := rapid.SampledFrom([]int64{1, 3, 70}).Draw(t, "step")
			for n := range rapid.SampledFrom([]int64{1, 100, 4096, 4097, 9000}).Draw(t, "count") {
				deleted.Add(first + n*step)
			}
		}
		want := slices.Collect(deleted.All())
		content, blob, err := datafile.EncodeVector(dataURL, deleted)
		require.NoError(t, err)

		independent, err := tablerows.OfVector(content, dataURL, blob.Offset, blob.Size)
		require.NoError(t, err)
		require.True(t, slices.Equal(want, independent))

		const lengthAndMagic = 8
		portable := roaring64.New()
		require.NoError(t, portable.UnmarshalBinary(content[blob.Offset+lengthAndMagic:]))
		require.True(t, slices.EqualFunc(want, portable.ToArray(), func(a int64, b uint64) bool { return a == int64(b) }))

		decoded, err := datafile.DecodeVector(content, blob, deleted.Len(), slices.Max(want)+1)
		require.NoError(t, err)
		require.True(t, slices.Equal(want, slices.Collect(decoded.All())))
	})
}

func TestAVectorMustFitItsManifestEntry(t *testing.T) {
	deleted := &datafile.Positions{}
	deleted.Add(7)
	content, blob, err := datafile.EncodeVector(dataURL, deleted)
	require.NoError(t, err)
	_, err = datafile.DecodeVector(content, blob, 2, 8)
	require.ErrorContains(t, err, "1 positions instead of 2")
	_, err = datafile.DecodeVector(content, blob, 1, 7)
	require.ErrorContains(t, err, "row 7 of 7")
	_, err = datafile.DecodeVector(content[:blob.Size], blob, 1, 8)
	require.ErrorContains(t, err, "no blob")
	_, err = datafile.DecodeVector(content, datafile.Blob{Offset: blob.Offset, Size: blob.Size + 1}, 1, 8)
	require.ErrorContains(t, err, "checksum")
}
