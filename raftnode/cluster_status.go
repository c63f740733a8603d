package raftnode

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/raftnode/peer"
)

// MemberStatus is one node of the cluster as the leader knows it. Of one that has
// not answered since it leads, only ID, Instance, Addr and Role are known.
type MemberStatus struct {
	ID        string
	Instance  string // 32 hexadecimal digits: its data directory
	Addr      string // of its raft port, empty until it is written down
	HTTPAddr  string // where clients reach it, empty when it does not say
	HTTPSAddr string // the same over TLS
	Role      string // "voter" or "learner"
	Leader    bool
	// Reachable says whether it answered lately; LastContact is the time since it
	// did, Unknown when it never has.
	Reachable   bool
	LastContact time.Duration
	// LastIndex, CommitIndex and AppliedIndex are as it last answered.
	LastIndex, CommitIndex, AppliedIndex uint64
	ClockOffset                          time.Duration // its clock less the leader's
	FeatureLevel                         uint64        // that it supports
	DiskFreeBytes                        int64         // -1 when unknown
	Problem                              string        // why it does not answer, has stopped, does not keep up or is not fit to lead
	Store                                StoreReport   // as it last answered
}

// ClusterStatus is the cluster as its leader knows it.
type ClusterStatus struct {
	ClusterID, LeaderID string
	Term                uint64
	ConfigurationIndex  uint64 // of the log entry that holds the members
	FeatureLevel        uint64 // of the state
	// FailuresTolerated is how many more voters may fail now without the cluster
	// losing its majority. One whose log does not keep up counts as failed.
	FailuresTolerated int
	Clock             ClockStatus // as the leader sees it
	Members           []MemberStatus
}

// Cluster is what the leader knows of the members. Error: ErrNotLeader.
func (n *Node) Cluster(ctx context.Context) (ClusterStatus, error) {
	leads := n.leadership.leading()
	if leads == nil {
		return ClusterStatus{}, ErrNotLeader
	}
	_, index := n.fsm.Members()
	servers := n.servers()
	n.members.askAbsentAgain(ctx, servers)
	s := ClusterStatus{
		ClusterID: n.identity.Load().Cluster.String(), LeaderID: n.config.NodeID, Term: leads.term,
		ConfigurationIndex: index, FeatureLevel: n.fsm.FeatureLevel(),
		FailuresTolerated: n.members.tolerated(servers), Clock: n.clocks.status(),
	}
	for _, server := range servers {
		s.Members = append(s.Members, n.memberStatus(server))
	}
	return s, nil
}

// askAbsentTimeout is what a member that does not respond adds to the time of a status.
const askAbsentTimeout = 200 * time.Millisecond

// askAbsentAgain keeps a member that has started since the last poll from being shown as down.
func (m *members) askAbsentAgain(ctx context.Context, servers []raft.Server) {
	absent := slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return m.polls.of(s.ID).problem == "" })
	if len(absent) == 0 {
		return
	}
	m.askNow(ctx, askAbsentTimeout, func(since time.Time) bool {
		return !slices.ContainsFunc(absent, func(s raft.Server) bool { return !m.polls.of(s.ID).asked.After(since) })
	})
}

func (n *Node) memberStatus(s raft.Server) MemberStatus {
	m := MemberStatus{ID: peer.NameOf(s.ID), Instance: peer.InstanceOf(s.ID), Addr: peer.AddrOf(s),
		Role: "learner", Reachable: n.members.reachable(s.ID), LastContact: Unknown, DiskFreeBytes: -1}
	if s.Suffrage == raft.Voter {
		m.Role = "voter"
	}
	if s.ID == n.id() {
		m.Leader = true
		m.LastContact = 0
		m.fill(n.report(n.self()))
		if reason := n.health.unreachableUnfit(); reason != nil {
			m.Problem = cmp.Or(m.Problem, reason.why)
		}
		return m
	}
	p := n.members.polls.of(s.ID)
	if p.report != nil {
		m.LastContact = time.Since(p.at)
		m.ClockOffset = p.offset
		m.fill(p.report)
	}
	if lag := n.members.lag(s.ID); m.Problem == "" && m.Role == "voter" && lag >= n.members.silentAfter() {
		m.Problem = fmt.Sprintf("does not keep up: its log lacks what was committed %s ago", lag.Round(time.Second))
	}
	m.Problem = cmp.Or(n.members.portProblem(&p), p.problem, m.Problem, n.health.forwardProblem(&p))
	return m
}

func (m *MemberStatus) fill(r *nodeReport) {
	m.HTTPAddr = r.HTTPAddr
	m.HTTPSAddr = r.HTTPSAddr
	m.Problem = r.Problem
	m.FeatureLevel = r.FeatureLevel
	m.DiskFreeBytes = r.DiskFree
	m.Store = r.Store
	m.LastIndex = r.LastIndex
	m.CommitIndex = r.CommitIndex
	m.AppliedIndex = r.AppliedIndex
	if m.Problem == "" && r.Unfit != "" {
		m.Problem = "not fit to lead: " + string(r.Unfit)
	}
}
