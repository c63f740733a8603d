package broker

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/cluster"
)

// quorumTopic is Kafka's name for the log of its controllers.
const quorumTopic = "__cluster_metadata"

// describeQuorum shows the control plane's raft group as Kafka's metadata quorum.
func (b *Broker) describeQuorum(ctx context.Context, c *call, r *kmsg.DescribeQuorumRequest) *kmsg.DescribeQuorumResponse {
	response := kmsg.NewPtrDescribeQuorumResponse()
	if !c.mayCluster() {
		response.ErrorCode = clusterDenied
		response.ErrorMessage = c.denialMessage()
		return response
	}
	if len(r.Topics) != 1 || r.Topics[0].Topic != quorumTopic ||
		len(r.Topics[0].Partitions) != 1 || r.Topics[0].Partitions[0].Partition != 0 {
		for _, asked := range r.Topics {
			topic := kmsg.DescribeQuorumResponseTopic{Topic: asked.Topic}
			for _, p := range asked.Partitions {
				topic.Partitions = append(topic.Partitions,
					kmsg.DescribeQuorumResponseTopicPartition{Partition: p.Partition, ErrorCode: kerr.UnknownTopicOrPartition.Code})
			}
			response.Topics = append(response.Topics, topic)
		}
		return response
	}
	status, v := b.quorumStatus(ctx)
	response.ErrorCode = v.code
	response.ErrorMessage = v.message
	if status != nil {
		b.addQuorum(response, status, time.Now().UnixMilli())
	}
	return response
}

func (b *Broker) quorumStatus(ctx context.Context) (*api.ClusterStatusResponse, itemStatus) {
	status, err := b.plane.ClusterStatus(ctx, &api.ClusterStatusRequest{})
	switch {
	case err != nil:
		return nil, planeErrorStatus(err)
	case !status.Complete:
		return nil, errorStatus(kerr.NotLeaderForPartition, "the control plane has no leader")
	}
	return status, itemStatus{}
}

// addQuorum numbers a node by its broker's id. Those that are no brokers are numbered from 1, in the order of their names.
func (b *Broker) addQuorum(response *kmsg.DescribeQuorumResponse, status *api.ClusterStatusResponse, nowMs int64) {
	p := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: -1, LeaderEpoch: int32(status.Term)}
	slices.SortFunc(status.Members, func(x, y api.MemberStatus) int { return cmp.Compare(x.NodeID, y.NodeID) })
	if at := slices.IndexFunc(status.Members, func(m api.MemberStatus) bool { return m.Leader }); at >= 0 {
		p.HighWatermark = status.Members[at].CommitIndex + 1
	}
	for i := range status.Members {
		m := &status.Members[i]
		replica := quorumReplica(m, p.HighWatermark, nowMs)
		replica.ReplicaID = cmp.Or(b.brokers.IDOfNode(m.NodeID), int32(i+1))
		if m.Leader {
			p.LeaderID = replica.ReplicaID
		}
		if m.Role != "voter" {
			p.Observers = append(p.Observers, replica)
			continue
		}
		p.CurrentVoters = append(p.CurrentVoters, replica)
		if addr := cluster.EndpointOf(m.RaftAddr); addr.Host != "" {
			response.Nodes = append(response.Nodes, kmsg.DescribeQuorumResponseNode{NodeID: replica.ReplicaID,
				Listeners: []kmsg.DescribeQuorumResponseNodeListener{{Name: "RAFT", Host: addr.Host, Port: uint16(addr.Port)}}})
		}
	}
	response.Topics = []kmsg.DescribeQuorumResponseTopic{{Topic: quorumTopic, Partitions: []kmsg.DescribeQuorumResponseTopicPartition{p}}}
}

// quorumReplica has -1 for what is not known.
func quorumReplica(m *api.MemberStatus, highWatermark, nowMs int64) kmsg.DescribeQuorumResponseTopicPartitionReplicaState {
	replica := kmsg.DescribeQuorumResponseTopicPartitionReplicaState{LogEndOffset: -1, LastFetchTimestamp: -1, LastCaughtUpTimestamp: -1}
	if m.LastIndex >= 0 && m.LastContactMs >= 0 {
		replica.LogEndOffset = m.LastIndex + 1
		replica.LastFetchTimestamp = nowMs - m.LastContactMs
	}
	if replica.LogEndOffset >= highWatermark {
		replica.LastCaughtUpTimestamp = replica.LastFetchTimestamp
	}
	return replica
}
