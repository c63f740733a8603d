package raftnode

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// Raft accepts a new leader only after it has stored that leader's term. A node whose disk hangs therefore misses every
// election, including the one that replaces it. It can still forward requests, and its broker must do so to move its
// clients elsewhere. So such a node asks the other members who the leader is.

// discoveryTimeout bounds one query of all members, so that a member that is down does not delay it for long.
const discoveryTimeout = 500 * time.Millisecond

// DiskHangs reports whether a write to this node's raft log has taken longer than Config.LeaderSlowDisk.
func (n *Node) DiskHangs() bool { return n.health.diskHangs(time.Now()) }

// discoverLeader updates leadership.reportedLeader in the background while the disk hangs, with one query at a time. It
// clears the field once the disk works again.
func (h *health) discoverLeader(w *monitorState, now time.Time) {
	if !h.diskHangs(now) {
		h.leadership.reportedLeader.Store(nil)
		return
	}
	if !w.discovering.CompareAndSwap(false, true) {
		return
	}
	h.spawn(func() {
		defer w.discovering.Store(false)
		defer sleep.For(h.ctx, discoveryTimeout/2)
		leader := h.members.queryLeader()
		if before := h.leadership.reportedLeader.Load(); leader.id != "" && (before == nil || *before != leader) {
			h.leadership.reportedLeader.Store(&leader)
			h.leadership.leaderChanged.Wake()
		}
	})
}

// queryLeader asks all other members for their role, and returns the one that claims to be the leader in the highest
// term. It returns the zero value if none does.
func (m *members) queryLeader() (leader leaderInfo) {
	ctx, cancel := context.WithTimeout(m.ctx, discoveryTimeout)
	defer cancel()
	claims := inParallel(m.otherServers(m.servers()), func(s raft.Server) leaderInfo {
		response, err := m.askMember(ctx, s.ID, controlRequest{Verb: verbReport})
		if err != nil || response.Report.Role != roleNames[raft.Leader] {
			return leaderInfo{}
		}
		return leaderInfo{s.ID, response.Report.Term}
	})
	for _, claim := range claims {
		if claim.term > leader.term {
			leader = claim
		}
	}
	return leader
}

// knownLeader returns the leader according to raft. It returns the one that discoverLeader found instead if that has a
// later term, or if raft knows none. The ID is empty if no leader is known.
func (l *leadership) knownLeader() leaderInfo {
	_, id := l.raft.LeaderWithID()
	own := leaderInfo{id, l.raft.CurrentTerm()}
	if reported := l.reportedLeader.Load(); reported != nil && (reported.term > own.term || own.id == "") {
		return *reported
	}
	return own
}
