package raftnode

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// MemberStatus describes one member as the leader sees it. If the member has not responded since this leader took
// office, only ID, Instance, Addr and Role are known.
type MemberStatus struct {
	ID        string
	Instance  string // ID of its data directory, in 32 hexadecimal digits
	Addr      string // raft address; empty until the configuration has it
	HTTPAddr  string // address for clients; empty if it advertises none
	HTTPSAddr string // the same for TLS
	Role      string // "voter" or "learner"
	Leader    bool
	// Reachable reports whether the member has responded recently. LastContact is the time since its last response, or
	// Unknown if there was none.
	Reachable   bool
	LastContact time.Duration
	// LastIndex, CommitIndex and AppliedIndex are from its last response.
	LastIndex, CommitIndex, AppliedIndex uint64
	ClockOffset                          time.Duration // its clock minus the leader's
	FeatureLevel                         uint64        // the highest that it supports
	DiskFreeBytes                        int64         // -1 when unknown
	Problem                              string        // why it is unreachable, stopped, lagging or not eligible to lead
	ProblemCode                          string        // identifies Problem or a wrong store
	Store                                StoreReport   // from its last response
	Release                              string
	CatchUp                              CatchUp
}

// ClusterStatus describes the cluster as its leader sees it.
type ClusterStatus struct {
	ClusterID, LeaderID string
	Term                uint64
	ConfigurationIndex  uint64 // index of the log entry with the committed configuration
	FeatureLevel        uint64 // the level that is in effect
	// FailuresTolerated is how many more voters can fail before the cluster loses its quorum. A voter whose log is
	// lagging counts as failed.
	FailuresTolerated int
	Clock             ClockStatus // as the leader sees it
	Members           []MemberStatus
}

// Cluster returns the status of the cluster and its members. On any node but the leader it returns ErrNotLeader.
func (n *Node) Cluster(ctx context.Context) (ClusterStatus, error) {
	term := n.leadership.activeTerm()
	if term == nil {
		return ClusterStatus{}, ErrNotLeader
	}
	_, index := n.fsm.Members()
	servers := n.servers()
	n.members.repollUnreachable(ctx, servers)
	s := ClusterStatus{
		ClusterID: n.identity.Load().Cluster.String(), LeaderID: n.config.NodeID, Term: term.term,
		ConfigurationIndex: index, FeatureLevel: n.fsm.FeatureLevel(),
		FailuresTolerated: n.members.failuresTolerated(servers), Clock: n.clocks.status(),
	}
	for _, server := range servers {
		s.Members = append(s.Members, n.memberStatus(server))
	}
	return s, nil
}

// repollTimeout bounds the delay that an unreachable member adds to Cluster.
const repollTimeout = 200 * time.Millisecond

// repollUnreachable polls again if the last poll of any member failed, so that a member that has started since then is
// not shown as down.
func (m *members) repollUnreachable(ctx context.Context, servers []raft.Server) {
	absent := slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return m.polls.of(s.ID).problem == "" })
	if len(absent) == 0 {
		return
	}
	m.pollUntil(ctx, repollTimeout, func(since time.Time) bool {
		return !slices.ContainsFunc(absent, func(s raft.Server) bool { return !m.polls.of(s.ID).attemptedAt.After(since) })
	})
}

// memberStatus returns the status of s: from a fresh report for this node, and from the last poll for any other.
func (n *Node) memberStatus(s raft.Server) MemberStatus {
	m := MemberStatus{ID: peer.NameOf(s.ID), Instance: peer.InstanceOf(s.ID), Addr: peer.AddrOf(s),
		Role: "learner", Reachable: n.members.isReachable(s.ID), LastContact: Unknown, DiskFreeBytes: -1}
	if s.Suffrage == raft.Voter {
		m.Role = "voter"
	}
	if s.ID == n.id() {
		m.Leader = true
		m.LastContact = 0
		own := n.report(n.self())
		m.fill(own)
		m.setProblem(cmp.Or(own.problem(), n.health.checkReachability().problem()))
		return m
	}
	p := n.members.polls.of(s.ID)
	var reported memberProblem
	if p.report != nil {
		m.LastContact = time.Since(p.respondedAt)
		m.ClockOffset = p.offset
		m.fill(p.report)
		reported = p.report.problem()
	}
	m.CatchUp = n.catchUps.progressOf(s.ID)
	// Only the most fundamental problem is shown.
	m.setProblem(cmp.Or(n.members.connectionProblem(&p), reported, n.replicationProblem(s, &p, m.CatchUp), n.health.forwardProblem(&p)))
	return m
}

// memberProblem is a member's problem in the status. The zero value means that the member has no problem.
type memberProblem struct {
	code    problem.Code
	message string
}

func (m *MemberStatus) setProblem(p memberProblem) {
	m.Problem = p.message
	m.ProblemCode = string(p.code)
	if p.message == "" && m.Store.Mismatch { // Store.Problem has the message
		m.ProblemCode = string(problem.WrongStore)
	}
}

// replicationProblem returns the problem of a member that needs the leader's state, or of a voter whose log is lagging.
func (n *Node) replicationProblem(s raft.Server, p *poll, progress CatchUp) memberProblem {
	switch lag := n.members.lag(s.ID); {
	case progress.Transfers > 0:
		return memberProblem{progress.code(), progress.describe()}
	case p.needsState:
		return memberProblem{problem.CatchingUp, "is catching up: it is about to be sent the leader's state"}
	case s.Suffrage == raft.Voter && lag >= n.members.unreachableAfter():
		return memberProblem{problem.NodeLagging,
			fmt.Sprintf("does not keep up: its log is missing entries that were committed %s ago", lag.Round(time.Second))}
	}
	return memberProblem{}
}

// fill copies the fields that a member reports about itself.
func (m *MemberStatus) fill(r *nodeReport) {
	m.HTTPAddr = r.HTTPAddr
	m.HTTPSAddr = r.HTTPSAddr
	m.FeatureLevel = r.FeatureLevel
	m.Release = r.Release
	m.DiskFreeBytes = r.DiskFree
	m.Store = r.Store
	m.LastIndex = r.LastIndex
	m.CommitIndex = r.CommitIndex
	m.AppliedIndex = r.AppliedIndex
}
