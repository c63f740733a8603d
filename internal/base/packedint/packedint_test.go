package packedint

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vmihailenco/msgpack/v5"
)

func TestIntegersAreThoseOfTheLibrary(t *testing.T) {
	for shift := range 64 {
		power := int64(1) << shift
		for _, n := range []int64{power - 1, power, -power, -power - 1} {
			var want bytes.Buffer
			require.NoError(t, msgpack.NewEncoder(&want).EncodeInt(n))
			data := Append(nil, n)
			require.Equal(t, want.Bytes(), data, n)

			got, size := Usual(data)
			if n < -32 {
				require.Zero(t, size, n)
				continue
			}
			require.Equal(t, n, got)
			require.Len(t, data, size, n)
			_, size = Usual(data[:size-1])
			require.Zero(t, size, "%d is cut short", n)
		}
	}
	_, size := Usual([]byte{0xcf, 0x80, 0, 0, 0, 0, 0, 0, 0})
	require.Zero(t, size, "it does not fit")
}
