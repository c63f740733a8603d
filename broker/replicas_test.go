package broker

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func (l line) partitionsOf(topic string) []kmsg.MetadataResponseTopicPartition {
	r := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	return l.ask(r).(*kmsg.MetadataResponse).Topics[0].Partitions
}

func (l line) reassign(topic string, partition int32, replicas ...int32) error {
	return l.errorOf(&kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}}},
	}})
}

func (l line) createPlaced(topic string, lists ...[]int32) error {
	t := newTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	for i, list := range slices.Backward(lists) {
		t.ReplicaAssignment = append(t.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: list})
	}
	return l.create(7, false, t)[0]
}

func (l line) addPlaced(topic string, count int32, list ...int32) error {
	return l.errorOf(&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{
		{Topic: topic, Count: count, Assignment: []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: list}}},
	}})
}

func (p *pool) ids() (ids []int32) {
	for _, b := range p.brokers {
		id, _ := b.brokers.Self()
		ids = append(ids, id)
	}
	return ids
}

func TestNamedReplicasAreShownUntilOneOfThemLeaves(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 3, ownAddress)
		ids := p.ids()
		l := dialLine(t, p.direct[0])
		want := [][]int32{{ids[2], ids[0]}, {ids[0], ids[1]}, {ids[1], ids[0]}}
		require.NoError(t, l.createPlaced("u", want[0], want[0]))
		require.NoError(t, l.addPlaced("u", 3, want[2]...))
		before := l.partitionsOf("u")
		require.NoError(t, l.reassign("u", 1, want[1]...))
		for i, shown := range l.partitionsOf("u") {
			require.Equal(t, want[i], shown.Replicas)
			require.Equal(t, want[i], shown.ISR)
			require.Equal(t, before[i].Leader, shown.Leader)
		}
		other := dialLine(t, p.direct[1])
		until(t, "every broker shows them", func() bool {
			shown := other.partitionsOf("u")
			return len(shown) == 3 && slices.Equal(shown[1].Replicas, want[1])
		})

		for _, bad := range [][]int32{{ids[0]}, {ids[0], ids[0]}, {ids[0], 77}} {
			require.Equal(t, kerr.InvalidReplicaAssignment, l.reassign("u", 0, bad...))
			require.Equal(t, kerr.InvalidReplicaAssignment, l.addPlaced("u", 4, bad...))
			require.Equal(t, kerr.InvalidReplicaAssignment, l.createPlaced("v", want[0], bad))
		}
		fewer := []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: "u", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: ids[:1]}}},
		}
		require.Equal(t, kerr.InvalidReplicationFactor, l.errorOf(&kmsg.AlterPartitionAssignmentsRequest{Version: 1, Topics: fewer}),
			"the client has forbidden a change of the factor")
		require.Len(t, l.partitionsOf("u"), 3)
		require.NoError(t, l.createPlaced("v", []int32{1, 2}), "a script for another cluster")

		require.NoError(t, p.brokers[2].Close())
		until(t, "the broker has left", func() bool { return len(l.brokers()) == 2 })
		shown := l.partitionsOf("u")
		require.ElementsMatch(t, ids[:2], shown[0].Replicas)
		require.Equal(t, shown[0].Leader, shown[0].Replicas[0])
		require.Equal(t, want[1], shown[1].Replicas)
	})
}

// topicctl asks for an election after it has placed partitions, and waits until each leader is the first replica.
func TestAfterAnElectionTheLeaderIsTheFirstReplica(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		l := dialLine(t, startPool(t, 2, ownAddress).direct[0])
		before := l.partitionsOf("t0")
		for p := range int32(2) {
			require.NoError(t, l.reassign("t0", p, before[p].Replicas[1], before[p].Replicas[0]))
		}
		require.NoError(t, l.reassign("t0", 2, before[2].Replicas...))
		elect := func(kind int8, partition int32) error {
			topics := []kmsg.ElectLeadersRequestTopic{{Topic: "t0", Partitions: []int32{partition}}}
			return l.errorOf(&kmsg.ElectLeadersRequest{Version: 2, ElectionType: kind, Topics: topics})
		}
		require.Equal(t, kerr.ElectionNotNeeded, elect(uncleanElection, 0))
		require.Equal(t, kerr.ElectionNotNeeded, elect(preferredElection, 2))
		require.NoError(t, elect(preferredElection, 0))
		all := l.ask(&kmsg.ElectLeadersRequest{Version: 2}).(*kmsg.ElectLeadersResponse)
		require.Equal(t, []kmsg.ElectLeadersResponseTopicPartition{{Partition: 1}}, all.Topics[0].Partitions)
		require.Equal(t, before, l.partitionsOf("t0"))
	})
}

// Java's consumer would never fetch from a preferred replica that Metadata does not list.
func TestThePreferredReplicaIsTheLeaderOrANamedReplica(t *testing.T) {
	var brokers []cluster.Broker
	for id := range int32(6) {
		listeners := map[string]cluster.Endpoint{"": {Host: "h", Port: id}}
		brokers = append(brokers, cluster.Broker{ID: id, Rack: string('a' + id/2), Listeners: listeners})
	}
	view := cluster.NewView(brokers, "", "", "")
	topic := &ops.TopicInfo{Partitions: 12}
	for p := range int32(12) {
		topic.Replicas = append(topic.Replicas, store.ReplicaList{Partition: p, Brokers: []int32{0, 1, 2}})
	}
	for p := range int32(12) {
		leader := view.Leader(topic, p)
		for _, zone := range []string{"a", "b", "c"} {
			replica := view.ReplicaIn(zone, topic, p)
			if zone == "c" && leader.Rack != zone {
				require.Nil(t, replica)
				continue
			}
			require.Equal(t, zone, replica.Rack)
			require.Contains(t, []int32{0, 1, 2, leader.ID}, replica.ID)
		}
	}
}

// kminion and Kafbat UI add up what all brokers report.
func TestLogDirsListTheReplicasAndAddUpToTheStoredSize(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		p := startPool(t, 4, ownAddress)
		ids := p.ids()
		l := dialLine(t, p.direct[0])
		l.fillEach(6, 10)
		require.NoError(t, l.create(7, false, newTopic{Topic: "u", NumPartitions: 1, ReplicationFactor: 1})[0])
		leader := l.partitionsOf("u")[0].Leader
		require.NoError(t, l.reassign("u", 0, ids[(slices.Index(ids, leader)+1)%len(ids)]))
		l.produce("u", batchtest.Of(10, nil))

		for _, topic := range []string{"t0", "u"} {
			stored, err := p.plane.DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: topic})
			require.NoError(t, err)
			sizes := map[int32]int64{}
			holders := map[int32][]int32{}
			for i, addr := range p.direct {
				response := dialLine(t, addr).ask(&kmsg.DescribeLogDirsRequest{Version: 4}).(*kmsg.DescribeLogDirsResponse)
				for _, listed := range response.Dirs[0].Topics {
					for j := 0; j < len(listed.Partitions) && listed.Topic == topic; j++ {
						partition := listed.Partitions[j]
						sizes[partition.Partition] += partition.Size
						holders[partition.Partition] = append(holders[partition.Partition], ids[i])
					}
				}
			}
			for _, shown := range l.partitionsOf(topic) {
				require.ElementsMatch(t, shown.Replicas, holders[shown.Partition])
				require.Positive(t, sizes[shown.Partition])
				require.Equal(t, stored.Logs[shown.Partition].ByteSize, sizes[shown.Partition])
			}
		}
	})
}

// kafka-reassign-partitions and topicctl set throttles, and fail if they cannot delete them afterwards.
func TestThrottlesAreTheOnlyBrokerConfigsThatCanBeAltered(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		l := dialLine(t, startCounted(t).addr)
		alter := func(changes ...configOp) int16 {
			r := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
				{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1", Configs: changes},
			}}
			return l.ask(r).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
		}
		require.Zero(t, alter(setting(throttleKeys[0], "1000"), unsetting(throttleKeys[1]), unsetting(throttleKeys[2])))
		require.Equal(t, kerr.InvalidRequest.Code, alter(setting(throttleKeys[0], "fast")))
		require.Equal(t, kerr.InvalidRequest.Code, alter(unsetting(throttleKeys[0]), setting("num.partitions", "2")))
	})
}

// kminion shows this guess as the cluster's version.
func TestClientsGuessARecentVersion(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		versions := dialLine(t, startCounted(t).addr).ask(&kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse)
		require.Regexp(t, `^(between|at least) v[3-9]\.`, kversion.FromApiVersionsResponse(versions).VersionGuess())
	})
}

func TestAReplicaMayBeOnANodeThatIsRestarting(t *testing.T) {
	var brokers []cluster.Broker
	for id := range int32(2) {
		brokers = append(brokers, cluster.Broker{ID: id, Listeners: map[string]cluster.Endpoint{"": {Host: "h", Port: id}}})
	}
	view := cluster.NewView(brokers, "", "", "").WithNodes([]int32{0, 1, 2})
	require.Zero(t, checkReplicas(view, 2, []int32{2, 0}).code)
	require.Zero(t, checkReplicas(view, 0, []int32{2, 0, 1}).code, "a topic that asked for no factor has three replicas again soon")
	require.Equal(t, kerr.InvalidReplicaAssignment.Code, checkReplicas(view, 2, []int32{3, 0}).code)
	require.Equal(t, kerr.InvalidReplicaAssignment.Code, checkReplicas(view, 2, []int32{2, 0, 1}).code)
}
