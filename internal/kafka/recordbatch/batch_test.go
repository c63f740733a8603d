package recordbatch

import (
	"hash/crc32"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// encoded is a batch as a client's library writes it, with its length and checksum.
func encoded(b kmsg.RecordBatch) Batch {
	bare := b.AppendTo(nil)
	b.Length, b.CRC = int32(len(bare)-12), int32(crc32.Checksum(bare[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}

// sample has two records, and no value in two fields.
func sample() kmsg.RecordBatch {
	b := kmsg.RecordBatch{FirstOffset: 100, PartitionLeaderEpoch: 9, Magic: 2, LastOffsetDelta: 1, FirstTimestamp: 5000, MaxTimestamp: 5030,
		ProducerID: 77, ProducerEpoch: 3, FirstSequence: 40, NumRecords: 2}
	for i := range int32(2) {
		r := kmsg.Record{OffsetDelta: i, TimestampDelta64: 30 * int64(i), Value: []byte("v")}
		r.Length = int32(len(r.AppendTo(nil)) - 1) // the length itself takes a byte
		b.Records = r.AppendTo(b.Records)
	}
	return b
}

func TestHeaderIsReadAsClientsWriteIt(t *testing.T) {
	b := encoded(sample())
	require.Equal(t, []any{int64(100), int32(1), int64(5030), int64(77), int16(3), int32(40), int32(2)},
		[]any{b.BaseOffset(), b.LastDelta(), b.MaxTimestamp(), b.ProducerID(), b.ProducerEpoch(), b.Sequence(), b.Count()})
	require.True(t, b.Intact())
	b[len(b)-1]++
	require.False(t, b.Intact())
}

func TestCutTakesWholeBatchesOnly(t *testing.T) {
	b := encoded(sample())
	first, rest, ok := Cut(slices.Concat(b, b[:5]))
	require.True(t, ok)
	require.Equal(t, b, first)
	require.Len(t, rest, 5)
	for size := range len(b) {
		_, _, ok := Cut(b[:size])
		require.False(t, ok, "%d bytes", size)
	}
	b[atLength] = 0xff
	_, _, ok = Cut(b)
	require.False(t, ok, "a negative length")
}

func TestChangesGiveWhatAClientWouldWrite(t *testing.T) {
	want := sample()
	b := encoded(want)
	b.Place(7, 3)
	want.FirstOffset, want.PartitionLeaderEpoch = 7, 3
	require.Equal(t, encoded(want), b)
	b.Stamp(8000)
	want.Attributes, want.MaxTimestamp = 1<<3, 8000
	require.Equal(t, encoded(want), b)
	b.StampStored(9000)
	want.FirstTimestamp, want.MaxTimestamp = 9000, 9000
	require.Equal(t, encoded(want), b)
	b.SetCreateTime(9000)
	want.Attributes = 0
	require.Equal(t, encoded(want), b)
	b.SetCreateTime(9030)
	want.MaxTimestamp = 9030
	require.Equal(t, encoded(want), b)
}
