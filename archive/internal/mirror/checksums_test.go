package mirror

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive/walk"
)

func TestBlockSumsVerifyEveryByteOfARange(t *testing.T) {
	key := strings.Repeat("a", 32) + "/0000000000001-0000000000000001/0000000001"
	content := make([]byte, 2*blockBytes+100)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	size := int64(len(content))
	c := newChecksums()
	require.NoError(t, c.record(walk.Need{Key: key, Size: size}, bytes.NewReader(content)))
	sums, isKnown := c.find(key)
	require.True(t, isKnown)
	for _, wanted := range [][2]int64{{0, 1}, {blockBytes - 1, blockBytes + 1}, {blockBytes, 2 * blockBytes}, {size - 1, size}, {0, size}} {
		from, to := sums.widen(wanted[0], wanted[1])
		require.True(t, sums.matches(from, content[from:to]), wanted)
		for _, position := range []int64{wanted[0], wanted[1] - 1} {
			content[position] ^= 1
			require.False(t, sums.matches(from, content[from:to]), wanted)
			content[position] ^= 1
		}
	}
}

func TestChecksumsDropTheOldestGeneration(t *testing.T) {
	c := newChecksums()
	half := blockSums{sums: make([]uint32, (generationBytes/2-objectOverheadBytes)/4)}
	c.add("forgotten", half)
	c.forget("forgotten")
	for i := range 5 {
		c.add(fmt.Sprint(i), half)
	}
	for key, want := range map[string]bool{"forgotten": false, "0": false, "1": false, "2": true, "3": true, "4": true} {
		_, isKnown := c.find(key)
		require.Equal(t, want, isKnown, key)
	}
}
