package engine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRecordsAreReadOrNot(t *testing.T) {
	r := Record{Index: 3, Term: 4, Part: []byte("part"), sequence: 9, clean: true, boot: "b"}
	b := r.append(nil)
	got, ok := decodeRecord(append(b, 0, 0))
	require.True(t, ok)
	require.Equal(t, r, got)
	for i := range b {
		_, ok := decodeRecord(b[:i])
		require.False(t, ok, "cut at %d", i)
		bad := append([]byte(nil), b...)
		bad[i] ^= 0x20
		_, ok = decodeRecord(bad)
		require.False(t, ok, "byte %d", i)
	}
}

func FuzzRecord(f *testing.F) {
	r := Record{Index: 3, Term: 4, Part: []byte("part"), sequence: 9, clean: true, boot: "b"}
	f.Add(r.append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, ok := decodeRecord(b); ok {
			require.Equal(t, b[:len(r.append(nil))], r.append(nil))
		}
	})
}
