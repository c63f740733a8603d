package ops_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestReplicaListsAreMergedIntoTheTopic(t *testing.T) {
	n := play(t, ops.DefaultSettings())
	id := store.TopicID{1}
	list := func(partition int32, brokers ...int32) store.ReplicaList {
		return store.ReplicaList{Partition: partition, Brokers: brokers}
	}
	request := func(partitions int32, lists ...store.ReplicaList) *ops.CreateTopicsRequest {
		topic := ops.CreateTopic{TopicID: id, TopicName: "t", NumPartitions: partitions, Replicas: lists}
		return &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{topic}}
	}
	put := func(partitions int32, lists ...store.ReplicaList) (row store.Topic) {
		_, err := n.run(request(partitions, lists...), startMs)
		require.NoError(t, err)
		require.NoError(t, n.store.View(func(tx *store.ReadTx) (err error) {
			row, _, err = tx.Topic(id)
			return err
		}))
		return row
	}
	n.level(ops.ReplicaListsLevel)
	require.Equal(t, []store.ReplicaList{list(1, 5, 4)}, put(2, list(1, 5, 4)).Replicas)
	require.Equal(t, []store.ReplicaList{list(0, 6), list(1, 5, 4), list(2, 7)}, put(3, list(0, 6), list(2, 7)).Replicas)
	want := []store.ReplicaList{list(0, 8), list(2, 7)}
	require.Equal(t, want, put(0, list(0, 8), list(1)).Replicas)

	row := put(4, list(0, 9), list(4, 9))
	require.Equal(t, want, row.Replicas, "there is no partition 4")
	require.EqualValues(t, 3, row.Logs)
	full := list(1)
	for broker := range int32(50_000) {
		full.Brokers = append(full.Brokers, broker)
	}
	require.Equal(t, want, put(0, full).Replicas, "the row would be too large")
	for _, bad := range [][]store.ReplicaList{{list(1, 1), list(1, 2)}, {list(0, 1, 1)}, {list(0, -1)}, {list(0, 1), full}} {
		require.ErrorContains(t, request(0, bad...).Validate(ops.DefaultLimits()), "topics[0].replicas")
	}
}
