package broker

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/store"
)

// Partitions have no replicas to elect or to move: leaders follow from the live brokers.

// knownPartition is 0 if the partition exists. It asks for no permission on the topic, as these requests are
// about the cluster.
func (b *Broker) knownPartition(ctx context.Context, c *call, topic string, partition int32) int16 {
	switch info, err := c.lookup.Find(ctx, b.topics, topic, store.TopicID{}, partition); {
	case err != nil:
		return planeErrorCode(err)
	case info == nil || partition < 0 || int64(partition) >= info.Partitions:
		return kerr.UnknownTopicOrPartition.Code
	}
	return 0
}

// electLeaders finds every partition led by its preferred replica. A request for all partitions lists only those
// that needed an election.
func (b *Broker) electLeaders(ctx context.Context, c *call, r *kmsg.ElectLeadersRequest) *kmsg.ElectLeadersResponse {
	const preferred, unclean = 0, 1
	response := kmsg.NewPtrElectLeadersResponse()
	if !c.mayCluster() {
		response.ErrorCode = clusterDenied
	} else if r.ElectionType != preferred && r.ElectionType != unclean {
		response.ErrorCode = kerr.InvalidRequest.Code
	}
	for _, asked := range r.Topics {
		topic := kmsg.ElectLeadersResponseTopic{Topic: asked.Topic}
		for _, p := range asked.Partitions {
			code := response.ErrorCode
			if code == 0 {
				code = cmp.Or(b.knownPartition(ctx, c, asked.Topic, p), kerr.ElectionNotNeeded.Code)
			}
			topic.Partitions = append(topic.Partitions, kmsg.ElectLeadersResponseTopicPartition{Partition: p, ErrorCode: code})
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}

// listPartitionReassignments says that none is in progress.
func (b *Broker) listPartitionReassignments(
	_ context.Context, c *call, _ *kmsg.ListPartitionReassignmentsRequest,
) *kmsg.ListPartitionReassignmentsResponse {
	if !c.mayCluster() {
		return &kmsg.ListPartitionReassignmentsResponse{ErrorCode: clusterDenied, ErrorMessage: c.denialMessage()}
	}
	return &kmsg.ListPartitionReassignmentsResponse{}
}

// alterPartitionReassignments accepts one that keeps the replication factor, and changes nothing. So there is none to cancel.
func (b *Broker) alterPartitionReassignments(
	ctx context.Context, c *call, r *kmsg.AlterPartitionAssignmentsRequest,
) *kmsg.AlterPartitionAssignmentsResponse {
	response := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	response.AllowReplicationFactorChange = r.AllowReplicationFactorChange
	if !c.mayCluster() {
		response.ErrorCode = clusterDenied
		response.ErrorMessage = c.denialMessage()
	}
	view := b.viewOf(ctx, c)
	for _, asked := range r.Topics {
		topic := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: asked.Topic}
		for _, from := range asked.Partitions {
			p := kmsg.AlterPartitionAssignmentsResponseTopicPartition{Partition: from.Partition, ErrorCode: response.ErrorCode}
			if p.ErrorCode == 0 {
				p.ErrorCode = b.knownPartition(ctx, c, asked.Topic, from.Partition)
			}
			if p.ErrorCode == 0 && from.Replicas == nil {
				p.ErrorCode = kerr.NoReassignmentInProgress.Code
			} else if p.ErrorCode == 0 {
				v := b.checkReassignment(ctx, c, view, asked.Topic, from.Replicas)
				p.ErrorCode = v.code
				p.ErrorMessage = v.message
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}

func (b *Broker) checkReassignment(ctx context.Context, c *call, view *cluster.View, topic string, replicas []int32) itemStatus {
	info, err := c.lookup.Find(ctx, b.topics, topic, store.TopicID{}, 0)
	switch {
	case err != nil:
		return planeErrorStatus(err)
	case info == nil:
		return itemStatus{code: kerr.UnknownTopicOrPartition.Code}
	}
	if n := view.ReplicationFactor(info.ReplicationFactor); len(replicas) != n {
		return errorStatus(kerr.InvalidReplicaAssignment, fmt.Sprintf("name %d replicas: the object store provides durability, so the "+
			"replication factor does not change", n))
	}
	for i, id := range replicas {
		if view.ByID(id) == nil || slices.Contains(replicas[:i], id) {
			return errorStatus(kerr.InvalidReplicaAssignment, fmt.Sprintf("broker %d is not in service, or is named twice", id))
		}
	}
	return itemStatus{}
}
