package ops_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const formerCluster = "0123456789abcdef0123456789abcdef/1700000000000-0123456789abcdef/"

// toMerge is the ids of the listed batches by partition, over all pages.
func (n *node) toMerge(t *testing.T, r ops.FindBatchesToMergeRequest, answerRows int) (ids map[int32][]int64, pages int) {
	lim := ops.DefaultLimits()
	lim.AnswerRows, ids = answerRows, map[int32][]int64{}
	for ; pages == 0 || r.After != ""; pages++ {
		require.NoError(t, r.Validate(lim))
		require.NoError(t, n.store.View(func(tx *store.ReadTx) error {
			answer, err := r.Query(tx, lim)
			page := answer.(*ops.FindBatchesToMergeResponse)
			for _, p := range page.Partitions {
				for _, b := range p.Batches {
					ids[p.Partition] = append(ids[p.Partition], b.BatchID)
				}
			}
			r.After = page.Next
			return err
		}))
	}
	return ids, pages
}

func TestFindBatchesToMerge(t *testing.T) {
	n := newNode(t, ops.DefaultSettings())
	topic := store.TopicID{15: 1}
	do := func(r ops.Write, nowMs int64) {
		_, err := n.run(r, nowMs)
		require.NoError(t, err)
	}
	for level := uint64(2); level <= ops.MergesLevel; level++ {
		do(&ops.RaiseFeatureLevel{Level: level}, 1000)
	}
	do(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: topic, TopicName: "t", NumPartitions: 4}}}, 1000)
	// Partition 0 gets the batches 1, 3, 5, 7, and partition 3 the others.
	for i, key := range []string{formerCluster + "0000000001", formerCluster + "0000000002", "other/1", formerCluster + "0000000003"} {
		batches := []ops.CommitBatch{ops.PlainBatch(topic, 0, 10).At(0, 100), ops.PlainBatch(topic, 3, 10).At(100, 100)}
		do(&ops.CommitFileRequest{ObjectKey: key, Format: 1, FileSize: 200, Batches: batches}, int64(1000*(i+1)))
	}
	type request = ops.FindBatchesToMergeRequest
	type listed = map[int32][]int64
	for name, c := range map[string]struct {
		request request
		want    listed
	}{
		"up to a foreign object": {request{}, listed{0: {1, 3}, 3: {2, 4}}},
		"with its prefix":        {request{KeyPrefix: "other/"}, listed{0: {1, 3, 5, 7}, 3: {2, 4, 6, 8}}},
		"a window":               {request{KeyPrefix: "other/", AfterFileID: 1, MaxFileID: 3}, listed{0: {3, 5}, 3: {4, 6}}},
		"not behind foreign":     {request{AfterFileID: 3}, listed{}},
		"by time":                {request{MaxTimestamp: 1999}, listed{0: {1}, 3: {2}}},
		"by count":               {request{MaxBatchesPerPartition: 1}, listed{0: {1}, 3: {2}}},
		"by bytes":               {request{KeyPrefix: "other/", MaxBytesPerPartition: 200}, listed{0: {1, 3, 5}, 3: {2, 4, 6}}},
		"too few":                {request{MinCount: 5}, listed{}},
		"the first shard":        {request{Shards: 2}, listed{0: {1, 3}}},
		"the last shard":         {request{Shard: 2, Shards: 3}, listed{3: {2, 4}}},
		"another level":          {request{Level: 1}, listed{}},
	} {
		ids, pages := n.toMerge(t, c.request, 1000)
		require.Equal(t, c.want, ids, name)
		require.Equal(t, 1, pages, name)
		ids, _ = n.toMerge(t, c.request, 4)
		require.Equal(t, c.want, ids, "%s, in pages", name)
	}
	ids, pages := n.toMerge(t, request{}, 1)
	require.Equal(t, listed{0: {1}, 3: {2}}, ids)
	require.Equal(t, 5, pages, "the topic and each log")

	do(&ops.MergeBatchesRequest{ObjectKey: "merged", FileSize: 200, Batches: []ops.MergeBatch{{TopicID: topic, FirstBatchID: 1, Replaced: 2, ByteSize: 200}}}, 5000)
	ids, _ = n.toMerge(t, request{Level: 1, KeyPrefix: "merged"}, 1000)
	require.Equal(t, listed{0: {9}}, ids)
	do(&ops.DeleteTopicsRequest{TopicIDs: []store.TopicID{topic}}, 6000)
	ids, _ = n.toMerge(t, request{}, 1000)
	require.Empty(t, ids)
}

func TestFindBatchesToMergeNamesTheField(t *testing.T) {
	for field, r := range map[string]ops.FindBatchesToMergeRequest{
		"level": {Level: 3}, "shard": {Shard: 2, Shards: 2}, "after": {After: fmt.Sprint(store.TopicID{}, ":2147483647:0")},
	} {
		require.ErrorContains(t, r.Validate(ops.DefaultLimits()), field+": ")
	}
}
