package model

import (
	"maps"
	"slices"
)

// replicaListsLevel is the feature level that added the replica lists of create-topics. Their size limit is not modelled.
const replicaListsLevel = 10

type replicaList struct {
	Partition partition `json:"partition"`
	Brokers   []int32   `json:"brokers"`
}

// legalReplicas reports whether the partitions ascend, and each list names distinct brokers.
func legalReplicas(lists []replicaList) bool {
	for i, list := range lists {
		if i > 0 && list.Partition <= lists[i-1].Partition {
			return false
		}
		for j, id := range list.Brokers {
			if id < 0 || slices.Contains(list.Brokers[:j], id) {
				return false
			}
		}
	}
	return true
}

// checkReplicas refuses a list for a partition beyond the number that the topic will have.
func (m *Model) checkReplicas(r createTopic) string {
	count := r.NumPartitions - r.FirstPartition
	if t := m.topics[r.TopicID]; t != nil {
		for p := range t.logs {
			if p < r.FirstPartition || p >= r.NumPartitions {
				count++
			}
		}
	}
	if slices.ContainsFunc(r.Replicas, func(list replicaList) bool { return list.Partition >= count }) {
		return invalidRequest
	}
	return noError
}

// setReplicas reports whether the lists change the topic.
func (t *topic) setReplicas(lists []replicaList) bool {
	replicas := map[partition][]int32{} // a new map, because clones share the old one
	maps.Copy(replicas, t.replicas)
	for _, list := range lists {
		replicas[list.Partition] = list.Brokers
	}
	maps.DeleteFunc(replicas, func(_ partition, brokers []int32) bool { return len(brokers) == 0 })
	changed := !maps.EqualFunc(replicas, t.replicas, slices.Equal)
	if changed {
		t.replicas = replicas
	}
	return changed
}

func (t *topic) replicaLists() (lists []replicaList) {
	for _, p := range slices.Sorted(maps.Keys(t.replicas)) {
		lists = append(lists, replicaList{p, t.replicas[p]})
	}
	return lists
}
