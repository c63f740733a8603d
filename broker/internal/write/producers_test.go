package write

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
)

func batchOf(producerID int64, sequence int32) *Batch {
	return &Batch{Records: batchtest.Of(1, func(b *kmsg.RecordBatch) {
		b.ProducerID = producerID
		b.FirstSequence = sequence
	})}
}

func TestAFullProducerTableForgetsOnlyTheOldestFailure(t *testing.T) {
	table := newProducerTable(2)
	table.noteOutOfOrder(batchOf(1, 5))
	table.noteOutOfOrder(batchOf(2, 5))
	table.noteFailedUpload(batchOf(1, 7))
	table.noteOutOfOrder(batchOf(3, 5))
	require.True(t, table.wasOutOfOrder(batchOf(1, 5)))
	require.False(t, table.wasOutOfOrder(batchOf(2, 5)))
	require.True(t, table.wasOutOfOrder(batchOf(3, 5)))
	require.True(t, table.followsFailedUpload(batchOf(1, 8)))
}

func TestAProducerWithManyBatchesInFlightLearnsOfItsFirstGap(t *testing.T) {
	table := newProducerTable(1)
	for sequence := range int32(2 * maxOutOfOrder) {
		table.noteOutOfOrder(batchOf(1, sequence))
	}
	require.True(t, table.wasOutOfOrder(batchOf(1, 0)))
	require.Len(t, table.find(batchOf(1, 0)).outOfOrder, maxOutOfOrder)
}

func TestAProducerThatHasRecoveredHasNoRecord(t *testing.T) {
	table := newProducerTable(1)
	table.noteFailedUpload(batchOf(1, 0))
	table.noteOutOfOrder(batchOf(1, 0))
	require.True(t, table.followsFailedUpload(batchOf(1, 1)))
	require.False(t, table.followsFailedUpload(batchOf(1, 0)))
	table.noteCommitted(batchOf(1, 0))
	require.Empty(t, table.byKey)
	require.Zero(t, table.byFailure.Len())
}
