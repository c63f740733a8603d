package broker

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Partitions have no replicas to elect or to move: leaders follow from the live brokers. But a tool that names the replicas of a
// partition waits until Metadata shows them, so such a list is stored for display.

// knownPartition is 0 if the partition exists. It asks for no permission on the topic, as these requests are
// about the cluster.
func (b *Broker) knownPartition(ctx context.Context, c *call, topic string, partition int32) int16 {
	info, err := c.lookup.Find(ctx, b.topics, topic, store.TopicID{}, partition)
	if err != nil {
		return planeErrorCode(err)
	}
	return checkPartition(info, partition)
}

// checkPartition is 0 if the topic, which may be nil, has the partition.
func checkPartition(topic *ops.TopicInfo, partition int32) int16 {
	if topic == nil || partition < 0 || int64(partition) >= topic.Partitions {
		return kerr.UnknownTopicOrPartition.Code
	}
	return 0
}

// topicOfReplicas returns the topic whose replica lists a request may change, or nil if there is none. The lists are current, since
// another broker may have just changed them.
func (b *Broker) topicOfReplicas(ctx context.Context, c *call, name string) (*ops.TopicInfo, itemStatus) {
	info, err := b.currentTopic(ctx, c, name, store.TopicID{})
	if err != nil {
		return nil, planeErrorStatus(err)
	}
	return info, itemStatus{}
}

// checkReplicas accepts a list that Metadata would show for a topic with that requested replication factor, now or once the nodes that
// are away have returned. Kafka too accepts a replica on a broker that is restarting.
func checkReplicas(view *cluster.View, factor int16, replicas []int32) itemStatus {
	if changesFactor(view, factor, replicas) {
		return errorStatus(kerr.InvalidReplicaAssignment, fmt.Sprintf("specify %d replicas: the object store provides durability, so "+
			"the replication factor does not change", view.ReplicationFactor(factor)))
	}
	for i, id := range replicas {
		if !view.Knows(id) {
			return errorStatus(kerr.InvalidReplicaAssignment, fmt.Sprintf("broker %d is unknown", id))
		}
		if slices.Contains(replicas[:i], id) {
			return errorStatus(kerr.InvalidReplicaAssignment, fmt.Sprintf("broker %d is listed twice", id))
		}
	}
	return itemStatus{}
}

func changesFactor(view *cluster.View, factor int16, replicas []int32) bool {
	return len(replicas) != view.ReplicationFactor(factor) && len(replicas) != view.FullReplicationFactor(factor)
}

// checkNewReplicas is checkReplicas for the lists of new partitions.
func checkNewReplicas(view *cluster.View, factor int16, lists []store.ReplicaList) itemStatus {
	for _, list := range lists {
		if v := checkReplicas(view, factor, list.Brokers); v.code != 0 {
			return v
		}
	}
	return itemStatus{}
}

// replicaChanges are the lists that a request gives to the partitions of one topic. A list without brokers removes the stored one.
type replicaChanges struct {
	lists map[int32]store.ReplicaList // by partition; the last one in the request counts
	items []int                       // their places in the request
}

func (r *replicaChanges) add(item int, list store.ReplicaList) {
	if r.lists == nil {
		r.lists = map[int32]store.ReplicaList{}
	}
	r.lists[list.Partition] = list
	r.items = append(r.items, item)
}

func sortedByPartition(lists []store.ReplicaList) []store.ReplicaList {
	slices.SortFunc(lists, func(x, y store.ReplicaList) int { return int(x.Partition) - int(y.Partition) })
	return lists
}

// storeReplicas writes the changes of one topic in one entry. The handler ends with awaitWrites.
func (b *Broker) storeReplicas(ctx context.Context, c *call, topic *ops.TopicInfo, changes *replicaChanges) itemStatus {
	switch {
	case len(changes.items) == 0:
		return itemStatus{}
	case !topic.Migration.AcceptsWrites():
		return rejectMigrating()
	}
	lists := sortedByPartition(slices.Collect(maps.Values(changes.lists)))
	v := b.putTopic(ctx, c, ops.CreateTopic{TopicID: topic.TopicID, TopicName: topic.TopicName, Replicas: lists})
	c.audit(v.code, ops.ResourceTopic, topic.TopicName, "topic %q, replicas of %d partitions", topic.TopicName, len(lists))
	return v
}
