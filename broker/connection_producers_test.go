package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
)

// batchAtSequence has one record.
func batchAtSequence(epoch int16, sequence int32) recordbatch.Batch {
	return batchtest.Of(1, func(b *kmsg.RecordBatch) {
		b.ProducerEpoch = epoch
		b.FirstSequence = sequence
	})
}

func TestAConnectionTellsTheSequencesOfItsProducersApart(t *testing.T) {
	var table producerTable
	first := producerKey{topic: "t", producerID: 1}
	second := producerKey{topic: "t", producerID: 2}
	require.True(t, table.noteSent(first, batchAtSequence(0, 0)))
	require.True(t, table.noteSent(second, batchAtSequence(0, 1)))
	require.False(t, table.noteSent(first, batchAtSequence(0, 1)))
	require.True(t, table.noteSent(first, batchAtSequence(0, 1)), "a retry")
	require.True(t, table.noteSent(first, batchAtSequence(0, 5)), "a gap")
}

func TestOnlyTheSuccessorFollowsARewrittenBatch(t *testing.T) {
	var table producerTable
	key := producerKey{topic: "t", producerID: 1}
	require.False(t, table.followsRewritten(key, batchAtSequence(0, 0)))
	table.noteSent(key, batchAtSequence(0, 4))
	require.False(t, table.followsRewritten(key, batchAtSequence(0, 0)))

	table.noteRewritten(key, batchAtSequence(0, 3))
	require.True(t, table.followsRewritten(key, batchAtSequence(0, 4)))
	require.False(t, table.followsRewritten(key, batchAtSequence(0, 5)))
	require.False(t, table.followsRewritten(key, batchAtSequence(1, 4)))
	require.False(t, table.noteSent(key, batchAtSequence(0, 5)), "what was sent is kept beside it")
	require.Len(t, table.byKey, 1)
}

func TestAFullProducerTableEvictsOnlyTheLeastRecentlyUsedRecord(t *testing.T) {
	var table producerTable
	key := func(partition int32) producerKey { return producerKey{topic: "t", partition: partition} }
	first := batchAtSequence(0, 0)
	for partition := range int32(maxProducerRecords) {
		require.True(t, table.noteSent(key(partition), first))
	}
	table.noteRewritten(key(0), first)
	table.noteSent(key(maxProducerRecords), first)
	require.Len(t, table.byKey, maxProducerRecords)
	require.NotContains(t, table.byKey, key(1))

	require.True(t, table.followsRewritten(key(0), batchAtSequence(0, 1)))
	require.True(t, table.noteSent(key(2), batchAtSequence(0, 7)), "a gap is still recognized")
	require.False(t, table.noteSent(key(1), batchAtSequence(0, 1)), "its predecessor may have been rejected")
	require.True(t, table.noteSent(key(1), first), "it has a record again")
}
