package server_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// lagMonitor follows __consumer_offsets, which it creates by asking for it. It expects one partition of one topic for each group.
type lagMonitor struct {
	*testbed.Bed
	client  *kgo.Client
	offsets map[string]int64
	groups  map[string]kmsg.GroupMetadataValue
	records int
}

func newLagMonitor(t *testbed.Bed, addr string) *lagMonitor {
	client := t.Kafka(addr, kgo.ConsumeTopics(topicname.Offsets), kgo.AllowAutoTopicCreation())
	return &lagMonitor{Bed: t, client: client, offsets: map[string]int64{}, groups: map[string]kmsg.GroupMetadataValue{}}
}

func (m *lagMonitor) pollFor(d time.Duration) {
	ctx, cancel := context.WithTimeout(m.Context(), d)
	defer cancel()
	for ctx.Err() == nil {
		m.client.PollFetches(ctx).EachRecord(m.take)
	}
}

func (m *lagMonitor) take(r *kgo.Record) {
	m.records++
	var key kmsg.GroupMetadataKey // the key of an offset begins in the same way
	require.NoError(m, key.ReadFrom(r.Key))
	var offset kmsg.OffsetCommitValue
	var group kmsg.GroupMetadataValue
	switch isOffset := key.Version == 1; {
	case isOffset && r.Value == nil:
		delete(m.offsets, key.Group)
	case isOffset:
		require.NoError(m, offset.ReadFrom(r.Value))
		m.offsets[key.Group] = offset.Offset
	case r.Value == nil:
		delete(m.groups, key.Group)
	default:
		require.NoError(m, group.ReadFrom(r.Value))
		m.groups[key.Group] = group
	}
}

func (m *lagMonitor) awaitOffsets(want map[string]int64) {
	m.Helper()
	m.Eventually(fmt.Sprint("the offsets ", want), func() bool {
		m.pollFor(time.Second)
		return maps.Equal(m.offsets, want)
	})
}

func commitInOrders(t *testbed.Bed, admin *kadm.Client, group string, offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, offset, -1)
	require.NoError(t, admin.CommitAllOffsets(t.Context(), group, offsets))
}

func TestTheOffsetsFeedShowsCommitsMembersAndTransactions(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.Kafka.InitialRebalanceDelay = 0
		s := t.StartReadyNode(c)
		produce(t, s, "tea")
		admin := kadm.NewClient(kafkaClient(t, s))
		commitInOrders(t, admin, "simple", 7)
		m := newLagMonitor(t, s.Addresses().Kafka.Advertised)
		m.awaitOffsets(map[string]int64{"simple": 7})

		before := m.records
		began := time.Now()
		for offset := range int64(30) {
			commitInOrders(t, admin, "simple", offset)
			time.Sleep(100 * time.Millisecond)
		}
		seconds := int(time.Since(began).Seconds())
		m.awaitOffsets(map[string]int64{"simple": 29})
		require.LessOrEqual(t, m.records-before, seconds+2)

		member := kafkaClient(t, s, kgo.ConsumerGroup("classic"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(), kgo.ClientID("app"))
		require.NoError(t, member.CommitRecords(t.Context(), member.PollFetches(t.Context()).Records()...))
		m.awaitOffsets(map[string]int64{"simple": 29, "classic": 1})
		shown := m.groups["classic"]
		require.Len(t, shown.Members, 1)
		require.Equal(t, "app", shown.Members[0].ClientID)
		require.Equal(t, &shown.Members[0].MemberID, shown.Leader)
		var assignment kmsg.ConsumerMemberAssignment
		var subscription kmsg.ConsumerMemberMetadata
		require.NoError(t, assignment.ReadFrom(shown.Members[0].Assignment))
		require.NoError(t, subscription.ReadFrom(shown.Members[0].Subscription))
		require.Equal(t, "orders", assignment.Topics[0].Topic)
		require.Equal(t, []string{"orders"}, subscription.Topics)
		member.Close()
		_, err := admin.DeleteGroups(t.Context(), "classic", "simple")
		require.NoError(t, err)
		m.awaitOffsets(nil)
		require.Empty(t, m.groups)

		for _, commits := range []bool{false, true} {
			end := commitInTransaction(t, s, "copier", 5)
			m.pollFor(3 * time.Second)
			require.Empty(t, m.offsets, "the offsets of open and aborted transactions are not shown")
			end(commits)
		}
		m.awaitOffsets(map[string]int64{"copier": 5})
	})
}

// commitInTransaction leaves the transaction open.
func commitInTransaction(t *testbed.Bed, s *server.Server, group string, offset int64) (end func(commits bool)) {
	client := kafkaClient(t, s, kgo.MaxVersions(kversion.V3_7_0()))
	init := kmsg.NewPtrInitProducerIDRequest()
	init.TransactionalID = &group
	init.TransactionTimeoutMillis = 60_000
	p, err := init.RequestWith(t.Context(), client)
	require.NoError(t, err)
	add := kmsg.AddOffsetsToTxnRequest{TransactionalID: group, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Group: group}
	_, err = add.RequestWith(t.Context(), client)
	require.NoError(t, err)
	commit := kmsg.TxnOffsetCommitRequest{
		TransactionalID: group, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Group: group, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{
			{Topic: "orders", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}},
		},
	}
	committed, err := commit.RequestWith(t.Context(), client)
	require.NoError(t, err)
	require.Zero(t, committed.Topics[0].Partitions[0].ErrorCode)
	return func(commits bool) {
		request := kmsg.EndTxnRequest{TransactionalID: group, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch, Commit: commits}
		ended, err := request.RequestWith(t.Context(), client)
		require.NoError(t, err)
		require.Zero(t, ended.ErrorCode)
	}
}

func TestTheOffsetsFeedGoesOnUnderANewLeaderWithoutAKafkaListener(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: starts three nodes and a broker")
	}
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		withoutKafka := c
		withoutKafka.KafkaAddr = ""
		peers := t.ThreePeers()
		var nodes []*server.Server
		for i := range peers {
			nodes = append(nodes, t.StartNode(t.MemberConfig(withoutKafka, peers, i)))
		}
		t.AwaitReady(nodes...)
		leader := slices.IndexFunc(nodes, func(s *server.Server) bool { return s.Node().Leading() })
		addr := t.StartReadyBroker(t.BrokerConfig(c, nodes[(leader+1)%3])).Addresses().Kafka.Advertised
		admin := kadm.NewClient(t.Kafka(addr))
		_, err := admin.CreateTopic(t.Context(), 1, -1, nil, "orders")
		require.NoError(t, err)
		m := newLagMonitor(t, addr)
		for _, group := range []string{"changed", "deleted", "same"} {
			commitInOrders(t, admin, group, 1)
		}
		m.awaitOffsets(map[string]int64{"changed": 1, "deleted": 1, "same": 1})

		commitInOrders(t, admin, "changed", 2)
		_, err = admin.DeleteGroup(t.Context(), "deleted")
		require.NoError(t, err)
		require.NoError(t, nodes[leader].Close())
		m.awaitOffsets(map[string]int64{"changed": 2, "same": 1})
		m.pollFor(3 * time.Second)
		require.Equal(t, 3+3, m.records, "one more offset and two tombstones")
	})
}
