package arena

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestArena(t *testing.T) {
	var a Arena
	x := append(a.Buf(10), "0123456789"...)
	y := append(a.Buf(10), "abcde"...)
	z := append(a.Buf(4), "wxyz"...)
	require.Equal(t, "0123456789abcdewxyz", string(x)+string(y)+string(z))
	big := a.Buf(chunkSize + 1)
	require.Equal(t, chunkSize+1, cap(big))
	require.Len(t, a.chunks, 2)
	for range 2 * maxIdleChunks {
		a.Buf(chunkSize)
	}
	a.Reset()
	require.Len(t, a.chunks, maxIdleChunks)
	require.Equal(t, "0123456789abcdewxyz", string(x)+string(y)+string(z))
}
