package mergelayout

import (
	"encoding/hex"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

// Mirrors and brokers of different releases must agree on these bytes.
func TestConvertedBytesNeverChange(t *testing.T) {
	const stamped = "0000000000000000000000310000000002156112ac" +
		"00080000000200000001020304050000000102030405ffffffffffffffffffffffffffff00000000"
	stored := recordbatch.AppendGap(recordbatch.AppendGap(nil, 3), 3)
	content := slices.Clone(stored)
	require.NoError(t, Row{Offsets: 6, AppendTimeMs: 0x0102030405}.Convert(content))
	require.Equal(t, stored, content)
	require.NoError(t, Row{Offsets: 6, HasAppendTime: true, AppendTimeMs: 0x0102030405}.Convert(content))
	require.Equal(t, stamped+stamped, hex.EncodeToString(content))
}

func TestCorruptRowIsNotStamped(t *testing.T) {
	stored := recordbatch.AppendGap(recordbatch.AppendGap(nil, 3), 3)
	stored[len(stored)-1] ^= 1
	content := slices.Clone(stored)
	require.ErrorIs(t, Row{Offsets: 6, HasAppendTime: true, AppendTimeMs: 1}.Convert(content), recordbatch.ErrDamaged)
	require.Equal(t, stored, content)
}

func TestRowsFollowEachOther(t *testing.T) {
	placed := Place(10, []string{"ab", "cde", "f"}, func(row string) int64 { return int64(len(row)) })
	require.Equal(t, map[int64]string{10: "ab", 12: "cde", 15: "f"}, maps.Collect(placed))
}
