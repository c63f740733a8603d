package ops_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Batches come and go between the steps, whatever their size. Closing the node recounts every file.
func TestIndexFiles(t *testing.T) {
	for _, rows := range []int64{1, 2, 7, 2000} {
		n, topic := newNode(t, ops.DefaultSettings()), store.TopicID{15: 1}
		do := func(r ops.Write) any {
			answer, err := n.run(r, 1000)
			require.NoError(t, err)
			return answer
		}
		commits := 0
		commit := func() {
			commits++
			do(&ops.CommitFileRequest{ObjectKey: fmt.Sprint("o/", commits), FileSize: 300, Batches: []ops.CommitBatch{
				ops.PlainBatch(topic, 0, 10).At(0, 100), ops.PlainBatch(topic, 2, 10).At(100, 200)}})
		}
		n.level(ops.ReclaimLevel - 1)
		do(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: topic, TopicName: "t", NumPartitions: 4}}})
		for range 40 {
			commit()
		}
		do(&ops.RaiseFeatureLevel{Level: ops.ReclaimLevel})
		trimmed := int64(0)
		for do(&ops.IndexFilesRequest{MaxRows: rows}).(*ops.IndexFilesResponse).UnindexedFiles > 0 {
			if trimmed < 30 {
				trimmed++
				commit()
				do(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: topic, Partition: 2, Offset: 10 * trimmed}}})
			}
		}
		require.NoError(t, n.store.View(func(tx *store.ReadTx) error {
			answer, err := (&ops.FindFilesToReclaimRequest{DeadBefore: 1001, KeyPrefix: "o/"}).Query(tx, ops.DefaultLimits())
			page := answer.(*ops.FindFilesToReclaimResponse)
			require.Equal(t, store.ObjectBytes{Live: 300*int64(commits) - 200*trimmed, Dead: 200 * trimmed}, page.Storage, "%d rows", rows)
			require.Len(t, page.Files, int(trimmed))
			return err
		}))
		n.reopen()
	}
}

func TestReclaimingNamesTheField(t *testing.T) {
	for field, r := range map[string]ops.Request{
		"max_rows": &ops.IndexFilesRequest{MaxRows: 10_001},
		"class":    &ops.FindFilesToReclaimRequest{Class: 3},
		"shard":    &ops.FindFilesToReclaimRequest{Shard: 1},
		"after":    &ops.FindFilesToReclaimRequest{After: "1"},

		"batches[0].byte_size":   &ops.MoveBatchesRequest{ObjectKey: "k", Batches: []ops.MoveBatch{{}}},
		"batches[0].byte_offset": &ops.MoveBatchesRequest{ObjectKey: "k", FileSize: 1, Batches: []ops.MoveBatch{{ByteOffset: 1, ByteSize: 1}}},
	} {
		require.ErrorContains(t, r.Validate(ops.DefaultLimits()), field+": ")
	}
}
