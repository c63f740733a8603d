package ops

import (
	"fmt"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// maxListedReplicas bounds the broker ids in all replica lists of a topic, because they are part of its row. Entries are applied
// with it, so it must never change.
const maxListedReplicas = 50_000

// checkReplicaLists validates the form of the lists of one topic. field is their path in the request.
func checkReplicaLists(field string, lists []store.ReplicaList) error {
	if len(lists) > maxListedReplicas || countReplicas(lists) > maxListedReplicas {
		return invalid(field, "must name at most %d replicas in all", maxListedReplicas)
	}
	for i, list := range lists {
		if i > 0 && list.Partition <= lists[i-1].Partition {
			return invalid(fmt.Sprintf("%s[%d].partition", field, i), "must be greater than the previous list's partition")
		}
		distinct := slices.Compact(slices.Sorted(slices.Values(list.Brokers)))
		if len(distinct) < len(list.Brokers) || (len(distinct) > 0 && distinct[0] < 0) {
			return invalid(fmt.Sprintf("%s[%d].brokers", field, i), "must be distinct and >= 0")
		}
	}
	return nil
}

func countReplicas(lists []store.ReplicaList) (n int) {
	for _, list := range lists {
		n += len(list.Brokers)
	}
	return n
}

// mergeReplicaLists applies the given lists to t, which is to have that many partitions, and reports whether that changed it.
func mergeReplicaLists(t *store.Topic, given []store.ReplicaList, partitions int64) (changed bool, rejection *Error) {
	if len(given) == 0 {
		return false, nil
	}
	brokers := map[int32][]int32{}
	for _, list := range t.Replicas {
		brokers[list.Partition] = list.Brokers
	}
	for _, list := range given {
		if int64(list.Partition) >= partitions {
			return false, Errorf(InvalidRequest, "replicas: the topic has no partition %d", list.Partition)
		}
		changed = changed || !slices.Equal(brokers[list.Partition], list.Brokers)
		brokers[list.Partition] = list.Brokers
	}
	var merged []store.ReplicaList
	for _, partition := range slices.Sorted(maps.Keys(brokers)) {
		if len(brokers[partition]) > 0 {
			merged = append(merged, store.ReplicaList{Partition: partition, Brokers: brokers[partition]})
		}
	}
	if countReplicas(merged) > maxListedReplicas {
		return false, Errorf(InvalidRequest, "replicas: the lists of a topic can name at most %d replicas in all", maxListedReplicas)
	}
	t.Replicas = merged
	return changed, nil
}
