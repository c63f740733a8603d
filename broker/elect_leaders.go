package broker

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// The types of an election.
const preferredElection, uncleanElection = 0, 1

// electLeaders moves no leader. But after a preferred election, tools wait until the leader is the first replica. So it discards
// the replica list of a partition that begins with another broker. A request for all partitions lists only those.
func (b *Broker) electLeaders(ctx context.Context, c *call, r *kmsg.ElectLeadersRequest) *kmsg.ElectLeadersResponse {
	defer b.awaitWrites(ctx, c)
	response := kmsg.NewPtrElectLeadersResponse()
	if !c.mayCluster() {
		response.ErrorCode = clusterDenied
	} else if r.ElectionType != preferredElection && r.ElectionType != uncleanElection {
		response.ErrorCode = kerr.InvalidRequest.Code
	}
	view := b.viewOf(ctx, c)
	if r.Topics == nil && response.ErrorCode == 0 && r.ElectionType == preferredElection {
		r.Topics, response.ErrorCode = b.allNeedingElection(ctx, c, view)
	}
	for _, asked := range r.Topics {
		var info *ops.TopicInfo
		v := itemStatus{code: response.ErrorCode}
		if v.code == 0 {
			info, v = b.topicOfReplicas(ctx, c, asked.Topic)
		}
		var changes replicaChanges
		topic := kmsg.ElectLeadersResponseTopic{Topic: asked.Topic}
		for i, partition := range asked.Partitions {
			code := cmp.Or(v.code, checkPartition(info, partition))
			if code == 0 && (r.ElectionType != preferredElection || !needsElection(view, info, partition)) {
				code = kerr.ElectionNotNeeded.Code
			}
			if code == 0 {
				changes.add(i, store.ReplicaList{Partition: partition})
			}
			topic.Partitions = append(topic.Partitions, kmsg.ElectLeadersResponseTopicPartition{Partition: partition, ErrorCode: code})
		}
		v = b.storeReplicas(ctx, c, info, &changes)
		for _, i := range changes.items {
			topic.Partitions[i].ErrorCode = v.code
			topic.Partitions[i].ErrorMessage = v.message
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}

// needsElection reports whether a client sees a partition with another broker than its leader as the first replica.
func needsElection(view *cluster.View, topic *ops.TopicInfo, partition int32) bool {
	assigned := view.AssignedReplicas(topic, partition)
	return assigned != nil && assigned[0] != view.Leader(topic, partition).ID
}

// allNeedingElection returns the partitions of all topics that need an election, or an error code.
func (b *Broker) allNeedingElection(ctx context.Context, c *call, view *cluster.View) ([]kmsg.ElectLeadersRequestTopic, int16) {
	all, err := b.listTopics(ctx, c)
	if err != nil {
		return nil, planeErrorCode(err)
	}
	var topics []kmsg.ElectLeadersRequestTopic
	for i := range all {
		topic := kmsg.ElectLeadersRequestTopic{Topic: all[i].TopicName}
		for _, list := range all[i].Replicas {
			if needsElection(view, all[i], list.Partition) {
				topic.Partitions = append(topic.Partitions, list.Partition)
			}
		}
		if len(topic.Partitions) > 0 {
			c.reserve(ctx, len(topic.Partitions), 0)
			topics = append(topics, topic)
		}
	}
	return topics, 0
}
