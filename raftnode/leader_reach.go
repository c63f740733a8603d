package raftnode

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// Raft uses only the connections that the leader opens. So a leader whose own port is blocked stays in office, although no
// follower can forward to it. Followers therefore test that direction, and report the result when the leader polls them.

// cutOffAfter is how long every attempt to connect to the leader must fail before a follower reports it.
const cutOffAfter = 2 * time.Second

// cutOff is a follower's report that it cannot connect to the leader of a term.
type cutOff struct {
	Term    uint64          `json:"term"`
	Reaches []raft.ServerID `json:"reaches,omitempty"` // the voters to which it can connect
}

// probeLeader keeps members.cutOff up to date until the node is closed.
func (m *members) probeLeader() {
	ticker := time.NewTicker(m.config.pollInterval)
	defer ticker.Stop()
	var failing elected // the leader that the last probe did not reach
	var since time.Time
	for wake.Wait(m.ctx, ticker.C) == nil {
		leader := m.leadership.known()
		began := time.Now()
		var reached []raft.ServerID
		switch {
		case leader.id == "" || leader.id == m.id():
		case leader == failing:
			reached = m.probe(m.others(voters(m.servers())))
		default:
			reached = m.probe([]raft.Server{{ID: leader.id}})
		}
		switch {
		case leader.id == "" || leader.id == m.id() || slices.Contains(reached, leader.id):
			failing = elected{}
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

// isCutOff reports whether the member responded to the last poll, and said that it cannot connect to the leader of the term.
func (p *poll) isCutOff(term uint64) bool {
	return p.problem == "" && p.report != nil && p.report.CutOff != nil && p.report.CutOff.Term == term
}

// cutOffVoters has the voters that cannot connect to this leader, each with the voters to which it can.
func (m *members) cutOffVoters() map[raft.ServerID][]raft.ServerID {
	all := map[raft.ServerID][]raft.ServerID{}
	for _, s := range m.others(voters(m.servers())) {
		if p := m.polls.of(s.ID); p.isCutOff(m.raft.CurrentTerm()) {
			all[s.ID] = p.report.CutOff.Reaches
		}
	}
	return all
}

// unreachableUnfit needs a majority of all voters. Fewer may be at fault themselves, and could not elect a successor without
// the vote of this node, which they cannot ask for.
func (h *health) unreachableUnfit() *unfit {
	var names []string
	for id := range h.members.cutOffVoters() {
		names = append(names, peer.NameOf(id))
	}
	if len(names) <= len(voters(h.servers()))/2 {
		return nil
	}
	slices.Sort(names)
	return &unfit{unfitUnreachable, fmt.Sprintf("%s: nodes %s cannot connect to it", portBlocked, strings.Join(names, ", ")), false}
}

// linksMajority reports whether a voter that is cut off from this leader forms a majority with others that are, to which it can
// connect and which can connect to it. Any other successor could lose its election or be as unreachable as this node, and the
// leadership would go back and forth.
func (m *members) linksMajority(id raft.ServerID) bool {
	reaches := m.cutOffVoters()
	linked := count(reaches[id], func(other raft.ServerID) bool { return slices.Contains(reaches[other], id) })
	return 1+linked > len(voters(m.servers()))/2
}

// portBlocked begins the problem of a node that runs, but to which others cannot connect.
const portBlocked = "its raft port is unreachable"

// portProblem is empty unless the member does not respond to this leader, and yet calls it.
func (m *members) portProblem(p *poll) string {
	if p.problem == "" || p.called.Before(p.absence.since) || time.Since(p.called) >= m.silentAfter() {
		return ""
	}
	return portBlocked + ", although it runs and connects to the leader: " + p.problem
}

// forwardProblem is empty unless the member cannot connect to this leader. If most voters cannot, it is the leader's problem.
func (h *health) forwardProblem(p *poll) string {
	if !p.isCutOff(h.raft.CurrentTerm()) || h.unreachableUnfit() != nil {
		return ""
	}
	return "cannot connect to the leader's raft port, so it cannot forward requests"
}
