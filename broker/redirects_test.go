package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/redirect"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// join starts a broker without a disk, and waits until b redirects its clients. It returns the partition of t0 that the
// new one leads, and its id.
func (b *countedBroker) join(t *testing.T, advertised string, adjust ...func(*Config)) (partition, leader int32) {
	config := DefaultConfig()
	config.NodeID, config.Transient, config.AdvertisedAddr = "joiner", true, advertised
	for _, change := range adjust {
		change(&config)
	}
	serveBeside(t, b.embedded, b.bucket, config)
	require.Eventually(t, func() bool {
		return len(b.brokers.List(t.Context())) == 2 && time.Since(b.brokers.Membership().Since) > redirect.SettleTime
	}, patience, 10*time.Millisecond)
	self, _ := b.brokers.Self()
	for _, p := range dialLine(t, b.addr).ask(&kmsg.MetadataRequest{Version: 9}).(*kmsg.MetadataResponse).Topics[0].Partitions {
		if p.Leader != self {
			return p.Partition, p.Leader
		}
	}
	require.Fail(t, "the new broker leads neither partition")
	return -1, -1
}

// dialWith connects as a client that names its software.
func dialWith(t *testing.T, addr, software string) line {
	l := dialLine(t, addr)
	require.NoError(t, l.errorOf(&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software, ClientSoftwareVersion: "1"}))
	return l
}

// sequenced writes one record to a partition of t0. A producer ID of -1 is not idempotent.
func sequenced(partition int32, producerID int64, sequence int32) *kmsg.ProduceRequest {
	r := producing("t0", -1, batchtest.Of(1, func(b *kmsg.RecordBatch) {
		if producerID >= 0 {
			b.ProducerID, b.ProducerEpoch, b.FirstSequence = producerID, 0, sequence
		}
	}))
	r.Version, r.Topics[0].Partitions[0].Partition = 11, partition
	return r
}

// fetchBoth returns both partitions of t0.
func (l line) fetchBoth() []kmsg.FetchResponseTopicPartition {
	r := kmsg.NewPtrFetchRequest()
	r.Version, r.Topics = 12, []kmsg.FetchRequestTopic{{Topic: "t0"}}
	for partition := range int32(2) {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.PartitionMaxBytes = partition, 1<<20
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, p)
	}
	return l.ask(r).(*kmsg.FetchResponse).Topics[0].Partitions
}

func TestClientsMoveToABrokerThatJoins(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 2)
		idempotent, plain := dialWith(t, b.addr, "apache-kafka-java"), dialWith(t, b.addr, "kgo")
		consumer := dialWith(t, b.addr, "confluent-kafka-go")
		for partition := range int32(2) {
			require.NoError(t, idempotent.errorOf(sequenced(partition, 7, 0)))
			require.NoError(t, plain.errorOf(sequenced(partition, -1, 0)))
		}
		consumer.fetchBoth()
		moved, leader := b.join(t, "")
		stays := 1 - moved

		require.NoError(t, plain.errorOf(sequenced(moved, -1, 0)), "it may not retry")
		require.NoError(t, idempotent.errorOf(sequenced(stays, 7, 1)))
		for sequence := int32(1); sequence <= 5; sequence++ { // all were in flight
			response := idempotent.ask(sequenced(moved, 7, sequence)).(*kmsg.ProduceResponse)
			require.Equal(t, kerr.NotLeaderForPartition, firstError(response))
			require.Equal(t, leader, produced(response)[0].CurrentLeader.LeaderID)
			require.Len(t, response.Brokers, 2)
		}
		require.EqualValues(t, 3, idempotent.highWatermark(moved), "none of them is stored")
		for sequence := int32(1); sequence <= 7; sequence++ {
			require.NoError(t, idempotent.errorOf(sequenced(moved, 7, sequence)), "a producer that comes back is served")
		}
		require.NoError(t, dialWith(t, b.addr, "kgo").errorOf(sequenced(moved, 7, 8)), "and so is a new connection")

		fetched := consumer.fetchBoth()
		require.Equal(t, kerr.NotLeaderForPartition.Code, fetched[moved].ErrorCode)
		require.Equal(t, leader, fetched[moved].CurrentLeader.LeaderID)
		require.NotEmpty(t, fetched[stays].RecordBatches)
		require.NotEmpty(t, consumer.fetchBoth()[moved].RecordBatches, "a consumer that comes back is served")
	})
}

// kafkajs loses and duplicates records when it retries a send of which only a part was rejected.
func TestUnknownClientsAreNotRedirected(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 2)
		clients := []line{dialLine(t, b.addr), dialWith(t, b.addr, "sarama")}
		for i, l := range clients {
			l.fetchBoth()
			require.NoError(t, l.errorOf(sequenced(0, int64(i), 0)))
		}
		moved, _ := b.join(t, "")
		for i, l := range clients {
			require.NoError(t, l.errorOf(inVersion(saramaKeepsOrder-1, sequenced(moved, int64(10+i), 0))))
			require.Zero(t, l.fetchBoth()[moved].ErrorCode)
		}
	})
}

func inVersion(version int16, r *kmsg.ProduceRequest) *kmsg.ProduceRequest {
	r.Version = version
	return r
}

// A producer of sarama would never move by itself.
func TestRecentSaramaIsRedirected(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 2)
		l := dialWith(t, b.addr, "sarama")
		require.NoError(t, l.errorOf(sequenced(0, 6, 0)))
		moved, _ := b.join(t, "")
		require.Equal(t, kerr.NotLeaderForPartition, l.errorOf(inVersion(saramaKeepsOrder, sequenced(moved, 7, 0))))
	})
}

func TestBatchBehindARedirectedOneIsRejectedAfterAnotherChange(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 2)
		l := dialWith(t, b.addr, "apache-kafka-java")
		require.NoError(t, l.errorOf(sequenced(0, 6, 0)))
		moved, joiner := b.join(t, "")
		require.Equal(t, kerr.NotLeaderForPartition, l.errorOf(sequenced(moved, 7, 0)))
		before := b.brokers.Membership().Version
		_, err := b.embedded.FenceBroker(t.Context(), &ops.FenceBrokerRequest{BrokerID: joiner})
		require.NoError(t, err)
		until(t, "the change has settled", func() bool {
			now := b.brokers.Membership()
			return now.Version > before && time.Since(now.Since) > redirect.SettleTime
		})
		require.Equal(t, kerr.NotLeaderForPartition, l.errorOf(sequenced(moved, 7, 1)))
	})
}

func TestNobodyMovesBehindOneAddress(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 2)
		l := dialWith(t, b.addr, "kgo")
		l.fetchBoth()
		require.NoError(t, l.errorOf(sequenced(0, 6, 0)))
		moved, _ := b.join(t, b.addr)
		require.NoError(t, l.errorOf(sequenced(moved, 7, 0)))
		require.Zero(t, l.fetchBoth()[moved].ErrorCode)
	})
}

func TestTheReplicationFactorOutlastsAScaleOut(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 2)
		l := dialLine(t, b.addr)
		require.Equal(t, []error{nil}, l.create(7, false, newTopic{Topic: "u", NumPartitions: 1, ReplicationFactor: 1}))
		_, joiner := b.join(t, "")
		topics := l.ask(&kmsg.MetadataRequest{Version: 9}).(*kmsg.MetadataResponse).Topics
		both := topics[0].Partitions[0].Replicas
		require.Len(t, both, 2, "t0 asked for none")
		require.Len(t, topics[1].Partitions[0].Replicas, 1)
		reassign := func(replicas ...int32) error {
			return l.errorOf(&kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
				{Topic: "u", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}}}})
		}
		require.NoError(t, reassign(joiner))
		require.Equal(t, kerr.InvalidReplicaAssignment, reassign(both...))
		require.Equal(t, kerr.InvalidReplicaAssignment, reassign(77))
	})
}
