package copier

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
)

var now = time.UnixMilli(1_700_000_000_000)

// at is a batch of two records.
func at(offset int64, changes ...func(*kmsg.RecordBatch)) []byte {
	return batchtest.Of(2, func(b *kmsg.RecordBatch) {
		b.FirstOffset, b.PartitionLeaderEpoch = offset, 3
		for _, change := range changes {
			change(b)
		}
	})
}

// objectOf has a response for a partition that is copied up to offset 10, and has lagged for some time.
func objectOf(lag time.Duration, batches ...[]byte) *object {
	p := &partition{next: 10, caughtUpAt: now.Add(-lag)}
	p.topic.Store(&ops.TopicInfo{Config: map[string]string{"delete.retention.ms": "60000"}})
	o := newObject()
	for c := range p.cut(&kmsg.FetchResponseTopicPartition{RecordBatches: slices.Concat(batches...), HighWatermark: 1 << 40}, 3, now) {
		o.add(c)
	}
	return o
}

func TestGapsAreFilled(t *testing.T) {
	const far = 5 << 30
	endsInGap := func(b *kmsg.RecordBatch) { b.LastOffsetDelta = 4 }
	o := objectOf(time.Second, at(8), at(13), at(far, endsInGap), at(far + 5)[:70])
	content, _ := o.build()
	require.NoError(t, recordbatch.CheckRow(content, far+5-10))
	rows := []ops.CopiedRow{{ByteSize: int64(len(content)), LastOffset: far + 4}}
	require.Equal(t, []ops.CopiedPartition{{BaseOffset: 10, SourceLeaderEpoch: 3, DirectWrite: true, Rows: rows}}, o.request.Partitions)
}

func TestDeletedRecordsAreNotStored(t *testing.T) {
	p := &partition{next: 11, logStart: 11}
	c := p.newChunk()
	c.addFirst(at(10), now)
	records, err := new(recordbatch.Unpacker).Unpack(c.batches[0], c.commit.BaseOffset)
	require.NoError(t, err)
	require.Len(t, records, 1)
	require.EqualValues(t, 11, records[0].Offset)
	require.NoError(t, recordbatch.CheckRow(c.appendRows(nil), 2))
}

func TestOnlyRecordsGiveARowItsTimestamp(t *testing.T) {
	emptied := at(12, func(b *kmsg.RecordBatch) { b.NumRecords, b.Records, b.MaxTimestamp = 0, nil, 900 })
	timed := func(ms int64) []byte { return at(10, func(b *kmsg.RecordBatch) { b.MaxTimestamp = ms }) }
	for want, first := range map[int64][]byte{0: nil, 500: timed(500), recordbatch.NoTimestamp: timed(recordbatch.NoTimestamp)} {
		o := objectOf(time.Second, first, emptied)
		o.build()
		require.Equal(t, want, o.request.Partitions[0].Rows[0].MaxTimestamp)
	}
}

func TestCopyStopsAfterTheLastGoodBatch(t *testing.T) {
	damaged := at(12)
	damaged[len(damaged)-2]++
	for cause, batch := range map[string][]byte{
		ops.StopChecksum:  damaged,
		ops.StopFormat:    at(12, func(b *kmsg.RecordBatch) { b.Magic = 1 })[:35],
		ops.StopGap:       at(13),
		ops.StopTruncated: at(11),
	} {
		c := objectOf(time.Hour, at(10), batch, at(14)).chunks[0]
		require.Equal(t, cause, c.stop.Cause)
		require.Len(t, c.batches, 1, cause)
	}
}

// Another first copy would lag as long as this one.
func TestStopAtAGapNamesItsRemedy(t *testing.T) {
	require.Contains(t, objectOf(time.Hour, at(13)).chunks[0].stop.Message, "delete.retention.ms; raise that")
}

func TestProducersOfBothSides(t *testing.T) {
	const transactional = 1 << 4
	from := func(id int64, attributes int16) func(*kmsg.RecordBatch) {
		return func(b *kmsg.RecordBatch) {
			b.ProducerID, b.ProducerEpoch, b.FirstSequence, b.Attributes = id, 0, int32(b.FirstOffset), attributes
		}
	}
	emptied := func(b *kmsg.RecordBatch) { b.NumRecords, b.Records = 0, nil }
	batches := [][]byte{at(10, from(1, transactional), emptied), at(12, from(2, transactional)), at(14, from(2, transactional))}
	for offset := int64(16); offset < 30; offset += 2 {
		batches = append(batches, at(offset, from(ops.MinProducerID, 0)))
	}
	o := objectOf(time.Second, batches...)
	o.build()
	commit := o.request.Partitions[0]
	require.True(t, commit.DirectWrite)
	require.Len(t, commit.Rows, 1)
	require.Equal(t, []ops.CopiedTransaction{{Kind: ops.CopiedBegin, ProducerID: 2, Offset: 12}}, commit.Transactions)
	require.Len(t, commit.ProducerStates, 5)
	last := ops.ProducerState{ProducerID: ops.MinProducerID, BaseSequence: 28, LastSequence: 29, AssignedOffset: 28}
	require.Equal(t, last, commit.ProducerStates[4])
}

func TestPlainBatchIsDirectUnlessItWasForwarded(t *testing.T) {
	plain := recordbatch.Batch(at(10))
	require.True(t, objectOf(time.Second, plain).chunks[0].commit.DirectWrite)
	plain.MarkForwarded()
	forwarded := objectOf(time.Second, plain).chunks[0]
	require.Len(t, forwarded.batches, 1)
	require.False(t, forwarded.commit.DirectWrite)
}
