package group

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// One member joins, is given all, reads, and leaves.
func TestOneMember(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	h.gather(a)
	require.True(t, a.leads)
	require.NoError(t, a.beat())
	require.NoError(t, a.commit(5)())
	require.EqualValues(t, 5, h.plane.offset("g", 0))
	require.NoError(t, a.leave())
	require.Equal(t, empty, h.phase())
	require.Equal(t, kerr.UnknownMemberID, a.beat())
	require.Equal(t, kerr.UnknownMemberID, a.leave())
}

// A second member makes the first member rejoin, and both get their assignments.
func TestSecondMember(t *testing.T) {
	h := newCluster(t)
	a, b := h.consumer(), h.consumer()
	h.gather(a)
	joins := b.join()
	h.eventually("it rebalances", func() bool { return h.phase() == preparing })
	require.Equal(t, kerr.RebalanceInProgress, a.beat())
	require.NoError(t, a.commit(6)(), "what was read is committed before the member joins again")
	a.joined(a.join())
	b.joined(joins)
	require.True(t, a.leads && !b.leads)
	require.Len(t, a.members, 2)
	require.Empty(t, b.members)
	require.Equal(t, a.generation, b.generation)
	require.NoError(t, b.beat())
	require.Equal(t, kerr.RebalanceInProgress, b.commit(7)(), "it was given nothing yet")
	gets := b.sync()
	a.synced(a.sync())
	b.synced(gets)
	require.Equal(t, "for "+b.id, b.assignment)
}

// pair is a stable group of two, of which the first leads.
func pair(t *testing.T) (h *cluster, a, b *consumer) {
	h = newCluster(t)
	a, b = h.consumer(), h.consumer()
	h.gatherMore(a, b)
	require.True(t, a.leads)
	return h, a, b
}

// A member that is silent for the session timeout is removed, and the others rebalance.
func TestSilentMember(t *testing.T) {
	h, a, b := pair(t)
	h.advance(session - time.Second)
	require.NoError(t, b.beat())
	require.Equal(t, stable, h.phase())
	h.advance(time.Second)
	require.Equal(t, kerr.RebalanceInProgress, b.beat())
	h.gather(b)
	require.True(t, b.leads)
	require.Equal(t, kerr.UnknownMemberID, a.beat())
	h.advance(session)
	require.Equal(t, empty, h.phase())
}

// Members that do not rejoin within the rebalance timeout are removed, despite their heartbeats.
func TestRebalanceTimeout(t *testing.T) {
	h, a, b := pair(t)
	joins := a.join()
	h.waitJoined(1)
	for range 6 {
		require.Equal(t, kerr.RebalanceInProgress, b.beat())
		h.advance(rebalance / 6)
	}
	a.joined(joins)
	require.Len(t, a.members, 1)
	require.Equal(t, kerr.UnknownMemberID, b.beat())
}

// Members that send no SyncGroup are removed, even if the leader has sent the assignment.
func TestSyncTimeout(t *testing.T) {
	for _, missing := range []string{"leader", "follower"} {
		t.Run(missing, func(t *testing.T) {
			h, a, b := pair(t)
			joins := a.join()
			h.waitJoined(1)
			b.joined(b.join())
			a.joined(joins)
			there, away := a, b
			if missing == "leader" {
				there, away = b, a
			}
			gets := there.sync()
			h.eventually("it asks", func() bool { return look(h, func(g *group) bool { return g.members[there.id].synced }) })
			if missing == "follower" {
				there.synced(gets)
			}
			for range 6 {
				require.NoError(t, away.beat())
				require.NoError(t, there.beat())
				h.advance(rebalance / 6)
			}
			if missing == "leader" {
				require.Equal(t, kerr.RebalanceInProgress.Code, receive(t, gets).ErrorCode)
			}
			require.Equal(t, kerr.UnknownMemberID, away.beat())
			require.Equal(t, kerr.RebalanceInProgress, there.beat())
			h.gather(there)
		})
	}
}

// The leader rejoins to start a new assignment. A follower with unchanged metadata gets the current generation, and a follower with new
// metadata starts a rebalance.
func TestJoinAgain(t *testing.T) {
	h, a, b := pair(t)
	before := b.generation
	b.joined(b.join())
	require.Equal(t, before, b.generation)
	require.Equal(t, stable, h.phase())
	b.synced(b.sync())
	require.Equal(t, "for "+b.id, b.assignment)

	b.metadata = "t,u"
	joins := b.join()
	h.waitJoined(1)
	a.joined(a.join())
	b.joined(joins)
	require.Equal(t, before+1, b.generation)
	gets := b.sync()
	a.synced(a.sync())
	b.synced(gets)

	joins = a.join()
	h.waitJoined(1)
	require.Equal(t, preparing, h.phase())
	b.joined(b.join())
	a.joined(joins)
	require.Equal(t, before+2, b.generation)
}

// When the leader goes, the oldest member leads.
func TestLeaderLeaves(t *testing.T) {
	h := newCluster(t)
	a, b, c := h.consumer(), h.consumer(), h.consumer()
	h.gatherMore(a, b, c)
	require.NoError(t, a.leave())
	joins := c.join()
	h.waitJoined(1)
	b.joined(b.join())
	c.joined(joins)
	require.True(t, b.leads && !c.leads)
}

// Clients are given an id first, and the group does not wait for a client that never uses the id.
func TestPromisedID(t *testing.T) {
	h := newCluster(t)
	ask := func(version int16) *kmsg.JoinGroupResponse {
		r := h.consumer().joinRequest()
		r.Version = version
		return h.Join(t.Context(), Client{ID: "c"}, r)
	}
	given := ask(4)
	require.Equal(t, kerr.MemberIDRequired.Code, given.ErrorCode)
	require.True(t, strings.HasPrefix(given.MemberID, "c-"))
	require.Equal(t, empty, h.phase())
	require.Zero(t, ask(3).ErrorCode, "older ones join at once")

	a := h.consumer()
	joins := a.join()
	h.waitJoined(1)
	h.advance(session)
	a.joined(joins)
	require.Len(t, a.members, 1, "the one of version 3 was silent, the promised one never came")
	r := a.joinRequest()
	r.MemberID = given.MemberID
	require.Equal(t, kerr.UnknownMemberID.Code, h.Join(t.Context(), Client{}, r).ErrorCode)
}

// Members vote for protocols that all of them know.
func TestProtocols(t *testing.T) {
	h := newCluster(t)
	a, b, c := h.consumer(), h.consumer(), h.consumer()
	a.protocols = []string{"old", "range", "sticky"}
	b.protocols = []string{"sticky", "range"}
	c.protocols = []string{"new", "sticky", "range"}
	h.gatherMore(a, b, c)
	require.Equal(t, "sticky", look(h, func(g *group) string { return g.protocol }))

	d := h.consumer()
	d.protocols = []string{"old"}
	require.Equal(t, kerr.InconsistentGroupProtocol.Code, receive(t, d.join()).ErrorCode)
	r := h.consumer().joinRequest()
	r.ProtocolType = "connect"
	require.Equal(t, kerr.InconsistentGroupProtocol.Code, h.Join(t.Context(), Client{}, r).ErrorCode)
	s := a.syncRequest()
	s.Protocol = new("range")
	require.Equal(t, kerr.InconsistentGroupProtocol.Code, h.Sync(t.Context(), s).ErrorCode)
}

// The first rebalance waits for others, longer while members keep arriving, up to the rebalance timeout.
func TestInitialDelay(t *testing.T) {
	h := newCluster(t, func(c *Config) { c.InitialRebalanceDelay = 3 * time.Second })
	a, b := h.consumer(), h.consumer()
	first := a.join()
	h.waitJoined(1)
	h.advance(2 * time.Second)
	second := b.join()
	h.waitJoined(2)
	h.advance(time.Second)
	require.Equal(t, preparing, h.phase())
	h.advance(3 * time.Second)
	a.joined(first)
	b.joined(second)
	require.Len(t, a.members, 2)

	h = newCluster(t, func(c *Config) { c.InitialRebalanceDelay = 3 * time.Second })
	var joins []<-chan *kmsg.JoinGroupResponse
	for n := range int(rebalance / (2 * time.Second)) {
		require.Equal(t, n > 0, h.phase() == preparing)
		joins = append(joins, h.consumer().join())
		h.waitJoined(n + 1)
		h.advance(2 * time.Second)
	}
	for _, j := range joins {
		require.Zero(t, receive(t, j).ErrorCode)
	}
}

// A group's size is bounded, and the members must fit into a log entry.
func TestFullGroup(t *testing.T) {
	h := newCluster(t, func(c *Config) { c.MaxMembers = 2 })
	a, b := h.consumer(), h.consumer()
	h.gatherMore(a, b)
	require.Equal(t, kerr.GroupMaxSizeReached.Code, receive(t, h.consumer().join()).ErrorCode)
	require.NoError(t, a.beat())
	joins, c := a.join(), h.consumer()
	h.waitJoined(1)
	others := c.join()
	h.waitJoined(2)
	require.Equal(t, kerr.GroupMaxSizeReached.Code, receive(t, b.join()).ErrorCode, "others have come first")
	a.joined(joins)
	c.joined(others)

	h = newCluster(t)
	a, b = h.consumer(), h.consumer()
	a.metadata = strings.Repeat("m", maxGroupBytes/2)
	h.gather(a)
	b.metadata = a.metadata
	require.Equal(t, kerr.GroupMaxSizeReached.Code, receive(t, b.join()).ErrorCode)
	require.NoError(t, a.beat())
	a.joined(a.join())
	s := a.syncRequest()
	s.GroupAssignment[0].MemberAssignment = make([]byte, maxGroupBytes+1)
	require.Equal(t, kerr.UnknownServerError.Code, h.Sync(t.Context(), s).ErrorCode)
	require.Equal(t, kerr.RebalanceInProgress, a.beat())
}

// Some requests are invalid regardless of the group.
func TestBadRequests(t *testing.T) {
	h := newCluster(t)
	for name, c := range map[string]struct {
		change func(*kmsg.JoinGroupRequest)
		want   *kerr.Error
	}{
		"no group":       {func(r *kmsg.JoinGroupRequest) { r.Group = "" }, kerr.InvalidGroupID},
		"long group":     {func(r *kmsg.JoinGroupRequest) { r.Group = strings.Repeat("g", 1025) }, kerr.InvalidGroupID},
		"short session":  {func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 5999 }, kerr.InvalidSessionTimeout},
		"long session":   {func(r *kmsg.JoinGroupRequest) { r.SessionTimeoutMillis = 1800001 }, kerr.InvalidSessionTimeout},
		"no protocol":    {func(r *kmsg.JoinGroupRequest) { r.Protocols = nil }, kerr.InconsistentGroupProtocol},
		"no type":        {func(r *kmsg.JoinGroupRequest) { r.ProtocolType = "" }, kerr.InconsistentGroupProtocol},
		"unknown member": {func(r *kmsg.JoinGroupRequest) { r.MemberID = "x" }, kerr.UnknownMemberID},
		"another's":      {func(r *kmsg.JoinGroupRequest) { r.Group = "other" }, kerr.NotCoordinator},
	} {
		r := h.consumer().joinRequest()
		c.change(r)
		require.Equal(t, c.want, kerr.ErrorForCode(h.Join(t.Context(), Client{}, r).ErrorCode), name)
	}
}

// No member gets an assignment that is not stored yet.
func TestAssignmentIsStoredFirst(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	a.joined(a.join())
	reached, release := make(chan struct{}), make(chan struct{})
	h.plane.fail(func(any) (error, bool) {
		close(reached)
		<-release
		return nil, true
	})
	gets := a.sync()
	receive(t, reached)
	require.Empty(t, gets)
	require.Equal(t, completing, h.phase())
	h.plane.fail(nil)
	close(release)
	a.synced(gets)
}

// A write with an unknown outcome is repeated. A write that keeps being rejected makes the members rejoin.
func TestStateIsNotStored(t *testing.T) {
	h := newCluster(t)
	a := h.consumer()
	a.joined(a.join())
	h.plane.failTimes(2, ops.Errorf(ops.OutcomeUnknown, "test"), true)
	gets := a.sync()
	h.passTime(func() bool { return h.phase() == stable })
	a.synced(gets)

	a.joined(a.join())
	h.plane.failTimes(1000, ops.Errorf(ops.NoLeader, "test"), false)
	gets = a.sync()
	h.passTime(func() bool { return len(gets) > 0 })
	require.Equal(t, kerr.CoordinatorNotAvailable.Code, receive(t, gets).ErrorCode)
	require.Equal(t, kerr.RebalanceInProgress, a.beat())
	h.plane.fail(nil)
	h.gather(a)
}

// A request that nobody waits for any more does not stay.
func TestCallerGoes(t *testing.T) {
	h, a, _ := pair(t)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan *kmsg.JoinGroupResponse, 1)
	go func() { done <- h.Join(ctx, Client{}, a.joinRequest()) }()
	h.waitJoined(1)
	cancel()
	require.Equal(t, kerr.CoordinatorNotAvailable.Code, receive(t, done).ErrorCode)
	first, second := a.join(), a.join()
	select { // whichever came first is answered when the other comes
	case r := <-first:
		require.Equal(t, kerr.RebalanceInProgress.Code, r.ErrorCode)
	case r := <-second:
		require.Equal(t, kerr.RebalanceInProgress.Code, r.ErrorCode)
	case <-time.After(time.Minute):
		t.Fatal("an earlier request still waits")
	}
	h.waitJoined(1)
}
