package broker

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// migrating has a copy of t0 on a broker without disks. Its source is another cluster, and the test is the controller.
type migrating struct {
	t           *testing.T
	source      *countedBroker
	nodes       *planeNodes
	broker      *remoteBroker
	here, there line
}

var copyID = store.TopicID{0xc0}

func startMigrating(t *testing.T, options ...func(*raftnode.Config)) *migrating {
	return startWithoutCopy(t, options...).createCopy()
}

func startWithoutCopy(t *testing.T, options ...func(*raftnode.Config)) *migrating {
	m := &migrating{t: t, nodes: startNodes(t, 1, options...)}
	m.source = startCounted(t, func(node *raftnode.Config, c *Config) {
		node.Settings.InlineBytes, c.ClusterID = ops.DefaultInlineBytes, "source"
	})
	m.source.addTopics(t, 1, 1)
	m.there = dialLine(t, m.source.addr)
	return m
}

func (m *migrating) createCopy() *migrating {
	t := m.t
	cluster := m.there.ask(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).ClusterID
	_, err := m.nodes.leader().CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
		{TopicID: copyID, TopicName: "t0", NumPartitions: 1, SourceClusterID: *cluster, SourceTopicID: store.TopicID{1}},
	}})
	require.NoError(t, err)
	return m
}

// startBroker begins the copying.
func (m *migrating) startBroker() *migrating {
	file := filepath.Join(m.t.TempDir(), "client.properties")
	require.NoError(m.t, os.WriteFile(file, []byte("bootstrap.servers="+m.source.addr), 0o600))
	registry := prometheus.NewRegistry()
	m.broker = m.nodes.startBroker(m.t, "b", func(_ *api.ClientConfig, c *Config) { c.MigrationSourceFile, c.Registerer = file, registry })
	m.broker.registry = registry
	m.here = dialLine(m.t, m.broker.addr)
	m.here.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
	return m
}

func (m *migrating) describe() *ops.DescribeTopicResponse {
	topic, err := m.nodes.leader().DescribeTopic(m.t.Context(), &ops.DescribeTopicRequest{TopicID: copyID})
	require.NoError(m.t, err)
	return topic
}

func (m *migrating) awaitEnd(offset int64) {
	until(m.t, "the copy has caught up", func() bool { return m.describe().Logs[0].HighWatermark == offset })
}

func (m *migrating) update(action, cause string) {
	r := &ops.UpdateMigrationRequest{TopicID: copyID, Action: action, Cause: cause}
	var done api.Info
	updated, err := m.nodes.leader().UpdateMigration(m.t.Context(), r, api.Observe(&done))
	require.NoError(m.t, err)
	require.Equal(m.t, ops.None, updated.Error)
	m.broker.topics.Await(m.t.Context(), done)
}

func (m *migrating) seal(offset int64) ops.Code {
	_, err := m.nodes.leader().BeginSwitch(m.t.Context(), &ops.BeginSwitchRequest{TopicID: copyID})
	require.NoError(m.t, err)
	r := &ops.CommitSealRequest{Requests: []ops.CommitSeal{{TopicID: copyID, LeaderEpoch: 1, DisklessStartOffset: offset}}}
	var done api.Info
	sealed, err := m.nodes.leader().CommitSeal(m.t.Context(), r, api.Observe(&done))
	require.NoError(m.t, err)
	m.broker.topics.Await(m.t.Context(), done)
	return sealed.Responses[0].Error
}

func (l line) writeSequence(sequence int32) (offset int64) {
	response := l.ask(producing("t0", -1, batchtest.Of(5, func(b *kmsg.RecordBatch) {
		b.ProducerID, b.ProducerEpoch, b.FirstSequence = ops.MinProducerID, 0, sequence
	})))
	require.NoError(l.t, firstError(response))
	return produced(response)[0].BaseOffset
}

func (l line) fetchCommitted(offset int64) kmsg.FetchResponseTopicPartition {
	r := fetchFrom("t0", 0, offset, time.Millisecond)
	r.IsolationLevel = 1
	return l.ask(r).(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

func (m *migrating) requireSameFetch(offset int64) {
	want := m.there.fetchCommitted(offset)
	require.NotEmpty(m.t, want.RecordBatches)
	until(m.t, "the broker sees the end", func() bool { return m.here.fetchCommitted(offset).HighWatermark == want.HighWatermark })
	require.Equal(m.t, want, m.here.fetchCommitted(offset))
}

func TestCopyHasTheTransactionsOfItsSource(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		p := m.there.initTransactor("app", secondProtocol)
		for _, commit := range []bool{false, true} {
			p.write(0)
			p.finish(commit)
		}
		p.write(0)
		m.awaitEnd(5)
		m.requireSameFetch(0)
		require.Equal(t, ops.InvalidRequest, m.seal(5), "a transaction is open")

		m.update(ops.MigrationAbandonSource, "")
		require.Equal(t, ops.None, m.seal(6))
		until(t, "the forced abort is listed", func() bool { return len(m.here.fetchCommitted(0).AbortedTransactions) == 2 })
	})
}

func TestCopyFollowsTheLogStart(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t)
		deleteBelow := func(offset int64) {
			r := &ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: store.TopicID{1}, Offset: offset}}}
			_, err := m.source.embedded.DeleteRecords(t.Context(), r)
			require.NoError(t, err)
		}
		m.there.writeSequence(0)
		m.there.writeSequence(5)
		deleteBelow(7) // inside a batch
		m.startBroker().awaitEnd(10)
		var copied kmsg.RecordBatch
		until(t, "the broker serves the copy", func() bool { return copied.ReadFrom(m.here.fetchCommitted(7).RecordBatches) == nil })
		require.EqualValues(t, 9, copied.FirstOffset+int64(copied.LastOffsetDelta))
		require.EqualValues(t, 3, copied.NumRecords, "deleted records are not copied")
		deleteBelow(9)
		until(t, "the log start follows", func() bool { return m.describe().Logs[0].LogStartOffset == 9 })
	})
}

func TestCopyStopsBeyondTheEndOfItsSource(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t)
		m.there.writeSequence(0)
		r := &ops.CommitCopyRequest{ObjectKey: "k", FileSize: 70, Partitions: []ops.CopiedPartition{
			{TopicID: copyID, Rows: []ops.CopiedRow{{ByteSize: 70, LastOffset: 7}}},
		}}
		_, err := m.nodes.leader().CommitCopy(t.Context(), r)
		require.NoError(t, err)
		m.startBroker()
		until(t, "the copy stops", func() bool { return m.describe().Migration.StopCause == ops.StopTruncated })
	})
}

func TestForwardedBatchIsADuplicateAfterTheSeal(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		require.EqualValues(t, 0, m.here.writeSequence(0))
		require.EqualValues(t, 5, m.here.writeSequence(5))
		m.awaitEnd(10)
		require.Equal(t, ops.None, m.seal(10))
		require.EqualValues(t, 5, m.here.writeSequence(5))
		require.EqualValues(t, 10, m.here.writeSequence(10))
		require.EqualValues(t, 10, m.there.highWatermark(0))
		require.EqualValues(t, 15, m.here.highWatermark(0))
	})
}

func TestConsumersReadTheirForwardedWrites(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		m.update(ops.MigrationStop, ops.StopGap) // so that it stays behind
		m.here.writeSequence(0)
		require.EqualValues(t, 5, m.here.highWatermark(0))
		epochs := m.here.ask(&kmsg.OffsetForLeaderEpochRequest{Version: 4, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
			{Topic: "t0", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{}}},
		}})
		require.EqualValues(t, 5, epochs.(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0].EndOffset)

		beyond := fetchFrom("t0", 0, 5, time.Millisecond)
		beyond.Topics[0].Partitions[0].LastFetchedEpoch = 0
		waiting := m.here.ask(beyond).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		require.Zero(t, waiting.ErrorCode)
		require.EqualValues(t, -1, waiting.DivergingEpoch.EndOffset)

		m.update(ops.MigrationStop, ops.StopSourceChanged)
		require.Equal(t, kerr.NotEnoughReplicas, m.here.errorOf(producing("t0", -1, batchtest.Of(1, nil))))
	})
}

func TestUnsealedCopyRejectsChanges(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		p := m.here.initTransactor("app", secondProtocol)
		require.Equal(t, kerr.CoordinatorLoadInProgress, p.errorOf(p.addRequest(0)))
		require.Equal(t, kerr.NotEnoughReplicas, p.errorOf(p.batchRequest(0, transactionalBit)))
		for _, r := range []kmsg.Request{
			&kmsg.DeleteTopicsRequest{Version: 1, TopicNames: []string{"t0"}},
			&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t0", Count: 2}}},
			&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: 2, ResourceName: "t0"}}},
			&kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{
				{Topic: "t0", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{}}},
			}},
		} {
			require.Equal(t, kerr.PolicyViolation, m.here.errorOf(r), kmsg.NameForKey(r.Key()))
		}
	})
}

func (l line) commitWithoutMember(offset int64) error {
	return l.errorOf(&kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "t0", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}},
	}})
}

func (l line) consumerHeartbeatAt(epoch int32) error {
	return l.errorOf(&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g", MemberID: "m", MemberEpoch: epoch,
		RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{"t0"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}})
}

func (l line) joinAsNewMember() error {
	return l.errorOf(&kmsg.JoinGroupRequest{Version: 5, Group: "g", SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 30_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}})
}

func TestGroupMovesOnceItHasLeftTheSource(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		commit, heartbeat := line.commitWithoutMember, line.consumerHeartbeatAt
		require.NoError(t, commit(m.there, 1))
		m.here.requireGroupOffset(true, 1)

		require.NoError(t, heartbeat(m.there, 0))
		require.Equal(t, kerr.CoordinatorLoadInProgress, heartbeat(m.here, 0))
		require.Equal(t, kerr.CoordinatorLoadInProgress, commit(m.here, 9))
		require.NoError(t, heartbeat(m.there, -1))
		require.NoError(t, commit(m.there, 2))
		m.here.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		require.NoError(t, heartbeat(m.here, 0))
		m.awaitMembers(1)

		require.NoError(t, commit(m.there, 3))
		groups, err := m.copyOffsets()
		require.NoError(t, err)
		require.True(t, groups[0].Moved)
		m.here.requireGroupOffset(true, 2)

		require.Equal(t, ops.None, m.seal(0))
		m.here.requireGroupOffset(true, 0)
	})
}

func TestBrokerWithoutTheSourceFileKeepsGroupsWaiting(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t)
		r := &ops.CopyOffsetsRequest{Groups: []ops.CopiedGroup{{GroupID: "g", Offsets: []ops.CopiedOffset{{TopicID: copyID, Offset: 1}}}}}
		_, err := m.nodes.leader().CopyOffsets(t.Context(), r)
		require.NoError(t, err)
		here := dialLine(t, m.nodes.startBroker(t, "b").addr)
		here.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		require.Equal(t, kerr.CoordinatorLoadInProgress, here.joinAsNewMember())
		require.Equal(t, kerr.CoordinatorLoadInProgress, here.consumerHeartbeatAt(0))
		require.Equal(t, kerr.CoordinatorLoadInProgress, here.commitWithoutMember(9))
	})
}

func TestFencedBrokerSendsJoiningMembersAway(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t, shortSessions).startBroker()
		m.broker.cutOff()
		until(t, "the broker is fenced", func() bool { return !m.broker.brokers.InService() })
		require.Equal(t, kerr.NotCoordinator, m.here.joinAsNewMember())
	})
}

func TestRetentionOvertakesTheCopy(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		p := m.there.initTransactor("app", secondProtocol)
		p.write(0)
		m.awaitEnd(1)
		require.NoError(t, m.broker.Close())
		p.finish(true)
		m.there.writeSequence(0)
		m.there.writeSequence(5)
		r := &ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: store.TopicID{1}, Offset: 7}}}
		_, err := m.source.embedded.DeleteRecords(t.Context(), r)
		require.NoError(t, err)

		m.startBroker().awaitEnd(12)
		m.requireSameFetch(7)
		require.Zero(t, m.describe().Logs[0].Copy.OpenTransactions, "its marker was never copied")
		require.Equal(t, 6, metric(t, m.broker.registry, "cpnode_migration_skipped_offsets_total"))
	})
}

func TestProducersWaitForAPendingSwitch(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		m.here.writeSequence(0)
		m.awaitEnd(5)
		var done api.Info
		_, err := m.nodes.leader().BeginSwitch(t.Context(), &ops.BeginSwitchRequest{TopicID: copyID}, api.Observe(&done))
		require.NoError(t, err)
		m.broker.topics.Await(t.Context(), done)

		held := producing("t0", -1, batchtest.Of(1, nil))
		m.here.send(held)
		require.Equal(t, ops.InvalidRequest, m.seal(4), "that is not the high watermark")
		require.Equal(t, ops.None, m.seal(5))
		require.EqualValues(t, 5, produced(m.here.receive(held))[0].BaseOffset)
		require.EqualValues(t, 5, m.there.highWatermark(0))
	})
}
