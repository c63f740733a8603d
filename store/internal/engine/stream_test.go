package engine

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzStreamHeader(f *testing.F) {
	f.Add(StreamHeader(StreamInfo{Index: 1, Term: 2, Size: 3}))
	f.Fuzz(func(t *testing.T, b []byte) {
		info, err := decodeStreamHeader(b)
		if err != nil {
			require.ErrorIs(t, err, ErrStream)
			return
		}
		require.Equal(t, b, StreamHeader(info))
	})
}

// The header is checked by itself: its size must not be believed before it is known to be whole.
func TestStreamHeader(t *testing.T) {
	header := StreamHeader(StreamInfo{Index: 1, Term: 2, Size: 3})
	for i := range header {
		bad := bytes.Clone(header)
		bad[i] ^= 0x10
		_, err := decodeStreamHeader(bad)
		require.ErrorIs(t, err, ErrStream, "byte %d", i)
	}
}
