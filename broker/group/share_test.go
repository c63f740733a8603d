package group

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func TestShareGroups(t *testing.T) {
	inWorlds(t, map[string]func(*testing.T, *world){
		"more members than partitions": testPartitionsAreRepeated,
		"added partitions":             testAddedPartitionsStartAtZero,
		"heartbeats":                   testShareHeartbeats,
		"bad input":                    testBadShareHeartbeats,
		"no other type":                testShareGroupKeepsItsType,
		"of another type":              testUsedGroupIsNoShareGroup,
		"offsets":                      testShareOffsetsNeedAnEmptyGroup,
		"config":                       testShareTiming,
		"first assignment":             testShareJoinWaitsForItsTarget,
	})
}

// sharer is a member of a share group as its client sees it.
type sharer struct {
	w      *world
	id     string
	topics []string
	epoch  int32
	has    []string // topic/partition, sorted
	answer *kmsg.ShareGroupHeartbeatResponse
}

func (w *world) sharer(id string) *sharer { return &sharer{w: w, id: id, topics: []string{w.id + "t"}} }

func (m *sharer) request(epoch int32) *kmsg.ShareGroupHeartbeatRequest {
	r := kmsg.NewPtrShareGroupHeartbeatRequest()
	r.GroupID, r.MemberID, r.MemberEpoch = m.w.id, m.id, epoch
	if epoch == 0 {
		r.SubscribedTopicNames = m.topics
	}
	return r
}

func (m *sharer) send(r *kmsg.ShareGroupHeartbeatRequest) error {
	m.answer = m.w.ShareHeartbeat(m.w.t.Context(), Client{m.w.id + m.id, "/127.0.0.1"}, r)
	if m.answer.ErrorCode != 0 {
		return kerr.ErrorForCode(m.answer.ErrorCode)
	}
	m.epoch = m.answer.MemberEpoch
	if m.answer.Assignment == nil {
		return nil
	}
	m.has = nil
	starts := m.w.starts()
	for _, t := range m.answer.Assignment.TopicPartitions {
		for _, p := range t.Partitions {
			m.has = append(m.has, fmt.Sprint(m.w.names[t.TopicID], "/", p))
			require.Less(m.w.t, int(p), len(starts), "a partition's row precedes its assignment")
		}
	}
	return nil
}

// starts are the start offsets of the group's rows.
func (w *world) starts() (offsets []int64) {
	rows, err := w.ShareOffsets(w.t.Context(), w.id)
	require.NoError(w.t, err)
	for _, r := range rows {
		offsets = append(offsets, r.StartOffset)
	}
	return offsets
}

func (w *world) describeShare() kmsg.ShareGroupDescribeResponseGroup {
	return w.DescribeShares(w.t.Context(), []string{w.id})[0]
}

// share has the members send heartbeats until all have the group's epoch, and the partitions have so many members each.
func (w *world) share(want []int, members ...*sharer) {
	w.t.Helper()
	w.eventually(fmt.Sprint("the partitions have ", want), func() bool {
		sharers, settled := map[string]int{}, true
		for _, m := range members {
			require.NoError(w.t, m.send(m.request(m.epoch)))
			for _, p := range m.has {
				sharers[p]++
			}
		}
		w.idle()
		d := w.describeShare()
		for _, m := range members {
			settled = settled && len(m.has) > 0 && m.epoch == d.GroupEpoch
		}
		var counts []int
		for _, p := range sortedKeys(sharers) {
			counts = append(counts, sharers[p])
		}
		slices.Sort(counts)
		return settled && slices.Equal(counts, want)
	})
}

func testPartitionsAreRepeated(t *testing.T, w *world) {
	var members []*sharer
	for i := range 9 {
		members = append(members, w.sharer(fmt.Sprint("m", i)))
	}
	w.share([]int{1, 1, 1, 1}, members[:2]...)
	w.share([]int{2, 2, 2, 3}, members...)
	before := w.describeShare()
	require.Equal(t, []any{"Stable", "simple", 9}, []any{before.GroupState, before.Assignor, len(before.Members)})

	w.failOver()
	w.share([]int{2, 2, 2, 3}, members...)
	require.Equal(t, before, w.describeShare(), "the next coordinator goes on without a new epoch")

	for _, m := range members[3:] {
		require.NoError(t, m.send(m.request(-1)))
	}
	w.share([]int{1, 1, 1, 1}, members[:3]...)
	clients, err := w.ListShareClients(t.Context(), &ops.ListShareClientsRequest{From: w.id, Limit: 3})
	require.NoError(t, err)
	require.Equal(t, []string{w.id + "m0", w.id + "m1", w.id + "m2"}, clients.ClientIDs)
	require.NotContains(t, clients.Next, w.id)
}

func testAddedPartitionsStartAtZero(t *testing.T, w *world) {
	a := w.sharer("a")
	w.share([]int{1, 1, 1, 1}, a)
	require.Equal(t, []int64{-1, -1, -1, -1}, w.starts())
	_, err := w.ClaimSharePartitions(t.Context(), &ops.ClaimSharePartitionsRequest{
		BrokerID: w.current().brokerID, BrokerEpoch: w.current().brokerEpoch,
		Partitions: []ops.ClaimSharePartition{{GroupID: w.id, TopicID: w.topics["t"], StartOffset: 7}},
	})
	require.NoError(t, err)
	w.topic("t", 5)
	w.share([]int{1, 1, 1, 1, 1}, a)
	require.Equal(t, []int64{7, -1, -1, -1, 0}, w.starts())
}

func testShareHeartbeats(t *testing.T, w *world) {
	a, b := w.sharer("a"), w.sharer("b")
	w.share([]int{1, 1, 1, 1}, a)
	previous, writes := a.epoch, w.writes.Load()
	require.NoError(t, a.send(a.request(a.epoch)))
	require.Equal(t, &kmsg.ShareGroupHeartbeatResponse{MemberID: new("a"), MemberEpoch: previous, HeartbeatIntervalMillis: 5000}, a.answer)
	require.Equal(t, writes, w.writes.Load(), "a heartbeat that changes nothing writes nothing")

	w.eventually("b has partitions although a has not given them up", func() bool {
		require.NoError(t, b.send(b.request(b.epoch)))
		return len(b.has) == 2
	})
	require.NoError(t, a.send(a.request(previous)))
	require.NoError(t, a.send(a.request(previous)), "the response was lost")
	require.Len(t, a.answer.Assignment.TopicPartitions[0].Partitions, 2)
	require.Equal(t, kerr.FencedMemberEpoch, a.send(a.request(a.epoch+1)))

	w.advance(30 * time.Second)
	require.NoError(t, a.send(a.request(a.epoch)))
	w.advance(16 * time.Second)
	require.Equal(t, kerr.UnknownMemberID, b.send(b.request(b.epoch)))
	w.share([]int{1, 1, 1, 1}, a)
}

func testShareJoinWaitsForItsTarget(t *testing.T, w *world) {
	w.config.Share.Default.AssignmentInterval = time.Second
	w.failOver()
	a := w.sharer("a")
	b := w.sharer("b")
	require.NoError(t, a.send(a.request(0)))
	require.Len(t, a.has, 4)

	joined := make(chan error, 1)
	go func() { joined <- b.send(b.request(0)) }()
	w.eventually("b is a member", func() bool { return len(w.describeShare().Members) == 2 })
	w.advance(time.Second)
	require.NoError(t, <-joined)
	require.Len(t, b.has, 2, "its target was due within the interval")

	w.failOver()
	require.NoError(t, b.send(b.request(b.epoch)))
	require.Nil(t, b.answer.Assignment, "the next coordinator does not repeat it")
	afterLoss := b.request(b.epoch)
	afterLoss.SubscribedTopicNames = b.topics
	require.NoError(t, b.send(afterLoss))
	require.NotNil(t, b.answer.Assignment)
}

func testBadShareHeartbeats(t *testing.T, w *world) {
	a := w.sharer("a")
	require.Equal(t, kerr.UnknownMemberID, a.send(a.request(3)), "it joins again")
	require.Equal(t, kerr.GroupIDNotFound, a.send(a.request(-1)))
	for problem, spoil := range map[string]func(*kmsg.ShareGroupHeartbeatRequest){
		"MemberId":             func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberID = " " },
		"GroupId":              func(r *kmsg.ShareGroupHeartbeatRequest) { r.GroupID = "" },
		"RackId":               func(r *kmsg.ShareGroupHeartbeatRequest) { r.RackID = new("") },
		"MemberEpoch":          func(r *kmsg.ShareGroupHeartbeatRequest) { r.MemberEpoch = -2 },
		"SubscribedTopicNames": func(r *kmsg.ShareGroupHeartbeatRequest) { r.SubscribedTopicNames = []string{} },
	} {
		r := a.request(0)
		spoil(r)
		require.Equal(t, kerr.InvalidRequest, a.send(r), problem)
		require.Contains(t, *a.answer.ErrorMessage, problem)
	}
	require.Equal(t, kerr.GroupIDNotFound.Code, w.describeShare().ErrorCode)

	w.config.Share.MaxMembers = 1
	w.failOver()
	b := w.sharer("b")
	require.NoError(t, a.send(a.request(0)))
	require.Equal(t, kerr.GroupMaxSizeReached, b.send(b.request(0)))
	require.Contains(t, *b.answer.ErrorMessage, "group.share.max.size")
}

func testShareGroupKeepsItsType(t *testing.T, w *world) {
	a := w.sharer("a")
	require.NoError(t, a.send(a.request(0)))
	for _, state := range []string{"Stable", "Empty"} {
		require.Equal(t, kerr.GroupIDNotFound, w.modern("b", "t").step())
		classic := w.legacy(false, 4)
		classic.join()
		require.Equal(t, kerr.InconsistentGroupProtocol.Code, (<-classic.joining).ErrorCode)
		require.Equal(t, kerr.GroupIDNotFound, w.commit("", -1, "t", 0))
		require.Equal(t, kerr.GroupIDNotFound.Code, w.describe().ErrorCode)
		require.Equal(t, "Dead", w.Describe(t.Context(), &kmsg.DescribeGroupsRequest{Groups: []string{w.id}}).Groups[0].State)
		require.Equal(t, []int16{0}, w.CheckFetches(t.Context(), []*kmsg.OffsetFetchRequestGroup{{Group: w.id}}))
		code, _ := w.Coordinator.DeleteOffsets(t.Context(), w.id, nil)
		require.Equal(t, kerr.GroupIDNotFound.Code, code)
		left := w.LeaveGroup(t.Context(), &kmsg.LeaveGroupRequest{Group: w.id, MemberID: "a"})
		require.Equal(t, kerr.UnknownMemberID.Code, left.ErrorCode)

		listed := w.List(t.Context(), &kmsg.ListGroupsRequest{TypesFilter: []string{"Share"}}, func(int32, int64) bool { return true })
		want := kmsg.ListGroupsResponseGroup{Group: w.id, ProtocolType: "share", GroupState: state, GroupType: "share"}
		require.Equal(t, []kmsg.ListGroupsResponseGroup{want}, listed.Groups)
		if state == "Stable" {
			require.NoError(t, a.send(a.request(-1)))
			w.failOver()
		}
	}
}

func testUsedGroupIsNoShareGroup(t *testing.T, w *world) {
	a := w.sharer("a")
	require.NoError(t, w.commit("", -1, "t", 0))
	require.Equal(t, kerr.GroupIDNotFound, a.send(a.request(0)))
	w.failOver() // the next coordinator has not seen the commit
	require.Equal(t, kerr.GroupIDNotFound, a.send(a.request(0)))
	w.trash("t") // nor does get-offsets show it now
	require.Equal(t, kerr.GroupIDNotFound, a.send(a.request(0)))
	kind, _ := w.stored()
	require.Empty(t, kind)
}

func testShareOffsetsNeedAnEmptyGroup(t *testing.T, w *world) {
	at := func(id store.TopicID, partition int32, start int64) []ops.AlterSharePartition {
		return []ops.AlterSharePartition{{TopicID: id, Partition: partition, StartOffset: start}}
	}
	outcome := func(code int16, each []int16) []int16 { return append([]int16{code}, each...) }
	ctx, id := t.Context(), w.topics["t"]
	require.Equal(t, []int16{kerr.GroupIDNotFound.Code}, outcome(w.DeleteShareOffsets(ctx, w.id, at(id, 0, 0))))
	require.Equal(t, []int16{0, 0, kerr.UnknownTopicOrPartition.Code},
		outcome(w.ResetShareOffsets(ctx, w.id, append(at(id, 0, 5), at(missingTopic, 0, 5)...))))
	require.Equal(t, "Empty", w.describeShare().GroupState)

	a := w.sharer("a")
	w.share([]int{1, 1, 1, 1}, a)
	deleted := func() int16 {
		return w.Delete(ctx, &kmsg.DeleteGroupsRequest{Groups: []string{w.id}}).Groups[0].ErrorCode
	}
	require.Equal(t, []int16{kerr.NonEmptyGroup.Code}, outcome(w.ResetShareOffsets(ctx, w.id, at(id, 0, 9))))
	require.Equal(t, []int16{kerr.NonEmptyGroup.Code}, outcome(w.DeleteShareOffsets(ctx, w.id, at(id, 0, 0))))
	require.Equal(t, kerr.NonEmptyGroup.Code, deleted())

	require.NoError(t, a.send(a.request(-1)))
	require.Equal(t, []int16{0, 0}, outcome(w.DeleteShareOffsets(ctx, w.id, at(id, 3, 0))))
	require.Equal(t, []int64{5, 0, 0}, w.starts())
	w.share([]int{1, 1, 1, 1}, w.sharer("b"))
	w.advance(time.Minute)
	require.Zero(t, deleted())
	require.Empty(t, w.starts())
}

func testShareTiming(t *testing.T, w *world) {
	config := map[string]string{groupconfig.ShareTiming.HeartbeatInterval.Name: "99000",
		groupconfig.ConsumerTiming.HeartbeatInterval.Name: "6000"}
	_, err := w.PutGroupConfig(t.Context(), &ops.PutGroupConfigRequest{GroupID: w.id, Config: config})
	require.NoError(t, err)
	a := w.sharer("a")
	w.share([]int{1, 1, 1, 1}, a)
	require.EqualValues(t, 15_000, a.answer.HeartbeatIntervalMillis)
}

func TestShareSettings(t *testing.T) {
	c := DefaultShareConfig()
	require.NoError(t, c.Validate())
	require.Equal(t, ShareSettings{LockDuration: 30 * time.Second, DeliveryLimit: 5, MaxLocks: 2000, Renew: true}, c.Settings(nil))
	config := map[string]string{
		groupconfig.ShareLockDuration.Name: "1", groupconfig.ShareDeliveryLimit.Name: "3",
		groupconfig.ShareMaxLocks.Name: "99999", groupconfig.ShareRenew.Name: "false",
		groupconfig.ShareIsolationLevel.Name: "read_committed", groupconfig.ShareAutoOffsetReset.Name: "by_duration:P1DT1.5S",
	}
	reset := groupconfig.OffsetReset{ByDuration: true, Duration: 24*time.Hour + 1500*time.Millisecond}
	require.Equal(t, ShareSettings{15 * time.Second, 3, 4000, reset, true, false}, c.Settings(config), "within the bounds")
	c.Max.MaxLocks = 99
	require.ErrorContains(t, c.Validate(), "Max.MaxLocks")
}
