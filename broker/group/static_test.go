package group

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// A static member that restarts gets its previous partitions without a rebalance. The old member id is fenced.
func TestStaticRestart(t *testing.T) {
	for _, version := range []int16{8, 9} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			h := newCluster(t)
			a, b := h.static("a"), h.static("b")
			h.gatherMore(a, b)
			for _, c := range []*consumer{a, b} {
				old := *c
				c.id, c.version = "", version
				answer := receive(t, c.join())
				require.Zero(t, answer.ErrorCode)
				require.Equal(t, old.generation, answer.Generation)
				require.NotEqual(t, old.id, answer.MemberID)
				if old.leads && version == 9 {
					require.True(t, answer.SkipAssignment)
					require.Equal(t, answer.MemberID, answer.LeaderID)
					require.Len(t, answer.Members, 2)
				} else {
					require.False(t, answer.SkipAssignment)
					require.NotEqual(t, answer.MemberID, answer.LeaderID, "it is not to share out")
					require.Empty(t, answer.Members)
				}
				c.id, c.leads = answer.MemberID, false
				c.synced(c.sync())
				require.Equal(t, old.assignment, c.assignment)
				require.Equal(t, kerr.FencedInstanceID, old.beat())
				require.Equal(t, kerr.FencedInstanceID, old.commit(1)())
				require.Equal(t, kerr.FencedInstanceID, old.leave())
				require.Equal(t, kerr.FencedInstanceID.Code, receive(t, old.join()).ErrorCode)
				require.NoError(t, c.beat())
			}
			require.Equal(t, stable, h.phase())
			next := h.next()
			require.NoError(t, next.as(a).beat(), "the new id is stored")
		})
	}
}

// An absent static member is kept for the session timeout, even through a rebalance.
func TestStaticMemberAway(t *testing.T) {
	h := newCluster(t)
	a, b := h.static("a"), h.static("b")
	h.gatherMore(a, b)
	joins := a.join()
	h.waitJoined(1)
	for range 6 {
		require.Equal(t, kerr.RebalanceInProgress, b.beat())
		h.advance(rebalance / 6)
	}
	a.joined(joins)
	require.Len(t, a.members, 2)
	r := kmsg.NewPtrLeaveGroupRequest()
	r.Version, r.Group = 3, "g"
	r.Members = []kmsg.LeaveGroupRequestMember{{InstanceID: new("b")}, {InstanceID: new("c")}}
	left := h.LeaveGroup(t.Context(), r)
	require.Zero(t, left.Members[0].ErrorCode, "an administrator names the instance alone")
	require.Equal(t, kerr.UnknownMemberID.Code, left.Members[1].ErrorCode)
	require.Equal(t, kerr.RebalanceInProgress, a.beat())
}

// The leader stays the leader, even when an older member returns.
func TestLeaderStays(t *testing.T) {
	h := newCluster(t)
	a, b := h.static("a"), h.static("b")
	h.gatherMore(a, b)
	b.metadata = "u"
	joins := b.join()
	h.waitJoined(1)
	for range 6 {
		require.Equal(t, kerr.RebalanceInProgress, a.beat())
		h.advance(rebalance / 6)
	}
	b.joined(joins)
	require.True(t, b.leads)
	joins = b.join() // it says nothing new, and is told how things stand
	b.joined(joins)
	a.metadata = "u"
	joins = a.join()
	h.waitJoined(1)
	b.joined(b.join())
	a.joined(joins)
	require.True(t, b.leads && !a.leads)
	a.synced(func() <-chan *kmsg.SyncGroupResponse {
		gets := a.sync()
		s := b.syncRequest()
		s.GroupAssignment = s.GroupAssignment[1:]
		require.Equal(t, a.id, b.members[0].MemberID)
		require.Zero(t, h.Sync(t.Context(), s).ErrorCode)
		return gets
	}())
	require.Empty(t, a.assignment, "the leader has left it out, and what it had is not its own any more")
}

// After a write with an unknown outcome, a returning static member starts a rebalance: the write with the old member id may still arrive,
// and must find a later generation.
func TestStaticRestartInDoubt(t *testing.T) {
	h := newCluster(t)
	a := h.static("a")
	a.joined(a.join())
	h.plane.failTimes(1, ops.Errorf(ops.OutcomeUnknown, "test"), true)
	gets := a.sync()
	h.passTime(func() bool { return h.phase() == stable })
	a.synced(gets)
	before := a.generation
	a.id = ""
	h.gather(a)
	require.Equal(t, before+1, a.generation)
}
