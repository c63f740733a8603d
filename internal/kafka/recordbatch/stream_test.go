package recordbatch

import (
	"bufio"
	"bytes"
	"slices"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func TestAStreamIsIntactOnlyIfEachCheckedByteIs(t *testing.T) {
	one := encoded(sample())
	sound := slices.Concat(one, one)
	check := func(content []byte) (int64, bool) {
		return AreIntact(bufio.NewReaderSize(iotest.HalfReader(bytes.NewReader(content)), HeaderBytes))
	}
	size, areIntact := check(sound)
	require.True(t, areIntact)
	require.EqualValues(t, len(sound), size)
	for at := range sound {
		flipped := slices.Clone(sound)
		flipped[at] ^= 0x80
		within := at % len(one)
		isUnchecked := within < 8 || (within >= atLeaderEpoch && within < atMagic) // a broker overwrites the offset and the epoch
		_, areIntact = check(flipped)
		require.Equal(t, isUnchecked, areIntact, "byte %d", at)
		_, areIntact = check(sound[:at])
		require.Equal(t, within == 0, areIntact, "the first %d bytes", at)
	}
}
