package group

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group/internal/topology"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestStreamsGroups(t *testing.T) {
	inWorlds(t, map[string]func(*testing.T, *world){
		"topics":         testStreamsWaitForTheirTopics,
		"initial delay":  testStreamsInitialDelay,
		"changed delay":  testInitialDelayFollowsTheConfig,
		"stopped":        testStoppedApplicationFollowsTheConfig,
		"standbys":       testStandbyIsPromotedInPlace,
		"one process":    testProcessHoldsATaskOnce,
		"failover":       testStreamsSurviveTheirCoordinator,
		"lagging watch":  testLaggingWatchTakesNoTask,
		"commits":        testStreamsCommitsAreFenced,
		"lost responses": testStreamsLostResponses,
		"endpoints":      testStreamsEndpoints,
		"one endpoint":   testThreadsShareAnEndpoint,
		"shutdown":       testStreamsShutdown,
		"static":         testStaticStreamThread,
		"static restart": testShutdownEndsWithTheLastStaticThread,
		"bad input":      testBadStreamsHeartbeats,
		"types":          testStreamsChangeTypeWhenEmpty,
	})
}

func testStreamsWaitForTheirTopics(t *testing.T, w *world) {
	a := w.thread("a", "A")
	a.awaitStatuses(topology.MissingSourceTopics)
	require.EqualValues(t, 5000, a.answer.HeartbeatIntervalMillis, "the client measures its patience in these")
	require.Equal(t, string(notReady), w.describeStreams().State)

	create := a.create
	attempts := 0
	a.create = func(context.Context, []kmsg.TopicInfo) string { attempts++; return "Denied." }
	w.topic("in", 4)
	a.awaitStatuses(topology.MissingInternalTopics)
	require.NoError(t, a.step())
	require.Contains(t, a.answer.Status[0].StatusDetail, "log. Denied.")
	require.Equal(t, 1, attempts)

	a.create = create
	w.advance(creationRetryInterval)
	w.settleTasks(4, 0, a)
	require.EqualValues(t, 4, w.describeStreams().Topology.Subtopologies[0].StateChangelogTopics[0].NumPartitions)

	w.topic("in", 6)
	a.awaitStatuses(topology.IncorrectlyPartitionedTopics)
	require.Empty(t, a.active)
	w.topic("log", 6)
	w.settleTasks(6, 0, a)
}

func testStreamsInitialDelay(t *testing.T, w *world) {
	w.topic("in", 4)
	w.configureStreams(groupconfig.StreamsInitialRebalanceDelay.Name, "3000")
	a := w.thread("a", "A")
	b := w.thread("b", "B")
	a.awaitStatuses(topology.AssignmentDelayed)
	require.EqualValues(t, 3200, a.answer.HeartbeatIntervalMillis, "Kafka Streams logs a warning for each response during the delay")
	require.Contains(t, w.topics, "log", "the topics are created meanwhile")
	require.NoError(t, b.step())
	require.Empty(t, a.active)
	w.advance(3 * time.Second)
	w.idle()
	require.NoError(t, a.step())
	require.Len(t, a.active, 2)
}

func testInitialDelayFollowsTheConfig(t *testing.T, w *world) {
	w.topic("in", 4)
	w.configureStreams(groupconfig.StreamsInitialRebalanceDelay.Name, "3000")
	a := w.thread("a", "A")
	a.awaitStatuses(topology.AssignmentDelayed)
	w.configureStreams(groupconfig.StreamsInitialRebalanceDelay.Name, "3600000")
	w.advance(10 * time.Second)
	w.idle()
	require.NoError(t, a.step())
	require.Empty(t, a.active)

	w.configureStreams(groupconfig.StreamsInitialRebalanceDelay.Name, "11000")
	w.advance(time.Second)
	w.eventually("the shorter delay has ended", func() bool {
		require.NoError(t, w.current().readConfigs()) // the coordinator's own read may have brought back the longer one
		w.advance(0)
		return a.step() == nil && len(a.active) == 4
	})

	w.configureStreams(groupconfig.StreamsInitialRebalanceDelay.Name, "3600000")
	w.settleTasks(4, 0, a, w.thread("b", "B"))
	require.Len(t, a.active, 2, "a delay that has ended does not begin again")
}

func testStoppedApplicationFollowsTheConfig(t *testing.T, w *world) {
	w.topic("in", 4)
	a := w.thread("a", "A")
	w.settleTasks(4, 0, a)
	require.NoError(t, a.send(a.bare(leaveEpoch)))
	w.configureStreams(groupconfig.StreamsInitialRebalanceDelay.Name, "30000")
	b := w.thread("b", "A")
	require.NoError(t, b.step())
	w.idle()
	require.NoError(t, b.step())
	require.Empty(t, b.active)
	require.Equal(t, []topology.Status{topology.AssignmentDelayed}, b.statuses())
}

func testStandbyIsPromotedInPlace(t *testing.T, w *world) {
	w.topic("in", 4)
	a := w.thread("a", "A")
	b := w.thread("b", "B")
	w.settleTasks(4, 0, a, b)
	w.configureStreams(groupconfig.StreamsStandbyReplicas.Name, "1")
	w.settleTasks(4, 4, a, b)
	require.NoError(t, a.send(a.bare(leaveEpoch)))
	w.idle()
	require.NoError(t, b.send(b.bare(b.epoch)))
	require.Equal(t, []int32{0, 1, 2, 3}, b.active, "without a revocation in between")
	require.Empty(t, b.standby)
}

func testProcessHoldsATaskOnce(_ *testing.T, w *world) {
	w.topic("in", 6)
	w.configureStreams(groupconfig.StreamsStandbyReplicas.Name, "2")
	var members []*streamThread
	for i, id := range []string{"A1", "A2", "B1", "B2", "C1", "A3", "D1"} {
		members = append(members, w.thread(id, id[:1]))
		w.settleTasks(6, []int{0, 0, 6, 6, 12, 12, 12}[i], members...)
	}
}

func testStreamsSurviveTheirCoordinator(t *testing.T, w *world) {
	w.topic("in", 7)
	w.configureStreams(groupconfig.StreamsStandbyReplicas.Name, "1")
	members := []*streamThread{w.thread("a", "A"), w.thread("b", "A"), w.thread("c", "C"), w.thread("d", "D")}
	w.settleTasks(7, 7, members...)
	before := w.describeStreams()
	summary, err := Inspect(w.read, w.id)
	require.NoError(t, err)
	require.Equal(t, []string{"streams", "Stable", "sticky"}, []string{summary.Type, summary.State, summary.Assignor})
	require.Equal(t, []TopicPartitions{{w.id + "in", members[0].active}}, summary.Members[0].Partitions)
	require.Equal(t, []Tasks{{"0", members[0].standby}}, summary.Members[0].StandbyTasks)
	w.failOver()
	w.settleTasks(7, 7, members...)
	require.Equal(t, before, w.describeStreams())

	writes := w.writes.Load()
	for range 20 {
		w.advance(5 * time.Second)
		for _, m := range members {
			r := m.bare(m.epoch)
			r.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "0", Offset: w.clock.Now().Unix()}}
			require.NoError(t, m.send(r))
		}
	}
	w.idle()
	require.Equal(t, writes, w.writes.Load(), "an idle group writes nothing")
}

func testLaggingWatchTakesNoTask(t *testing.T, w *world) {
	w.topic("in", 2)
	w.topic("log", 2)
	a := w.thread("a", "A")
	w.settleTasks(2, 0, a)
	w.lagging.Lock()
	defer w.lagging.Unlock()
	w.failOver()
	w.catalog.Apply(&ops.WatchEvent{Kind: ops.WatchReset})
	_, err := w.catalog.All(t.Context())
	require.NoError(t, err)
	w.catalog.Apply(&ops.WatchEvent{DeletedTopics: []store.TopicID{w.topics["log"]}}) // as if not seen yet
	epoch := a.epoch
	w.settleTasks(2, 0, a)
	require.Equal(t, epoch, a.epoch)
}

func testStreamsCommitsAreFenced(t *testing.T, w *world) {
	w.topic("in", 2)
	a := w.thread("a", "A")
	b := w.thread("b", "B")
	w.settleTasks(2, 0, a)
	old := a.epoch
	w.settleTasks(2, 0, a, b)
	kept := a.active[0]
	lost := b.active[0]
	require.NoError(t, w.commit("a", old, "in", kept), "a commit may race with a heartbeat")
	require.ErrorIs(t, w.commit("a", old, "in", lost), kerr.StaleMemberEpoch)
	require.ErrorIs(t, w.commit("a", a.epoch+1, "in", kept), kerr.StaleMemberEpoch)
	require.ErrorIs(t, w.commit("", -1, "in", kept), kerr.UnknownMemberID)
	_, each := w.Coordinator.DeleteOffsets(t.Context(), w.id, []Offset{{w.id + "in", ops.LogRef{TopicID: w.topics["in"]}}})
	require.Equal(t, []int16{kerr.GroupSubscribedToTopic.Code}, each)

	w.advance(30 * time.Second)
	require.NoError(t, b.step())
	w.advance(30 * time.Second)
	require.ErrorIs(t, w.commit("a", a.epoch, "in", kept), kerr.UnknownMemberID)
}

func testStreamsLostResponses(t *testing.T, w *world) {
	w.topic("in", 4)
	w.configureStreams(groupconfig.StreamsStandbyReplicas.Name, "1")
	a := w.thread("a", "A")
	b := w.thread("b", "B")
	w.settleTasks(4, 0, a)
	require.NoError(t, b.step())
	a.unheard = true // it is told to give up tasks
	w.settleTasks(4, 4, a, b)
	require.NoError(t, a.send(a.bare(leaveEpoch)))
	w.idle()
	b.unheard = true // its standby tasks are promoted, under a new epoch
	require.NoError(t, b.step())
	w.settleTasks(4, 0, b)
}

func testStreamsEndpoints(t *testing.T, w *world) {
	w.topic("in", 2)
	w.configureStreams(groupconfig.StreamsStandbyReplicas.Name, "1")
	a := w.thread("a", "A")
	b := w.thread("b", "B")
	b.endpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "b", Port: 80}
	w.settleTasks(2, 2, a, b)
	want := []endpointPartitions{{
		UserEndpoint:      kmsg.Endpoint{Host: "b", Port: 80},
		ActivePartitions:  []activePartitions{{Topic: w.id + "in", Partitions: b.active}},
		StandbyPartitions: []standbyPartitions{{Topic: w.id + "in", Partitions: b.standby}},
	}}
	require.Equal(t, want, a.endpoints)
	require.NoError(t, a.send(a.bare(a.epoch)))
	require.Nil(t, a.answer.PartitionsByUserEndpoint, "it is unchanged")

	w.failOver()
	a.endpoints = nil
	a.endpointEpoch = 0 // the next coordinator may count to the same epoch
	w.settleTasks(2, 2, a, b)
	require.Equal(t, want, a.endpoints)
	require.NoError(t, b.send(b.bare(leaveEpoch)))
	w.settleTasks(2, 0, a)
	require.Empty(t, a.endpoints)
}

func testThreadsShareAnEndpoint(t *testing.T, w *world) {
	w.topic("in", 2)
	a := w.thread("a", "A")
	b := w.thread("b", "A")
	a.endpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "h", Port: 80}
	b.endpoint = a.endpoint
	w.settleTasks(2, 0, a, b)
	require.NoError(t, a.send(a.bare(a.epoch)))
	require.Equal(t, []endpointPartitions{{
		UserEndpoint:     kmsg.Endpoint{Host: "h", Port: 80},
		ActivePartitions: []activePartitions{{Topic: w.id + "in", Partitions: a.active}, {Topic: w.id + "in", Partitions: b.active}},
	}}, a.endpoints)
}

func testStreamsShutdown(t *testing.T, w *world) {
	w.topic("in", 2)
	a := w.thread("a", "A")
	b := w.thread("b", "B")
	w.settleTasks(2, 0, a, b)
	r := a.bare(leaveEpoch)
	r.ShutdownApplication = true
	require.NoError(t, a.send(r))
	w.failOver()
	b.awaitStatuses(topology.ShutdownApplication)
	require.NoError(t, b.send(b.bare(leaveEpoch)))
	c := w.thread("c", "C")
	w.settleTasks(2, 0, c)
	w.failOver()
	w.settleTasks(2, 0, c)
	require.Empty(t, c.statuses(), "the request ended with the last member")
}

func testShutdownEndsWithTheLastStaticThread(t *testing.T, w *world) {
	w.topic("in", 2)
	start := func(id, instance string) *streamThread {
		m := w.thread(id, instance)
		m.instance = &instance
		return m
	}
	a := start("a", "A")
	b := start("b", "B")
	w.settleTasks(2, 0, a, b)
	r := a.bare(staticLeaveEpoch)
	r.ShutdownApplication = true
	require.NoError(t, a.send(r))

	early := start("a2", "A")
	require.NoError(t, early.step())
	require.Contains(t, early.statuses(), topology.ShutdownApplication, "b still runs")
	require.NoError(t, early.send(early.bare(staticLeaveEpoch)))
	require.NoError(t, b.send(b.bare(staticLeaveEpoch)))

	a = start("a3", "A")
	require.NoError(t, a.step())
	require.Empty(t, a.statuses())
	w.failOver()
	w.settleTasks(2, 0, a, start("b2", "B"))
	require.Empty(t, a.statuses())
}

func testStaticStreamThread(t *testing.T, w *world) {
	w.topic("in", 4)
	a := w.thread("a", "A")
	b := w.thread("b", "B")
	next := w.thread("a2", "A")
	a.instance = new("i")
	next.instance = new("i")
	w.settleTasks(4, 0, a, b)
	had := a.active
	epoch := a.epoch
	require.ErrorIs(t, next.step(), kerr.UnreleasedInstanceID)
	require.NoError(t, a.send(a.bare(staticLeaveEpoch)))
	next.endpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "moved"}
	require.NoError(t, next.step())
	require.Equal(t, had, next.active)
	require.Equal(t, epoch, next.epoch)

	require.NoError(t, next.send(next.bare(staticLeaveEpoch)))
	wiped := w.thread("a3", "another process")
	wiped.instance = new("i")
	w.configureStreams(groupconfig.StreamsStandbyReplicas.Name, "1")
	w.settleTasks(4, 4, wiped, b)
}

func testBadStreamsHeartbeats(t *testing.T, w *world) {
	type request = kmsg.StreamsGroupHeartbeatRequest
	w.topic("in", 2)
	a := w.thread("a", "A")
	require.ErrorIs(t, a.send(a.bare(5)), kerr.UnknownMemberID)
	w.settleTasks(2, 0, a)
	join := func(change func(r *request)) error {
		b := w.thread("b", "B")
		r := b.request()
		change(r)
		return b.send(r)
	}
	require.ErrorIs(t, join(func(r *request) { r.Topology = nil }), kerr.InvalidRequest)
	require.ErrorIs(t, join(func(r *request) { r.WarmupTasks = nil }), kerr.InvalidRequest)
	require.ErrorIs(t, join(func(r *request) { r.Topology.Epoch = 2 }), kerr.InvalidRequest)
	require.ErrorIs(t, join(func(r *request) { r.Topology.Subtopologies[0].SourceTopicRegex = []string{"."} }), kerr.InvalidRequest)
	require.ErrorIs(t, join(func(r *request) { r.Topology.Subtopologies[0].SourceTopics = nil }), kerr.StreamsInvalidTopology)
	require.ErrorIs(t, a.send(a.bare(a.epoch+1)), kerr.FencedMemberEpoch)
	r := a.request()
	r.StandbyTasks = []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: []int32{2}}}
	require.ErrorIs(t, a.send(r), kerr.InvalidRequest)
	require.Len(t, w.describeStreams().Members, 1)

	stale := w.thread("b", "B")
	r = stale.request()
	r.Topology.Epoch = 0
	require.NoError(t, stale.send(r))
	require.Contains(t, stale.statuses(), topology.StaleTopology)
	w.configureStreams(groupconfig.StreamsRackAwareTags.Name, "zone")
	a.awaitStatuses(topology.MissingClientTags)
}

func testStreamsChangeTypeWhenEmpty(t *testing.T, w *world) {
	w.topic("in", 2)
	classic := w.legacy(false, 2)
	w.settle([]int{2}, classic)
	require.NoError(t, w.commit(classic.id, classic.generation, "t", 0))
	a := w.thread("a", "A")
	require.ErrorIs(t, a.step(), kerr.GroupIDNotFound)
	w.LeaveGroup(t.Context(), &kmsg.LeaveGroupRequest{Group: w.id, MemberID: classic.id})
	w.idle()

	w.settleTasks(2, 0, a)
	require.Greater(t, a.epoch, classic.generation)
	require.ErrorIs(t, w.modern("m", "in").step(), kerr.GroupIDNotFound)
	intruder := w.legacy(false, 2)
	intruder.join()
	require.Equal(t, kerr.InconsistentGroupProtocol.Code, receive(t, intruder.joining).ErrorCode)
	listed := w.List(t.Context(), &kmsg.ListGroupsRequest{TypesFilter: []string{"Streams"}}, func(int32, int64) bool { return true })
	require.True(t, slices.ContainsFunc(listed.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return g.Group == w.id }))

	require.NoError(t, a.send(a.bare(leaveEpoch)))
	w.idle()
	w.settle([]int{2}, w.legacy(false, 2))
	kind, rows := w.stored()
	require.Equal(t, []any{"", 0}, []any{kind, rows})
	have, err := w.withOffsets(t.Context(), []string{w.id})
	require.NoError(t, err)
	require.True(t, have[w.id])
}
