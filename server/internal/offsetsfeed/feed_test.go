package offsetsfeed

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

var errUnknownOutcome = ops.Errorf(ops.OutcomeUnknown, "no result")

func TestTheFeedBeginsWithItsTopicAndWritesOnlyChanges(t *testing.T) {
	w := newWorld(t)
	w.commit("a", ordersID, 1, 2)
	w.commit("", ordersID, 3)
	require.Empty(t, w.cycle())
	require.Nil(t, w.watcher, "nothing is watched without the topic")

	w.createFeed(1)
	require.Equal(t, []string{" orders/0=3", "a orders/0=1", "a orders/1=2"}, w.cycle())
	require.Empty(t, w.cycle())
	w.commit("a", ordersID, 1, 5)
	w.commit("a", ordersID, 1, 4)
	require.Equal(t, []string{"a orders/1=4"}, w.cycle())
	require.Equal(t, 2, w.commits)
	require.Zero(t, w.bucket.puts.Load()+w.bucket.gets.Load())
}

func TestWhatIsDeletedGetsTombstones(t *testing.T) {
	w := newWorld(t)
	w.createFeed(1)
	w.commit("a", ordersID, 1, 2)
	w.putGroup("never shown", store.Group{})
	w.cycle()
	w.deleteOffset("a", 1)
	require.Equal(t, []string{"a orders/1=-"}, w.cycle())

	w.deleteOffset("a", 0)
	w.deleteGroup("a")
	w.commit("a", ordersID, 7)
	require.Equal(t, []string{"a orders/0=7"}, w.cycle(), "the name is used again")
	w.deleteOffset("a", 0)
	require.Equal(t, []string{"a orders/0=-"}, w.cycle())
	w.deleteGroup("a")
	w.deleteGroup("never shown")
	require.Equal(t, []string{"a=-"}, w.cycle())

	s := w.feed.session
	require.Zero(t, len(s.contents.groups)+len(s.changes.groups)+len(s.changes.names), "nothing is kept of them")
}

func TestOnlyClassicGroupsHaveARecord(t *testing.T) {
	w := newWorld(t)
	w.createFeed(1)
	w.putGroup("classic", store.Group{ProtocolType: "consumer", Generation: 3})
	w.putGroup("share", store.Group{ProtocolType: "share", Share: true, Sequence: 1})
	w.putGroup("undecodable", store.Group{ProtocolType: "consumer", Members: 1})
	w.commit("undecodable", ordersID, 1)
	require.Equal(t, []string{"classic=3", "undecodable orders/0=1"}, w.cycle())
	w.commit("classic", ordersID, 1)
	require.Equal(t, []string{"classic orders/0=1"}, w.cycle())
	w.putGroup("classic", store.Group{ProtocolType: "consumer", Generation: 4, Consumer: true, Sequence: 1})
	require.Equal(t, []string{"classic=-"}, w.cycle())
}

func TestOffsetsFollowTheirTopicThroughTheTrash(t *testing.T) {
	w := newWorld(t)
	w.createFeed(1)
	w.commit("a", ordersID, 1)
	w.cycle()
	w.do(&ops.TrashTopicsRequest{TopicIDs: []store.TopicID{ordersID}})
	require.Equal(t, []string{"a orders/0=-"}, w.cycle())
	w.do(&ops.UndeleteTopicRequest{TopicID: ordersID, TopicName: "old"})
	require.Equal(t, []string{"a old/0=1"}, w.cycle())

	w.do(&ops.TrashTopicsRequest{TopicIDs: []store.TopicID{ordersID}})
	w.createTopic(store.TopicID{3}, "old", 1, nil)
	w.commit("a", store.TopicID{3}, 9)
	require.Equal(t, []string{"a old/0=9"}, w.cycle(), "another topic has the name")
}

func TestTheSwitchOfAMigrationLowersACopiedOffset(t *testing.T) {
	w := newWorld(t)
	w.createFeed(1)
	copied := store.LogKey{Topic: store.TopicID{3}}
	created := ops.CreateTopic{TopicID: copied.Topic, TopicName: "c", NumPartitions: 1, SourceClusterID: "s"}
	w.do(&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{created}})
	w.changeGroup("a", func(tx *store.WriteTx, g *store.Group) error {
		return tx.PutGroupOffset(g.ID, copied, store.GroupOffset{Offset: 5, Source: store.SourceOffset{Tracked: true, Ahead: true}})
	})
	require.Equal(t, []string{"a c/0=5"}, w.cycle())
	w.update(func(tx *store.WriteTx) error {
		topic, _, _ := tx.Topic(copied.Topic)
		migration := *topic.Migration
		migration.SealedLogs++
		topic.Migration = &migration
		log, _, _ := tx.LiveLog(copied)
		state, _ := log.Copy()
		state.Seal = 0
		log.SetCopy(state)
		require.NoError(t, tx.PutLog(copied, log))
		return tx.PutTopic(copied.Topic, topic)
	})
	require.Equal(t, []string{"a c/0=0"}, w.cycle())
}

func TestANewLeaderWritesWhatItsPredecessorHasMissed(t *testing.T) {
	for _, latency := range []string{"inline", "bucket"} {
		w := newWorld(t)
		w.createTopic(feedID, topicname.Offsets, 3, map[string]string{"diskless.latency": latency})
		for _, group := range []string{"changed", "deleted", "same"} {
			w.commit(group, ordersID, 1)
		}
		w.cycle()
		w.commit("changed", ordersID, 2)
		w.deleteOffset("deleted", 0)
		w.deleteGroup("deleted")
		w.newLeader()
		require.ElementsMatch(t, []string{"changed orders/0=2", "deleted orders/0=-", "deleted=-"}, w.cycle())
		w.newLeader()
		require.Empty(t, w.cycle())
		if latency == "bucket" {
			require.EqualValues(t, 1+2, w.bucket.gets.Load(), "each leader reads each object once")
		}
	}
}

func TestACommitOfUnknownOutcomeIsLookedUpInTheLog(t *testing.T) {
	w := newWorld(t)
	w.createFeed(1)
	w.commit("lost", ordersID, 1)
	w.intercept = func(*ops.CommitFileRequest) error { return errUnknownOutcome }
	require.Error(t, w.feed.update(t.Context()))
	require.Equal(t, []string{"lost orders/0=1"}, w.cycle())

	w.commit("stored", ordersID, 1)
	w.intercept = func(r *ops.CommitFileRequest) error {
		_, err := w.commitFile(r)
		require.NoError(t, err)
		return errUnknownOutcome
	}
	require.Error(t, w.feed.update(t.Context()))
	w.deleteOffset("stored", 0)
	require.Equal(t, []string{"stored orders/0=1", "stored orders/0=-"}, w.cycle())
}

func TestALateCommitIsCorrected(t *testing.T) {
	for _, duringCycle := range []bool{false, true} {
		w := newWorld(t)
		w.createFeed(1)
		var late *ops.CommitFileRequest
		w.commit("a", ordersID, 1)
		w.intercept = func(r *ops.CommitFileRequest) error {
			late = r
			return errUnknownOutcome
		}
		require.Error(t, w.feed.update(t.Context()))
		w.commit("a", ordersID, 2)
		require.Equal(t, []string{"a orders/0=2"}, w.cycle())
		arrive := func(*ops.CommitFileRequest) error {
			_, err := w.commitFile(late)
			return err
		}
		if duringCycle {
			w.intercept = arrive
			w.commit("b", ordersID, 1)
			require.ErrorIs(t, w.feed.update(t.Context()), errInterleaved)
		} else {
			require.NoError(t, arrive(nil))
		}
		w.appended = nil
		require.Equal(t, []string{"a orders/0=2"}, w.cycle())
	}
}

func TestTheFeedIsCompleteAfterItsOwnRecordsAreDeleted(t *testing.T) {
	w := newWorld(t)
	w.createFeed(1)
	w.commit("a", ordersID, 1, 2)
	w.cycle()
	w.do(&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: feedID, Offset: 1}}})
	require.Equal(t, []string{"a orders/0=1"}, w.cycle())

	w.do(&ops.TrashTopicsRequest{TopicIDs: []store.TopicID{feedID}})
	w.commit("a", ordersID, 1, 3)
	require.Empty(t, w.cycle())
	require.Nil(t, w.watcher)
	w.do(&ops.UndeleteTopicRequest{TopicID: feedID})
	require.Equal(t, []string{"a orders/1=3"}, w.cycle())

	w.do(&ops.TrashTopicsRequest{TopicIDs: []store.TopicID{feedID}})
	w.createTopic(store.TopicID{3}, topicname.Offsets, 2, nil)
	require.Equal(t, []string{"a orders/0=1", "a orders/1=3"}, w.cycle())
}

func TestATopicOfAnEarlierReleaseGetsNothing(t *testing.T) {
	w := newWorld(t)
	w.update(func(tx *store.WriteTx) error {
		return tx.PutTopic(feedID, store.Topic{Name: topicname.Offsets, Origin: store.OriginDiskless})
	})
	w.commit("a", ordersID, 1)
	require.Empty(t, w.cycle())
	require.Nil(t, w.watcher)
}

func TestRecordsGoIntoAnObjectIfTheStateHasNoRoom(t *testing.T) {
	w := newWorld(t)
	w.createFeed(1)
	w.settings.InlineBytes = 1
	w.commit("a", ordersID, 1)
	w.bucket.down = true
	require.Error(t, w.feed.update(t.Context()))
	w.bucket.down = false
	require.Equal(t, []string{"a orders/0=1"}, w.cycle())
	require.EqualValues(t, 2, w.bucket.puts.Load())
}

func TestACycleCostsWhatHasChanged(t *testing.T) {
	w := newWorld(t)
	w.settings.Limits.Batches = 2
	w.newLeader()
	w.createFeed(5)
	large := make([]int64, 2*rowsPerRead+1)
	w.commit("large", ordersID, large...)
	const groups = rowsPerRead + 1
	w.update(func(tx *store.WriteTx) error {
		for i := range uint64(groups) {
			require.NoError(t, tx.PutGroup(fmt.Sprint("g", i), store.Group{ID: 100 + i, ProtocolType: "consumer"}))
		}
		return nil
	})
	require.Len(t, w.cycle(), len(large)+groups)

	w.commit("g7", ordersID, 1)
	w.reads = 0
	require.Equal(t, []string{"g7 orders/0=1"}, w.cycle())
	require.Equal(t, 3, w.reads, "one for the feed's topic, one for the other topics, and one for the group")
	w.deleteOffset("large", rowsPerRead)
	require.Equal(t, []string{fmt.Sprintf("large orders/%d=-", rowsPerRead)}, w.cycle())
	w.newLeader()
	require.Empty(t, w.cycle())
}

func TestAGroupIsInThePartitionThatKafkaChooses(t *testing.T) {
	// The last name's hash is the lowest integer.
	for group, want := range map[string]int32{"": 0, "billing": 9, "console-consumer-46965": 11, "grüße-😀": 27, "polygenelubricants": 0} {
		require.Equal(t, want, partitionOf(group, 50), group)
	}
}
