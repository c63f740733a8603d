package group

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// inWorlds runs tests side by side on one control plane.
func inWorlds(t *testing.T, tests map[string]func(*testing.T, *world)) {
	t.Parallel()
	n := newNode(t)
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, n)
			w.topic("t", 4)
			test(t, w)
		})
	}
}

func TestConsumerProtocol(t *testing.T) {
	inWorlds(t, map[string]func(*testing.T, *world){
		"first assignment":         testFirstAssignment,
		"abandoned join":           testAbandonedJoin,
		"release before grant":     testReleaseBeforeGrant,
		"lost answers":             testLostAnswers,
		"timeouts":                 testMemberTimeouts,
		"static":                   testStaticTakeOver,
		"static with other topics": testStaticWithOtherTopics,
		"partitions of all groups": testPartitionsOfAllGroupsAreBounded,
		"topics":                   testTopicsChange,
		"expressions":              testExpressions,
		"range":                    testRange,
		"commits":                  testCommitEpochs,
		"bad input":                testBadHeartbeats,
		"lost grant":               testLostGrant,
		"bad joins":                testBadJoins,
		"config":                   testGroupConfig,
		"admin":                    testConsumerAdmin,
		"silence":                  testMemberSilence,
		"slow expression":          testSlowExpression,
		"subscription":             testReadSubscription,
		"static after a restore":   testStaticAfterRestore,
	})
}

func testFirstAssignment(t *testing.T, w *world) {
	a := w.modern("a", "t")
	require.NoError(t, a.step())
	require.Len(t, a.holds(), 4, "the first member of a group gets no empty assignment")
	require.EqualValues(t, 5000, a.answer.HeartbeatIntervalMillis)
}

// A client gives up a join that waits, and joins again. The first join must not then report that the member owns nothing.
func testAbandonedJoin(t *testing.T, w *world) {
	a := w.modern("a", "t")
	b := w.modern("b", "t")
	abandoned, rejection := newHeartbeatRequest(t.Context(), Client{}, Viewer{}, a.full())
	require.Nil(t, rejection)
	joined := w.callHeartbeat(t.Context(), abandoned)
	require.NotNil(t, joined.computed)
	w.idle()

	require.NoError(t, a.step())
	require.Len(t, a.holds(), 4)
	require.NoError(t, b.step())
	w.idle()
	w.firstAssignment(t.Context(), abandoned, joined, w.callHeartbeat)
	require.NoError(t, b.step())
	requireDisjoint(t, a, b)
	w.settle([]int{2, 2}, a, b)
}

func testReleaseBeforeGrant(t *testing.T, w *world) {
	a, b := w.modern("a", "t"), w.modern("b", "t")
	w.settle([]int{4}, a)
	before, writes := a.epoch, w.writes.Load()
	require.NoError(t, a.send(a.bare(a.epoch)))
	require.Equal(t, &consumerResponse{MemberID: new("a"), MemberEpoch: before, HeartbeatIntervalMillis: 5000}, a.answer)
	require.Equal(t, writes, w.writes.Load(), "a heartbeat that changes nothing writes nothing")

	require.NoError(t, b.step())
	w.idle()
	stillAll := a.full()
	require.NoError(t, a.send(a.bare(a.epoch)))
	require.Equal(t, []string{"t/0", "t/1"}, a.holds())
	for _, unreleased := range []*kmsg.ConsumerGroupHeartbeatRequest{a.bare(a.epoch), stillAll} {
		require.NoError(t, a.send(unreleased))
		require.NoError(t, b.step())
		require.Equal(t, []any{before, 0, int32(200), "Reconciling"},
			[]any{a.epoch, len(b.holds()), b.answer.HeartbeatIntervalMillis, w.describe().State})
	}
	require.NoError(t, a.step())
	require.NoError(t, b.send(b.bare(b.epoch)))
	require.Equal(t, []any{before + 1, before + 1, []string{"t/2", "t/3"}, int32(5000)},
		[]any{a.epoch, b.epoch, b.holds(), b.answer.HeartbeatIntervalMillis})

	require.NoError(t, b.send(b.bare(leaveEpoch)))
	w.settle([]int{4}, a)
}

func testLostAnswers(t *testing.T, w *world) {
	a := w.modern("a", "t")
	w.settle([]int{4}, a)
	for partitions := int32(5); partitions <= 6; partitions++ { // two in a row
		epoch := w.describe().Epoch
		w.topic("t", partitions)
		w.eventually("a new target", func() bool { return w.describe().AssignmentEpoch > epoch })
		a.unheard = true
		require.NoError(t, a.step())
	}
	require.Equal(t, kerr.FencedMemberEpoch, a.send(a.bare(a.epoch)), "the previous epoch needs partitions")
	foreign := a.full()
	foreign.Topics[0].Partitions = []int32{0, 77}
	require.Equal(t, kerr.FencedMemberEpoch, a.send(foreign))
	require.NoError(t, a.step())
	require.Len(t, a.holds(), 6)
	require.Equal(t, kerr.FencedMemberEpoch, a.send(a.bare(a.epoch+1)))
	epoch := a.epoch
	a.epoch, a.has = joinEpoch, nil
	require.NoError(t, a.step())
	require.Equal(t, []int{int(epoch), 6}, []int{int(a.epoch), len(a.holds())}, "it joins again under its id")
}

func testLostGrant(t *testing.T, w *world) {
	a, b := w.modern("a", "t"), w.modern("b", "t")
	w.settle([]int{4}, a)
	epoch := w.describe().Epoch
	w.topic("t", 8)
	w.eventually("a new target", func() bool { return w.describe().AssignmentEpoch > epoch })
	a.unheard = true
	require.NoError(t, a.step())
	require.NoError(t, b.step())
	w.idle()
	require.NoError(t, a.step())
	require.NoError(t, b.step())
	require.Equal(t, []int{4, 4}, []int{len(a.holds()), len(b.holds())}, "a never had what it loses, so it will report no release")
}

func testBadJoins(t *testing.T, w *world) {
	join := func(id string, owned int) *kmsg.JoinGroupResponse {
		says := kmsg.ConsumerMemberMetadata{
			Version: 3, OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Partitions: make([]int32, owned)}},
		}
		return w.Join(t.Context(), Client{},
			&kmsg.JoinGroupRequest{Version: 9, Group: w.id, MemberID: id, ProtocolType: consumerProtocol, SessionTimeoutMillis: 45_000,
				Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: says.AppendTo(nil)}}})
	}
	a := w.modern("a", "t")
	w.settle([]int{4}, a)
	require.Equal(t, kerr.InconsistentGroupProtocol.Code, join("", 1<<20).ErrorCode, "too large")

	promised := join("", 0).MemberID
	b := w.modern(promised, "t").static("i")
	require.NoError(t, b.step())
	require.Equal(t, kerr.UnknownMemberID.Code, join(promised, 0).ErrorCode, "the id is taken")

	require.NoError(t, a.send(a.bare(leaveEpoch)))
	require.NoError(t, b.send(b.bare(leaveEpoch)))
	w.idle()
	require.Equal(t, kerr.UnknownMemberID.Code, join("stranger", 0).ErrorCode)
	require.Equal(t, "Empty", w.describe().State, "a refusal does not change the type")
}

func testMemberTimeouts(t *testing.T, w *world) {
	a, b, c := w.modern("a", "t"), w.modern("b", "t"), w.modern("c", "t")
	w.settle([]int{4}, a)
	require.NoError(t, b.step())
	w.idle()
	require.NoError(t, a.send(a.bare(a.epoch)))
	w.advance(19 * time.Second)
	require.NoError(t, a.send(a.bare(a.epoch)))
	w.advance(time.Second)
	require.Equal(t, kerr.UnknownMemberID, a.step(), "it has not released in its rebalance timeout")
	w.settle([]int{4}, b)
	w.settle([]int{2, 2}, b, c)
	w.advance(44 * time.Second)
	require.NoError(t, c.step())
	w.advance(time.Second)
	require.Equal(t, kerr.UnknownMemberID, b.step())
	w.settle([]int{4}, c)
}

// However often the coordinator changes, a dead member is removed, and a member that was late once is not.
func testMemberSilence(t *testing.T, w *world) {
	alive, late, gone := w.modern("alive", "t"), w.modern("late", "t"), w.modern("gone", "t")
	w.topic("t", 6)
	w.settle([]int{2, 2, 2}, alive, late, gone)
	serve := func(beating ...*modern) {
		w.failOver()
		for range 4 { // 28 of the session's 45 seconds
			for _, m := range beating {
				require.NoError(t, m.step())
			}
			w.idle()
			w.advance(7 * time.Second)
		}
		w.idle()
	}
	serve(alive)
	require.Len(t, w.describe().Members, 3)
	require.NoError(t, late.step())
	serve(alive)
	require.Equal(t, kerr.UnknownMemberID, gone.step())
	require.NoError(t, late.step())
}

// An expression that would take minutes for all topics keeps neither another group nor Leave waiting.
func testSlowExpression(t *testing.T, w *world) {
	other := w.modern("other")
	other.join.SubscribedTopicRegex = new(w.id + "[tu]")
	w.settle([]int{4}, other)
	slow := w.modern("slow")
	slow.join.Group, slow.join.SubscribedTopicRegex = w.id+"slow", new(strings.Repeat("(?:.?){1000}", 12)+"!")
	claim := ops.ClaimGroup{GroupID: slow.join.Group, BrokerID: w.current().brokerID, BrokerEpoch: w.current().brokerEpoch}
	_, err := w.ClaimGroups(t.Context(), &ops.ClaimGroupsRequest{Groups: []ops.ClaimGroup{claim}})
	require.NoError(t, err)
	require.NoError(t, slow.step())
	var many ops.WatchEvent
	for i := range maxUnmatched {
		many.Topics = append(many.Topics, ops.TopicInfo{TopicID: store.TopicID{0xff, byte(i), byte(i >> 8)},
			TopicName: fmt.Sprintf("%0249d", i), Partitions: 1, DeletedAt: -1})
	}
	w.Apply(&many)
	w.eventually("the topics are being matched", func() bool { return len(w.catalog.Changed()) == 0 })
	w.topic("u", 1)
	w.settle([]int{5}, other)
	w.Leave()
}

func testReadSubscription(t *testing.T, w *world) {
	has := func() (topics []string) {
		s, err := ReadSubscription(t.Context(), w.Embedded, w.id)
		require.NoError(t, err)
		if s == nil {
			return []string{"any"}
		}
		for _, topic := range []string{"t", "matched", "dropped"} {
			if subscribed, _ := s.Has(t.Context(), w.id+topic); subscribed {
				topics = append(topics, topic)
			}
		}
		return topics
	}
	require.Equal(t, []string{"any"}, has())
	classic := w.legacy(false, 4)
	w.settle([]int{4}, classic)
	require.Equal(t, []string{"t"}, has())
	m := w.modern("m")
	m.join.SubscribedTopicRegex = new(w.id + "mat.*")
	w.settle([]int{4, 0}, classic, m)
	require.Equal(t, []string{"t", "matched"}, has())
}

func testStaticTakeOver(t *testing.T, w *world) {
	a, b, next := w.modern("a", "t").static("i"), w.modern("b", "t"), w.modern("next", "t").static("i")
	w.settle([]int{2, 2}, a, b)
	had, epoch := a.holds(), a.epoch
	require.Equal(t, kerr.UnreleasedInstanceID, next.step())
	require.NoError(t, a.send(a.bare(staticLeaveEpoch)))
	require.Equal(t, kerr.StaleMemberEpoch, w.commit("a", epoch, "t", 0))
	w.failOver()
	w.settle([]int{2}, b)
	require.NoError(t, next.step())
	require.Equal(t, []any{had, epoch, epoch}, []any{next.holds(), next.epoch, w.describe().Epoch}, "nobody else notices")
	require.Equal(t, kerr.FencedInstanceID, a.send(a.bare(epoch)))
	_, rows := w.stored()
	require.Equal(t, 2, rows)
	require.NoError(t, next.send(next.bare(staticLeaveEpoch)))
	w.advance(30 * time.Second)
	require.NoError(t, b.step())
	w.advance(15 * time.Second)
	w.settle([]int{4}, b)
}

func testStaticWithOtherTopics(t *testing.T, w *world) {
	w.topic("dropped", 2)
	w.topic("matched", 1)
	w.topic("apart", 1)
	a, next, other := w.modern("a", "t", "dropped").static("i"), w.modern("next", "t").static("i"), w.modern("other", "apart")
	expression := regexp.QuoteMeta(w.id) + "match.*"
	a.join.SubscribedTopicRegex, next.join.SubscribedTopicRegex = &expression, &expression
	w.settle([]int{7, 1}, a, other)
	require.NoError(t, a.send(a.bare(staticLeaveEpoch)))
	require.NoError(t, next.step())
	require.ElementsMatch(t, []string{"t/0", "t/1", "t/2", "t/3", "matched/0"}, next.holds())
	w.settle([]int{5, 3}, next, other.subscribe("apart", "dropped"))

	require.NoError(t, next.send(next.bare(staticLeaveEpoch)))
	classic := w.legacy(false, 4)
	classic.instance = new("i")
	classic.join()
	id := receive(t, classic.joining).MemberID
	members := w.describe().Members
	i := slices.IndexFunc(members, func(m kmsg.ConsumerGroupDescribeResponseGroupMember) bool { return m.MemberID == id })
	require.Len(t, members[i].Assignment.TopicPartitions, 1, "it subscribes to t alone")
}

func testTopicsChange(t *testing.T, w *world) {
	a := w.modern("a", "t", "later")
	w.settle([]int{4}, a)
	w.topic("later", 2)
	w.settle([]int{6}, a)
	w.trash("t")
	w.settle([]int{2}, a)
	_, err := w.UndeleteTopic(t.Context(), &ops.UndeleteTopicRequest{TopicID: w.topics["t"]})
	require.NoError(t, err)
	w.settle([]int{6}, a)
	old := w.topics["later"]
	w.trash("later")
	w.topics["later"] = store.TopicID{}
	w.topic("later", 3)
	w.settle([]int{7}, a)
	require.NotContains(t, a.has, [16]byte(old))
	w.settle([]int{3}, a.subscribe("later"))

	// The coordinator's watch has not brought a topic that a member holds.
	w.lagging.Lock()
	defer w.lagging.Unlock()
	w.Apply(&ops.WatchEvent{Kind: ops.WatchChange, DeletedTopics: []store.TopicID{w.topics["later"]}})
	b := w.modern("b", "t")
	w.settle([]int{3, 4}, a, b)
}

func testPartitionsOfAllGroupsAreBounded(t *testing.T, w *world) {
	const wide = smallGrowthPartitions + 1
	w.topic("wide", wide)
	term := w.current()
	term.mu.Lock()
	neighbor := newGroup(term, "neighbor").useConsumerType(0)
	neighbor.targeting = targeting{partitions: maxTermPartitions, running: true} // so that nothing replaces its target
	term.mu.Unlock()

	a := w.modern("a", "t")
	w.settle([]int{4}, a)
	require.NoError(t, a.subscribe("t", "wide").step())
	w.idle()
	require.NoError(t, a.step())
	require.Len(t, a.holds(), 4)
	require.Equal(t, string(assigning), w.describe().State)

	term.mu.Lock()
	neighbor.targeting.partitions -= 4 + wide
	term.mu.Unlock()
	w.advance(noCapacityRetryInterval)
	w.settle([]int{4 + wide}, a)

	// The next coordinator takes over a group with what it holds, however full it is.
	w.failOver()
	term = w.current()
	term.mu.Lock()
	term.consumers[neighbor.group], neighbor.targeting.partitions = neighbor, maxTermPartitions
	term.mu.Unlock()
	w.settle([]int{503, 502}, a, w.modern("b", "t", "wide"))
}

// somePermissions let a user describe the topics that end in the user's name, until they are lifted.
type somePermissions struct{ lifted atomic.Uint64 }

func (p *somePermissions) Version() uint64 { return p.lifted.Load() }
func (p *somePermissions) MayDescribe(who Viewer) func(string) bool {
	return func(topic string) bool { return p.lifted.Load() > 0 || strings.HasSuffix(topic, who.Name) }
}

func testExpressions(t *testing.T, w *world) {
	permissions := new(somePermissions)
	w.config.Permissions = permissions
	w.failOver()
	a := w.modern("a")
	a.viewer.Name, a.join.SubscribedTopicRegex = "ada", new(regexp.QuoteMeta(w.id)+`log-[a-z]+|\Qada`)
	for _, name := range []string{"log-ada", "log-bob", "log-2-ada", "log-ada-ada", "x-" + w.id + "log-ada"} {
		w.topic(name, 1)
	}
	w.settle([]int{1}, a)
	w.topic("log-canada", 1)
	w.settle([]int{2}, a)
	epoch := a.epoch
	w.failOver()
	w.settle([]int{2}, a)
	require.Equal(t, []any{epoch, []string{"log-ada/0", "log-canada/0"}}, []any{a.epoch, a.holds()})
	permissions.lifted.Add(1)
	w.advance(followInterval)
	w.settle([]int{3}, a)
	matched, other := Offset{Topic: w.id + "log-bob"}, Offset{w.id + "t", ops.LogRef{TopicID: w.topics["t"]}}
	_, each := w.Coordinator.DeleteOffsets(t.Context(), w.id, []Offset{matched, other, matched})
	require.Equal(t, []int16{kerr.GroupSubscribedToTopic.Code, 0, kerr.GroupSubscribedToTopic.Code}, each)
	a.join.SubscribedTopicRegex = new("")
	w.settle([]int{0}, a)
}

func testRange(t *testing.T, w *world) {
	w.topic("u", 4)
	a, b, c := w.modern("a", "t", "u"), w.modern("b", "t", "u").static("2"), w.modern("c", "t", "u").static("1")
	a.join.ServerAssignor = new("range")
	w.settle([]int{2, 2, 4}, a, b, c)
	require.Equal(t, [][]string{{"t/0", "t/1", "u/0", "u/1"}, {"t/2", "u/2"}, {"t/3", "u/3"}}, [][]string{c.holds(), b.holds(), a.holds()})
	require.Equal(t, "range", w.describe().AssignorName)
}

func testCommitEpochs(t *testing.T, w *world) {
	require.NoError(t, w.commit("", -1, "t", 0), "an empty group")
	a, b := w.modern("a", "t"), w.modern("b", "t")
	w.settle([]int{4}, a)
	first := a.epoch
	w.settle([]int{2, 2}, a, b)
	second := a.epoch
	for range 2 { // and by the next coordinator
		require.NoError(t, w.commit("a", first, "t", 0), "held since then")
		require.NoError(t, w.commit("a", second, "t", 0))
		require.Equal(t, kerr.StaleMemberEpoch, w.commit("a", first, "t", 3), "given up")
		require.Equal(t, kerr.StaleMemberEpoch, w.commit("b", first, "t", 3), "not held then")
		require.Equal(t, kerr.StaleMemberEpoch, w.commit("a", second+1, "t", 0))
		require.Equal(t, kerr.UnknownMemberID, w.commit("", -1, "t", 0))
		w.failOver()
	}
	code, _ := w.Commit(Commit{Group: w.id, Member: "a", Generation: second, WithoutEpoch: true})()
	require.Equal(t, kerr.UnsupportedVersion.Code, code)
	fetch := func(member *string, epoch int32) error {
		return kerr.ErrorForCode(w.CheckFetches(t.Context(),
			[]*kmsg.OffsetFetchRequestGroup{{Group: w.id, MemberID: member, MemberEpoch: epoch}})[0])
	}
	require.Equal(t, []error{nil, nil, kerr.StaleMemberEpoch, kerr.UnknownMemberID},
		[]error{fetch(nil, -1), fetch(new("a"), second), fetch(new("a"), first), fetch(new("x"), second)})

	require.NoError(t, a.send(a.bare(leaveEpoch)))
	a.epoch = joinEpoch
	require.NoError(t, a.step())
	require.Equal(t, kerr.StaleMemberEpoch, w.commit("a", second, "t", 0), "from its former life")
}

func testBadHeartbeats(t *testing.T, w *world) {
	w.config.Consumer.MaxMembers = 1
	w.failOver()
	a := w.modern("a", "t")
	require.Equal(t, kerr.UnknownMemberID, a.send(a.bare(1)))
	type request = kmsg.ConsumerGroupHeartbeatRequest
	bad := func(want *kerr.Error, says string, change func(*request)) {
		t.Helper()
		b, before, writes := w.modern("b", "t"), w.describe(), w.writes.Load()
		r := b.full()
		change(r)
		require.Equal(t, want, b.send(r))
		require.Contains(t, *b.answer.ErrorMessage, says)
		require.Equal(t, []any{before, writes}, []any{w.describe(), w.writes.Load()}, "a refused request changes nothing")
	}
	bad(kerr.InvalidRequest, "GroupId", func(r *request) { r.Group = " " })
	bad(kerr.InvalidRequest, "MemberId", func(r *request) { r.MemberID = "" })
	bad(kerr.InvalidRequest, "MemberId", func(r *request) { r.MemberID = "\xff" })
	bad(kerr.InvalidRequest, "InstanceId", func(r *request) { r.InstanceID = new("") })
	bad(kerr.InvalidRequest, "RackId", func(r *request) { r.RackID = new("") })
	bad(kerr.InvalidRequest, "MemberEpoch", func(r *request) { r.MemberEpoch = -3 })
	bad(kerr.InvalidRequest, "InstanceId", func(r *request) { r.MemberEpoch = -2 })
	bad(kerr.InvalidRequest, "RebalanceTimeoutMs", func(r *request) { r.RebalanceTimeoutMillis = -1 })
	bad(kerr.InvalidRequest, "TopicPartitions", func(r *request) { r.Topics = make([]kmsg.ConsumerGroupHeartbeatRequestTopic, 1) })
	bad(kerr.InvalidRequest, "SubscribedTopicNames", func(r *request) { r.SubscribedTopicNames = nil })
	bad(kerr.InvalidRequest, "regular expression", func(r *request) {
		for i := range 2000 {
			r.SubscribedTopicNames = append(r.SubscribedTopicNames, fmt.Sprintf("%0249d", i))
		}
	})
	bad(kerr.UnsupportedAssignor, "uniform or range", func(r *request) { r.ServerAssignor = new("sticky") })
	for _, expression := range []string{"[", "a)(b", "(?=a)", strings.Repeat("a{1000}", 100)} {
		bad(kerr.InvalidRegularExpression, "RE2", func(r *request) { r.SubscribedTopicRegex = &expression })
	}
	a.join.Version, a.join.MemberID = 0, ""
	require.NoError(t, a.step())
	a.join.MemberID = *a.answer.MemberID
	w.settle([]int{4}, a)
	bad(kerr.GroupMaxSizeReached, "group.consumer.max.size", func(*request) {})
	bad(kerr.UnknownMemberID, "not a member", func(r *request) { r.MemberEpoch = 2 })
}

func testGroupConfig(t *testing.T, w *world) {
	set := func(heartbeat string) {
		_, err := w.PutGroupConfig(t.Context(), &ops.PutGroupConfigRequest{
			GroupID: w.id, Config: map[string]string{groupconfig.ConsumerTiming.HeartbeatInterval.Name: heartbeat,
				groupconfig.ConsumerTiming.AssignmentInterval.Name: "3000"},
		})
		require.NoError(t, err)
	}
	set("7000")
	a, b := w.modern("a", "t"), w.modern("b", "t")
	w.settle([]int{4}, a)
	require.EqualValues(t, 7000, a.answer.HeartbeatIntervalMillis)
	require.NoError(t, b.step())
	w.advance(2999 * time.Millisecond)
	w.idle()
	require.Equal(t, "Assigning", w.describe().State)
	w.advance(time.Millisecond)
	w.settle([]int{2, 2}, a, b)
	set("99000")
	w.eventually("the bound holds", func() bool {
		require.NoError(t, w.current().readConfigs())
		return a.step() == nil && a.answer.HeartbeatIntervalMillis == 15_000
	})
}

func testConsumerAdmin(t *testing.T, w *world) {
	a := w.modern("a", "t")
	w.settle([]int{4}, a)
	listed := func(r *kmsg.ListGroupsRequest) (found string) {
		for _, g := range w.List(t.Context(), r, func(int32, int64) bool { return true }).Groups {
			found += fmt.Sprint(g.GroupType, " ", g.ProtocolType, " ", g.GroupState)
		}
		return found
	}
	require.Equal(t, "consumer consumer Stable", listed(&kmsg.ListGroupsRequest{TypesFilter: []string{"Consumer"}}))
	require.Empty(t, listed(&kmsg.ListGroupsRequest{TypesFilter: []string{"classic"}})+
		listed(&kmsg.ListGroupsRequest{StatesFilter: []string{"Reconciling"}}))
	require.Equal(t, "Dead", w.Describe(t.Context(), &kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{w.id}}).Groups[0].State)
	remove := func() error {
		return kerr.ErrorForCode(w.Delete(t.Context(), &kmsg.DeleteGroupsRequest{Groups: []string{w.id}}).Groups[0].ErrorCode)
	}
	require.Equal(t, kerr.NonEmptyGroup, remove())
	require.NoError(t, a.send(a.bare(leaveEpoch)))
	require.Equal(t, "Empty", w.describe().State)
	require.NoError(t, remove())
	require.Equal(t, kerr.GroupIDNotFound.Code, w.describe().ErrorCode)
}
