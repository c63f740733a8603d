package compression

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMemoReturnsWhatDecompressWould(t *testing.T) {
	const size = 4000
	var m Memo
	compress := func(fill byte) []byte {
		compressed, ok := new(Compressor).Compress(bytes.Repeat([]byte{fill}, size))
		require.True(t, ok)
		return compressed
	}
	reused := compress(1)
	require.NoError(t, m.Check(reused, size))
	kept := m.entries[0].payload
	copy(reused, compress(2))
	payload, err := m.Take(reused, size)
	require.NoError(t, err)
	require.Equal(t, bytes.Repeat([]byte{2}, size), payload)
	_, err = m.Take(compress(1), size-1)
	require.ErrorIs(t, err, ErrDamaged)

	payload, err = m.Take(compress(1), size)
	require.NoError(t, err)
	require.Same(t, &kept[0], &payload[0], "it is not decompressed again")
	require.ErrorIs(t, m.Check(reused[1:], size), ErrDamaged)
	require.Empty(t, m.entries)

	for range 2 * memoEntries {
		require.NoError(t, m.Check(reused, size))
	}
	require.Len(t, m.entries, memoEntries)
}
