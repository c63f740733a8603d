package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// In these tests a consumer is here before the copy of its topic appears.

// earlyMember remembers what its heartbeats were told. It reads t0 and the local topics t1 and t2.
type earlyMember struct {
	line
	share, regex bool
	epoch        int32
	topics       map[store.TopicID]bool
}

var earlyTopics = []string{"t0", "t1", "t2"}

func (e *earlyMember) heartbeat() {
	if e.share {
		e.shareHeartbeat()
		return
	}
	r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	r.Version, r.Group, r.MemberID, r.MemberEpoch = 1, "g", "early", e.epoch
	if e.epoch == 0 {
		r.RebalanceTimeoutMillis, r.Topics, r.SubscribedTopicNames = 60_000, []kmsg.ConsumerGroupHeartbeatRequestTopic{}, earlyTopics
		if e.regex {
			r.SubscribedTopicNames, r.SubscribedTopicRegex = nil, new("t.*")
		}
	}
	response := e.ask(r).(*kmsg.ConsumerGroupHeartbeatResponse)
	require.Zero(e.t, response.ErrorCode)
	e.epoch = response.MemberEpoch
	if response.Assignment != nil {
		for _, t := range response.Assignment.Topics {
			e.topics[t.TopicID] = true
		}
	}
}

func (e *earlyMember) shareHeartbeat() {
	r := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "g", MemberID: "early", MemberEpoch: e.epoch}
	if e.epoch == 0 {
		r.SubscribedTopicNames = earlyTopics
	}
	response := e.ask(r).(*kmsg.ShareGroupHeartbeatResponse)
	require.Zero(e.t, response.ErrorCode)
	e.epoch = response.MemberEpoch
	if response.Assignment != nil {
		for _, t := range response.Assignment.TopicPartitions {
			e.topics[t.TopicID] = true
		}
	}
}

func (e *earlyMember) await(topic store.TopicID) {
	until(e.t, "the member gets the topic", func() bool {
		e.heartbeat()
		return e.topics[topic]
	})
}

// awaitLocal creates a topic that the member reads, and waits for it. That target has also seen all earlier topics.
func (m *migrating) awaitLocal(e *earlyMember, name string) {
	id := store.TopicID{7, name[1]}
	r := &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: name, NumPartitions: 1}}}
	_, err := m.nodes.leader().CreateTopics(m.t.Context(), r)
	require.NoError(m.t, err)
	e.await(id)
}

func (m *migrating) requireEarlyMemberWaits(e *earlyMember) {
	e.line, e.topics = m.here, map[store.TopicID]bool{}
	m.awaitLocal(e, "t1")
	m.createCopy().awaitLocal(e, "t2")
	require.False(m.t, e.topics[copyID], "the group has a member at the source")
}

func TestEarlyConsumerWaitsForTheSource(t *testing.T) {
	for name, regex := range map[string]bool{"names": false, "regex": true} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				m, e := startWithoutCopy(t).startBroker(), &earlyMember{regex: regex}
				m.there.writeSequence(0)
				require.NoError(t, m.there.commitWithoutMember(2))
				require.NoError(t, m.there.subscribe("old", "t0", 0))
				m.requireEarlyMemberWaits(e)
				require.NoError(t, m.there.subscribe("old", "t0", -1))
				e.await(copyID)
				m.here.requireGroupOffset(false, 2)
			})
		})
	}
}

func TestEarlyShareConsumerWaitsAndKeepsItsBacklog(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m, e := startWithoutCopy(t).startBroker(), &earlyMember{share: true}
		m.there.writeSequence(0)
		require.NoError(t,
			m.there.errorOf(&kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
				{Topic: "t0", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 3}}},
			}}))
		old := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "g", MemberID: "old", SubscribedTopicNames: []string{"t0"}}
		require.NoError(t, m.there.errorOf(old))
		m.requireEarlyMemberWaits(e)
		old.MemberEpoch = -1
		require.NoError(t, m.there.errorOf(old))
		e.await(copyID)

		rows, err := m.nodes.leader().ListSharePartitions(t.Context(), &ops.ListSharePartitionsRequest{GroupID: "g", Limit: 10})
		require.NoError(t, err)
		require.Len(t, rows.Partitions, 3)
		require.Equal(t, copyID, rows.Partitions[2].TopicID)
		require.EqualValues(t, 3, rows.Partitions[2].StartOffset)
	})
}

func TestEarlyClassicLeaderAssignsNoNewCopy(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startWithoutCopy(t).startBroker()
		require.NoError(t, m.there.subscribe("old", "t0", 0))
		subscription := kmsg.ConsumerMemberMetadata{Topics: []string{"t0"}}
		leader := m.here.ask(&kmsg.JoinGroupRequest{Version: 3, Group: "g", SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 30_000,
			ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
		}).(*kmsg.JoinGroupResponse)
		require.Zero(t, leader.ErrorCode)
		m.createCopy()

		assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t0", Partitions: []int32{0}}}}
		sync := &kmsg.SyncGroupRequest{Version: 3, Group: "g", Generation: leader.Generation, MemberID: leader.MemberID,
			GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: leader.MemberID,
				MemberAssignment: assignment.AppendTo(nil)}}}
		require.Equal(t, kerr.RebalanceInProgress, m.here.errorOf(sync))
		require.NoError(t, m.there.subscribe("old", "t0", -1))
		require.NoError(t, m.here.errorOf(sync))
	})
}

func TestEarlyAssignWaitsForItsOffsets(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startWithoutCopy(t).startBroker()
		m.here.requireGroupOffset(true, -1)
		m.there.writeSequence(0)
		require.NoError(t, m.there.commitWithoutMember(2))
		_, err := m.here.groupOffset(true)
		require.Equal(t, kerr.UnstableOffsetCommit, err, "without an offset it would reset its position")
		m.createCopy().awaitEnd(5)
		m.here.requireGroupOffset(true, 2)
	})
}

func TestEarlyAssignWaitsForASourceThatIsDown(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startWithoutCopy(t)
		require.NoError(t, m.source.Close())
		m.startBroker()
		_, err := m.here.groupOffset(true)
		require.Equal(t, kerr.UnstableOffsetCommit, err, "the source may have an offset")
	})
}

func TestNewCopyIsNotReadWithoutTheSourcesOffsets(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		m := startMigrating(t)
		require.NoError(t, m.there.commitWithoutMember(2))
		require.NoError(t, m.source.Close())
		m.startBroker()
		require.Equal(t, kerr.CoordinatorLoadInProgress, m.here.subscribe("new", "t0", 0))
		fetch := &kmsg.OffsetFetchRequest{
			Version: 7, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t0", Partitions: []int32{0}}},
		}
		require.Equal(t, kerr.CoordinatorLoadInProgress, m.here.errorOf(fetch))
	})
}
