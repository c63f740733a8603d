package ops_test

import (
	"errors"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Zero values say "producer 0, sequence 0": the second of two such batches would be taken
// for a retry of the first, and its records would be gone.
func TestRecordsWithOneSequenceAreNoBatch(t *testing.T) {
	topic := store.TopicID{1}
	for name, c := range map[string]struct {
		batch ops.CommitBatch
		want  string
	}{
		"zero values": {ops.CommitBatch{TopicID: topic, ByteSize: 100, LastOffset: 9}, //nolint:exhaustruct_v5 // what the message is for
			"batches[0].last_sequence: must be 9: 10 records of producer 0 from sequence 0 on; without an idempotent " +
				"producer, producer_id is -1 (in Go, start from ops.PlainBatch)"},
		"no sequence": {withSequences(7, -1, -1), "batches[0].base_sequence: must be >= 0 for producer_id 7; without an idempotent producer, producer_id is -1"},
		"too few": {withSequences(7, 5, 13), "batches[0].last_sequence: must be 14: 10 records of producer 7 from " +
			"sequence 5 on; without an idempotent producer, producer_id is -1 (in Go, start from ops.PlainBatch)"},
		"no wrap": {withSequences(7, math.MaxInt32, math.MaxInt32), "batches[0].last_sequence: must be 8: 10 records of " +
			"producer 7 from sequence 2147483647 on; without an idempotent producer, producer_id is -1 (in Go, start from " +
			"ops.PlainBatch)"},
		"a sequence":  {withSequences(7, math.MaxInt32, 8), ""},
		"no producer": {withSequences(-1, -1, -1), ""},
	} {
		t.Run(name, func(t *testing.T) {
			err := (&ops.CommitFileRequest{ObjectKey: "k", Batches: []ops.CommitBatch{c.batch}}).Validate(ops.DefaultLimits())
			if c.want == "" {
				require.NoError(t, err)
				return
			}
			var refused *ops.Error
			require.True(t, errors.As(err, &refused))
			require.Equal(t, ops.Error{Code: ops.InvalidRequest, Message: c.want}, *refused)
		})
	}
}

func withSequences(producer int64, base, last int32) ops.CommitBatch {
	b := ops.PlainBatch(store.TopicID{1}, 0, 10).At(0, 100)
	b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.LastSequence = producer, 0, base, last
	return b
}

func TestPlainBatchesAreNoDuplicates(t *testing.T) {
	n := newNode(t, ops.DefaultSettings())
	topic := store.TopicID{1}
	_, err := n.run(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: topic, TopicName: "t", NumPartitions: 1}}}, 1000)
	require.NoError(t, err)
	for i, key := range []string{"a", "b", "c"} {
		plain := ops.PlainBatch(topic, 0, 10).At(0, 100)
		answer, err := n.run(&ops.CommitFileRequest{ObjectKey: key, Batches: []ops.CommitBatch{plain}}, 2000)
		require.NoError(t, err)
		require.Equal(t, []ops.CommittedBatch{{TopicID: topic, Error: ops.None, AssignedBaseOffset: int64(10 * i), LogAppendTime: 2000}}, answer.(*ops.CommitFileResponse).Batches)
	}
	next := ops.PlainBatch(topic, 0, 10).At(0, 100).From(7, 3, math.MaxInt32-4)
	require.EqualValues(t, 4, next.LastSequence)
}
