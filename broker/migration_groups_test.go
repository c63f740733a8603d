package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/migration/copies"
	"github.com/cpnode/cpnode/broker/internal/migration/groupcopy"
	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func (l line) subscribe(member, topic string, epoch int32) error {
	return l.errorOf(&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g", MemberID: member, MemberEpoch: epoch,
		RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: []string{topic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}})
}

func (m *migrating) awaitMembers(count int) {
	until(m.t, "the members are stored", func() bool {
		found, err := m.nodes.leader().DescribeGroups(m.t.Context(), &ops.DescribeGroupsRequest{GroupIDs: []string{"g"}})
		return err == nil && int(found.Groups[0].Members) == count
	})
}

// copyOffsets copies the offsets of all groups, as the controller of migrations does.
func (m *migrating) copyOffsets() ([]groupcopy.Group, error) {
	var topics copies.Set
	require.NoError(m.t, topics.Load(m.t.Context(), m.broker.plane))
	from := source.NewOn(simtime.Network(m.t), m.broker.config.MigrationSourceFile, nil)
	defer from.Close()
	return groupcopy.New(m.broker.plane, from).Copy(m.t.Context(), topics.All())
}

func (m *migrating) copyGroups() {
	_, err := m.copyOffsets()
	require.NoError(m.t, err)
	m.here.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}) // a group that was copied has no coordinator yet
}

func TestMembersOnAnotherTopicDoNotMoveAGroup(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		_, err := m.nodes.leader().CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{
			{TopicID: store.TopicID{7}, TopicName: "trial", NumPartitions: 1},
		}})
		require.NoError(t, err)
		require.NoError(t, m.there.commitWithoutMember(1))
		require.NoError(t, m.there.subscribe("old", "t0", 0))
		m.copyGroups()

		require.NoError(t, m.here.subscribe("tester", "trial", 0))
		m.awaitMembers(1)
		require.Equal(t, kerr.CoordinatorLoadInProgress, m.here.subscribe("new", "t0", 0))
		require.Equal(t, kerr.CoordinatorLoadInProgress, m.here.subscribe("tester", "t0", 1))
		require.NoError(t, m.there.subscribe("old", "t0", -1))
		require.NoError(t, m.there.commitWithoutMember(2))
		require.NoError(t, m.here.subscribe("new", "t0", 0))
		m.here.requireGroupOffset(true, 2)
	})
}

func TestGroupComesAgainAfterARollback(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		require.NoError(t, m.there.commitWithoutMember(1))
		m.copyGroups()
		require.NoError(t, m.here.commitWithoutMember(3))
		m.copyGroups()
		m.here.requireGroupOffset(true, 3)

		require.NoError(t, m.there.subscribe("old", "t0", 0))
		require.Equal(t, kerr.CoordinatorLoadInProgress, m.here.subscribe("new", "t0", 0))
		require.NoError(t, m.there.subscribe("old", "t0", -1))
		require.NoError(t, m.there.commitWithoutMember(2))
		m.here.requireGroupOffset(true, 2)
	})
}

func TestGroupWithoutOffsetsWaitsForItsMembers(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		require.NoError(t, m.there.subscribe("old", "t0", 0))
		require.Equal(t, kerr.CoordinatorLoadInProgress, m.here.subscribe("new", "t0", 0))
		require.NoError(t, m.there.subscribe("old", "t0", -1))

		require.NoError(t, m.there.subscribe("unrelated", "other", 0))
		require.NoError(t, m.here.subscribe("new", "t0", 0))
	})
}

func TestWorkersGetNoLeaderOnEachSide(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		join := &kmsg.JoinGroupRequest{Version: 3, Group: "g", SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 30_000,
			ProtocolType: "connect", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "sessioned"}}}
		worker := m.there.ask(join).(*kmsg.JoinGroupResponse)
		require.Zero(t, worker.ErrorCode)
		require.Equal(t, kerr.CoordinatorLoadInProgress, m.here.errorOf(join))
		require.NoError(t, m.there.errorOf(&kmsg.LeaveGroupRequest{Group: "g", MemberID: worker.MemberID}))
		require.Equal(t, kerr.CoordinatorLoadInProgress, m.here.errorOf(join), "the worker may only have stalled")

		join.Group = "stopped-first"
		require.NoError(t, m.here.errorOf(join), "a group that was never seen at the source does not wait")
	})
}

func TestForcedSwitchSkipsNoNewRecord(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		m.there.writeSequence(0)
		m.awaitEnd(5)
		m.update(ops.MigrationStop, ops.StopGap)
		m.there.writeSequence(5)
		require.NoError(t, m.there.commitWithoutMember(10))
		m.copyGroups()
		_, err := m.here.groupOffset(true)
		require.Equal(t, kerr.UnstableOffsetCommit, err, "a running consumer would keep that position")
		m.here.requireGroupOffset(false, 10)
		require.NoError(t, m.here.commitWithoutMember(10))

		require.Equal(t, ops.InvalidRequest, m.seal(5))
		m.update(ops.MigrationAbandonSource, "")
		require.Equal(t, ops.None, m.seal(5))
		m.here.writeSequence(5)
		m.here.writeSequence(10)
		m.here.requireGroupOffset(true, 5)
		require.NoError(t, m.here.commitWithoutMember(10))
		m.here.requireGroupOffset(true, 10)
	})
}

func TestShareGroupWaitsForItsMembersAndTheCopy(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		heartbeat := func(l line, epoch int32) error {
			return l.errorOf(&kmsg.ShareGroupHeartbeatRequest{
				Version: 1, GroupID: "g", MemberID: "m", MemberEpoch: epoch, SubscribedTopicNames: []string{"t0"},
			})
		}
		start := func() int64 {
			rows, err := m.nodes.leader().ListSharePartitions(t.Context(), &ops.ListSharePartitionsRequest{GroupID: "g", Limit: 1})
			require.NoError(t, err)
			return rows.Partitions[0].StartOffset
		}
		m.update(ops.MigrationStop, ops.StopGap)
		m.there.writeSequence(0)
		require.NoError(t,
			m.there.errorOf(&kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
				{Topic: "t0", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 3}}},
			}}))
		require.Equal(t, kerr.CoordinatorLoadInProgress, heartbeat(m.here, 0))
		require.Zero(t, start(), "it never starts beyond the copy")

		m.update(ops.MigrationResume, "")
		m.awaitEnd(5)
		require.NoError(t, heartbeat(m.there, 0))
		require.Equal(t, kerr.CoordinatorLoadInProgress, heartbeat(m.here, 0))
		require.NoError(t, heartbeat(m.there, -1))
		until(t, "the member joins", func() bool {
			m.here.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
			return heartbeat(m.here, 0) == nil
		})
		require.EqualValues(t, 3, start())
	})
}

func TestOlderReadingOfTheSourceReplacesNoCommit(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t).startBroker()
		require.NoError(t, m.here.commitWithoutMember(9))
		copyOffset := func(age time.Duration) {
			_, err := m.nodes.leader().CopyOffsets(t.Context(), &ops.CopyOffsetsRequest{Groups: []ops.CopiedGroup{
				{GroupID: "g", ByPartition: true, AgeMs: age.Milliseconds(), Offsets: []ops.CopiedOffset{{TopicID: copyID, Offset: 4}}},
			}})
			require.NoError(t, err)
		}
		copyOffset(time.Hour)
		m.here.requireGroupOffset(false, 9)
		copyOffset(0)
		m.here.requireGroupOffset(false, 4)
	})
}
