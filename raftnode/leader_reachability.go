package raftnode

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// Raft uses only the connections that the leader opens. So a leader whose own port is blocked remains the leader,
// although no follower can forward to it. Followers therefore test that direction, and report the result when the leader
// polls them.

// cutOffAfter is how long every attempt to connect to the leader must fail before a follower reports it.
const cutOffAfter = 2 * time.Second

// cutOff is a follower's report that it cannot connect to the leader of a term.
type cutOff struct {
	Term    uint64          `json:"term"`
	Reaches []raft.ServerID `json:"reaches,omitempty"` // the voters to which it can connect
}

// probeLeader tests every pollInterval whether this node can connect to the leader, and keeps members.cutOff up to date,
// until the node stops. After a failed probe it also probes the other voters, because the leader needs that information
// to choose a successor.
func (m *members) probeLeader() {
	ticker := time.NewTicker(m.config.pollInterval)
	defer ticker.Stop()
	var failing leaderInfo // the leader that the last probe did not reach
	var since time.Time
	for wake.Wait(m.ctx, ticker.C) == nil {
		leader := m.leadership.knownLeader()
		began := time.Now()
		var reached []raft.ServerID
		switch {
		case leader.id == "" || leader.id == m.id():
		case leader == failing:
			reached = m.probe(m.otherServers(voters(m.servers())))
		default:
			reached = m.probe([]raft.Server{{ID: leader.id}})
		}
		switch {
		case leader.id == "" || leader.id == m.id() || slices.Contains(reached, leader.id):
			failing = leaderInfo{}
			m.cutOff.Store(nil)
		case leader != failing:
			failing = leader
			since = began
			m.cutOff.Store(nil)
		case time.Since(since) >= cutOffAfter:
			m.cutOff.Store(&cutOff{leader.term, reached})
		}
	}
}

// probe returns the servers that complete a handshake. The connections are new, because a firewall may spare established ones.
func (m *members) probe(servers []raft.Server) []raft.ServerID {
	ctx, cancel := context.WithTimeout(m.ctx, controlTimeout)
	defer cancel()
	reached := inParallel(servers, func(s raft.Server) raft.ServerID {
		conn, err := m.dialMember(ctx, s.ID, peer.KindControl)
		if err != nil {
			return ""
		}
		conn.Close()
		return s.ID
	})
	return slices.DeleteFunc(reached, func(id raft.ServerID) bool { return id == "" })
}

// isCutOff reports whether the member responded to the last poll, and reported that it cannot connect to the leader of
// term.
func (p *poll) isCutOff(term uint64) bool {
	return p.problem == "" && p.report != nil && p.report.CutOff != nil && p.report.CutOff.Term == term
}

// cutOffVoters returns the voters that cannot connect to this leader, each mapped to the voters that it can connect to.
func (m *members) cutOffVoters() map[raft.ServerID][]raft.ServerID {
	all := map[raft.ServerID][]raft.ServerID{}
	for _, s := range m.otherServers(voters(m.servers())) {
		if p := m.polls.of(s.ID); p.isCutOff(m.raft.CurrentTerm()) {
			all[s.ID] = p.report.CutOff.Reaches
		}
	}
	return all
}

// checkReachability returns a reason to yield if a quorum of the voters cannot connect to this leader. A minority is not
// enough: the fault may be its own, and it could not elect a successor without this node's vote, which it cannot
// request.
func (h *health) checkReachability() *unfitReason {
	var names []string
	for id := range h.members.cutOffVoters() {
		names = append(names, peer.NameOf(id))
	}
	if len(names) <= len(voters(h.servers()))/2 {
		return nil
	}
	slices.Sort(names)
	return &unfitReason{unfitUnreachable, fmt.Sprintf("%s: nodes %s cannot connect to it", portBlocked, strings.Join(names, ", ")), false}
}

// hasConnectedQuorum reports whether the voter id forms a quorum with other voters that are cut off from this leader and
// have connectivity with it in both directions. Any other successor could lose its election or be as unreachable as this
// node, and leadership would move back and forth.
func (m *members) hasConnectedQuorum(id raft.ServerID) bool {
	reaches := m.cutOffVoters()
	linked := count(reaches[id], func(other raft.ServerID) bool { return slices.Contains(reaches[other], id) })
	return 1+linked > len(voters(m.servers()))/2
}

// portBlocked is the start of the status message for a node that is running, but that others cannot connect to.
const portBlocked = "its raft port is unreachable"

// connectionProblem returns the problem of a member whose last poll has failed. If the member has recently connected to the leader, the
// member is running, and only its raft port is blocked.
func (m *members) connectionProblem(p *poll) memberProblem {
	switch {
	case p.problem == "":
		return memberProblem{}
	case p.calledAt.Before(p.absence.since) || time.Since(p.calledAt) >= m.unreachableAfter():
		return memberProblem{problem.NodeUnreachable, p.problem}
	}
	return memberProblem{problem.RaftPortUnreachable, portBlocked + ", although it runs and connects to the leader: " + p.problem}
}

// forwardProblem returns the problem of a member that cannot connect to this leader. If a quorum cannot connect, the problem is reported
// for the leader instead.
func (h *health) forwardProblem(p *poll) memberProblem {
	if !p.isCutOff(h.raft.CurrentTerm()) || h.checkReachability() != nil {
		return memberProblem{}
	}
	return memberProblem{problem.LeaderUnreachable, "cannot connect to the leader's raft port, so it cannot forward requests"}
}
