package recordbatch

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// storedBatch has a valid frame around bytes that are no records, as earlier releases accepted.
func storedBatch(lastDelta int32) []byte {
	b := bytes.Repeat([]byte{0xee}, HeaderBytes+20)
	binary.BigEndian.PutUint32(b[atLength:], uint32(len(b)-lengthEnd))
	b[atMagic] = 2
	binary.BigEndian.PutUint32(b[atLastDelta:], uint32(lastDelta))
	binary.BigEndian.PutUint32(b[atChecksum:], Batch(b).checksum())
	return b
}

func TestCheckRow(t *testing.T) {
	row := slices.Concat(storedBatch(2), storedBatch(0))
	require.NoError(t, CheckRow(row, 4))
	require.ErrorContains(t, CheckRow(row, 3), "cover 4 offsets, the row has 3")
	require.ErrorIs(t, CheckRow(row, 5), ErrDamaged)
	require.ErrorIs(t, CheckRow(make([]byte, len(row)), 4), ErrDamaged)
	require.ErrorIs(t, CheckRow(slices.Concat(storedBatch(4), storedBatch(-2)), 4), ErrDamaged)
	for size := range len(row) {
		require.ErrorIs(t, CheckRow(row[:size], 4), ErrDamaged, "cut at %d", size)
	}
}

func TestCheckRowFindsEveryFlippedBitThatReadersSee(t *testing.T) {
	row := slices.Concat(storedBatch(2), storedBatch(0))
	for bit := range 8 * len(row) {
		flipped := bytes.Clone(row)
		flipped[bit/8] ^= 1 << (bit % 8)
		at := bit / 8 % (len(row) / 2)
		overwritten := at < atLength || at >= atLeaderEpoch && at < atMagic // by Place
		require.Equal(t, overwritten, CheckRow(flipped, 4) == nil, "bit %d", bit)
	}
}
