package broker

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/pruner"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
	"github.com/cpnode/cpnode/worker"
)

func commitRequest(group, topic string, offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Version: 9, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}}
}

func consumerHeartbeatRequest(group string, epoch int32, topics ...string) *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: group, MemberID: "m", MemberEpoch: epoch, RebalanceTimeoutMillis: 1000,
		SubscribedTopicNames: append([]string{}, topics...), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
}

func (b *countedBroker) storedGroups(t *testing.T) (ids []string) {
	page, err := b.embedded.ListGroups(t.Context(), &ops.ListGroupsRequest{BrokerID: -1, Limit: 100})
	require.NoError(t, err)
	for _, g := range page.Groups {
		ids = append(ids, g.GroupID)
	}
	return ids
}

func TestOffsetFetchSeesTheCommitAheadOfItOnItsConnection(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 1)
		l := dialLine(t, b.addr)
		require.NoError(t, l.errorOf(&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{"g", "other"}}))
		require.NoError(t, l.errorOf(commitRequest("other", "t0", 1))) // so that the next one lingers

		commit := commitRequest("g", "t0", 5)
		fetch := &kmsg.OffsetFetchRequest{Version: 7, Group: "g"}
		l.send(commit)
		l.send(fetch)
		require.NoError(t, firstError(l.receive(commit)))
		require.EqualValues(t, 5, l.receive(fetch).(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset)
	})
}

func TestOnlyJoinsAndCommitsStoreAGroup(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 1)
		l := dialLine(t, b.addr)
		require.NoError(t, l.errorOf(&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{"g", "other"}}))
		l.requireGroupOffset(true, -1)
		require.Equal(t, kerr.GroupIDNotFound, l.errorOf(&kmsg.DescribeGroupsRequest{Version: 6, Groups: []string{"g"}}))
		require.Equal(t, kerr.GroupIDNotFound, l.errorOf(&kmsg.DeleteGroupsRequest{Groups: []string{"g"}}))

		commit := commitRequest("g", "t0", 1)
		commit.MemberID, commit.Generation = "m", 2
		require.Equal(t, kerr.GroupIDNotFound, l.errorOf(commit))

		// The members of a group that is gone are told to join again.
		for _, r := range []kmsg.Request{consumerHeartbeatRequest("g", 2), &kmsg.HeartbeatRequest{Group: "g", MemberID: "m"},
			&kmsg.SyncGroupRequest{Group: "g", MemberID: "m"}, &kmsg.LeaveGroupRequest{Group: "g", MemberID: "m"}} {
			require.Equal(t, kerr.UnknownMemberID, l.errorOf(r), "%T", r)
		}
		require.Empty(t, b.storedGroups(t))

		require.NoError(t, l.errorOf(commitRequest("g", "t0", 1)))
		require.NoError(t, l.errorOf(consumerHeartbeatRequest("joined", 0, "t0")))
		require.Equal(t, []string{"g", "joined"}, b.storedGroups(t))
	})
}

func TestABrokerCreatesOnlyItsOwnGroups(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 1)
		other, err := b.embedded.RegisterNodeBroker(t.Context(),
			&ops.RegisterNodeBrokerRequest{NodeID: "other", IncarnationID: "0123", Endpoints: []string{"127.0.0.1:1"}, Transient: true})
		require.NoError(t, err)
		require.Eventually(t, func() bool { return len(b.brokers.List(t.Context())) == 2 }, patience, time.Millisecond)
		l, find := dialLine(t, b.addr), &kmsg.FindCoordinatorRequest{Version: 4}
		for i := range 40 {
			find.CoordinatorKeys = append(find.CoordinatorKeys, fmt.Sprintf("g%02d", i))
		}
		var foreign []string
		for _, c := range l.ask(find).(*kmsg.FindCoordinatorResponse).Coordinators {
			if c.NodeID == other.BrokerID {
				foreign = append(foreign, c.Key)
			}
		}
		require.NotEmpty(t, foreign)
		require.Equal(t, kerr.NotCoordinator, l.errorOf(commitRequest(foreign[0], "t0", 1)))
		require.Empty(t, b.storedGroups(t))
	})
}

func TestOffsetsOfATrashedTopicAreWithheld(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 1)
		l, id := dialLine(t, b.addr), store.TopicID{1}
		require.NoError(t, l.errorOf(commitRequest("g", "t0", 40)))
		fetch := func(version int16, group string) error {
			return l.errorOf(&kmsg.OffsetFetchRequest{Version: version, Group: group,
				Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t0", Partitions: []int32{0}}}})
		}
		cached, err := b.topics.Find(t.Context(), "t0", id, 0)
		require.NoError(t, err)
		trash := func() {
			var done api.Info
			require.NoError(t, b.trashTopic(t.Context(), id, &done))
			b.topics.Await(t.Context(), done)
		}
		trash()
		require.Equal(t, kerr.UnstableOffsetCommit, fetch(7, "g"))
		require.Equal(t, kerr.UnknownTopicOrPartition, fetch(6, "g"))
		require.NoError(t, fetch(7, "without offsets"))
		b.topics.Apply(&ops.WatchEvent{Topics: []ops.TopicInfo{*cached}})
		require.Equal(t, kerr.UnstableOffsetCommit, fetch(7, "g"), "the broker has not heard of the deletion yet")

		_, err = b.embedded.UndeleteTopic(t.Context(), &ops.UndeleteTopicRequest{TopicID: id})
		require.NoError(t, err)
		l.requireGroupOffset(true, 40)

		trash()
		_, err = b.embedded.CreateTopics(t.Context(),
			&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: store.TopicID{2}, TopicName: "t0", NumPartitions: 1}}})
		require.NoError(t, err)
		l.requireGroupOffset(true, -1)
	})
}

func TestOffsetsOfUnsubscribedTopicsExpire(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t, func(c *raftnode.Config, _ *Config) { c.ClockSettle = 0 })
		b.addTopics(t, 2, 1)
		l := dialLine(t, b.addr)
		require.NoError(t, l.errorOf(commitRequest("g", "t0", 5)))
		require.NoError(t, l.errorOf(commitRequest("g", "t1", 7)))
		require.NoError(t, l.errorOf(consumerHeartbeatRequest("g", 0, "t0")))
		expire := func(retention time.Duration) int64 {
			config := pruner.DefaultConfig()
			config.OffsetsRetention = retention
			totals, err := pruner.NewOffsetExpirer(b.embedded, config, worker.Deps{}).RunOnce(t.Context())
			require.NoError(t, err)
			return totals.Removed
		}
		require.Zero(t, expire(time.Hour))
		require.Eventually(t, func() bool { return expire(time.Millisecond) == 1 }, patience, time.Millisecond)
		require.Zero(t, expire(time.Millisecond))
		l.requireGroupOffset(true, 5)
	})
}

func TestBrokerStartsOnALowDisk(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t, func(c *raftnode.Config, _ *Config) {
			c.DiskMinFree, c.Surroundings.FreeBytes = 100, func() int64 { return 0 }
		})
		require.True(t, b.InService())
		require.Equal(t, kerr.CoordinatorNotAvailable, dialLine(t, b.addr).errorOf(consumerHeartbeatRequest("g", 0, "t0")))
		require.Empty(t, b.storedGroups(t))
	})
}
