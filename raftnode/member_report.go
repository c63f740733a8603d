package raftnode

import (
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/release"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/store"
)

// nodeReport is a node's response to verbReport: its own status, and its view of the cluster. Nodes of different
// releases exchange it as JSON.
type nodeReport struct {
	peer.Party
	HTTPAddr  string `json:"http_addr,omitempty"`
	HTTPSAddr string `json:"https_addr,omitempty"`
	Problem   string `json:"problem,omitempty"` // why the node, or its broker, has stopped
	Removed   bool   `json:"removed,omitempty"`

	Role         string        `json:"role"`
	Term         uint64        `json:"term"`
	Leader       raft.ServerID `json:"leader,omitempty"`
	LastIndex    uint64        `json:"last_index"`
	CommitIndex  uint64        `json:"commit_index"`
	AppliedIndex uint64        `json:"applied_index"`
	FeatureLevel uint64        `json:"feature_level"` // the highest that it supports
	ClockMs      int64         `json:"clock_ms"`
	SteadyMs     int64         `json:"steady_ms"` // time since its clock last jumped
	DiskFree     int64         `json:"disk_free_bytes"`
	Unfit        unfitKind     `json:"unfit,omitempty"`       // why it should not be the leader
	Unread       bool          `json:"unread,omitempty"`      // it has no readers: see readActivity
	Checkpoints  []checkpoint  `json:"checkpoints,omitempty"` // its most recent state digests

	CutOff *cutOff `json:"cut_off,omitempty"`

	ProblemCode problem.Code `json:"problem_code,omitempty"` // identifies Problem

	Release       string        `json:"release,omitempty"`
	TypicalAppend time.Duration `json:"typical_append_ns,omitempty"` // to its raft log; 0 if unknown

	Store      StoreReport `json:"object_store,omitzero"`
	MayNotForm bool        `json:"may_not_form,omitempty"` // Config.MayForm has not agreed; only meaningful without a cluster

	Peers []Peer `json:"peers,omitempty"` // its Config.Peers
	// Servers is the committed configuration, or the latest one if the node knows no committed one yet. A node that
	// joined because of an uncommitted configuration would count as removed if that were rolled back.
	Servers []server         `json:"servers,omitempty"`
	Doubt   *store.TierDoubt `json:"tier_doubt,omitempty"` // its rollback note, which joining nodes copy
	// Caller is the membership status of the node that requested the report.
	Caller membershipStatus `json:"caller,omitempty"`
}

// stableFor returns the time since the node's clock last jumped.
func (r *nodeReport) stableFor() time.Duration {
	return time.Duration(r.SteadyMs) * time.Millisecond
}

// server is one member of raft's configuration, as it appears in a nodeReport.
type server struct {
	ID    raft.ServerID `json:"id"`
	Addr  string        `json:"addr"`
	Voter bool          `json:"voter"`
}

// leader returns the name and address of the leader that the report names. It returns false if there is none, or its
// address is not usable.
func (r *nodeReport) leader() (Peer, bool) {
	for _, s := range r.Servers {
		if s.ID == r.Leader {
			return Peer{ID: peer.NameOf(s.ID), Addr: s.Addr}, peer.ValidAddr(s.Addr, false) == nil
		}
	}
	return Peer{}, false
}

// membershipStatus tells the requester of a report whether it is a member.
type membershipStatus string

const (
	statusUnknown membershipStatus = ""
	statusMember  membershipStatus = "member"
	statusRemoved membershipStatus = "removed" // it belongs to this cluster, and its removal is committed
)

// report builds this node's report for the requester from.
func (n *Node) report(from peer.Party) *nodeReport {
	_, leader := n.raft.LeaderWithID()
	clock, steady, _ := n.wallClock.Read()
	r := &nodeReport{
		Party:        n.self(),
		HTTPAddr:     n.config.HTTPAdvertise,
		HTTPSAddr:    n.config.HTTPSAdvertise,
		Removed:      n.identity.Load().Removed,
		Role:         roleNames[n.raft.State()],
		Term:         n.raft.CurrentTerm(),
		Leader:       leader,
		LastIndex:    n.raft.LastIndex(),
		CommitIndex:  n.raft.CommitIndex(),
		AppliedIndex: n.fsm.Applied(),
		FeatureLevel: n.config.featureLevel,
		ClockMs:      clock,
		SteadyMs:     steady.Milliseconds(),
		DiskFree:     diskFree(n.config.DataDir),
		Peers:        n.config.Peers,
		Caller:       n.membershipOf(from),
		Doubt:        n.identity.Load().Doubt,
		Store:        n.StoreReport(),
		Unread:       n.hasNoReaders(),
		MayNotForm:   n.config.MayForm != nil && !n.members.mayForm.Load(),
		CutOff:       n.members.cutOff.Load(),

		Release:       release.Version(),
		TypicalAppend: n.log.TypicalAppend(),
	}
	if reason := n.health.checkHost(time.Now()); reason != nil {
		r.Unfit = reason.kind
	}
	if err := n.Err(); err != nil {
		r.Problem = err.Error()
		r.ProblemCode = problem.CodeOf(err, problem.NodeOther)
	} else if n.retiring.Load() {
		r.Problem = "its removal has begun, and stops its broker"
		r.ProblemCode = problem.NodeRemoving
	} else if level := n.fsm.FeatureLevel(); level != emptyLevel && level < n.config.servedLevel {
		r.Problem = n.levelTooLow(level).Error()
		r.ProblemCode = problem.LevelTooLow
	}
	r.Checkpoints = n.divergence.checkpoints.all()
	known, index := n.fsm.Members()
	if index == 0 {
		known.Servers = n.servers()
	}
	for _, s := range known.Servers {
		r.Servers = append(r.Servers, server{s.ID, string(s.Address), s.Suffrage == raft.Voter})
	}
	return r
}

// problem returns why the reporting node has stopped, or else why the node must not be the leader.
func (r *nodeReport) problem() memberProblem {
	if r.Problem == "" && r.Unfit != "" {
		return memberProblem{r.Unfit.code(), "not fit to lead: " + string(r.Unfit)}
	}
	return memberProblem{r.ProblemCode, r.Problem}
}

// membershipOf returns the membership status of from.
func (n *Node) membershipOf(from peer.Party) membershipStatus {
	committed, index := n.fsm.Members()
	// Invariant: statusRemoved is reported only when it is certain, because the receiver then leaves the cluster
	// permanently. That takes an active leader, which has applied all earlier configurations, and absence from both the
	// latest and the committed configuration. An uncommitted removal can still be rolled back.
	switch _, member := findServer(n.servers(), from.ServerID()); {
	case member:
		return statusMember
	case from.Cluster != n.identity.Load().Cluster || n.leadership.activeTerm() == nil || index == 0:
		return statusUnknown
	}
	if _, member := findServer(committed.Servers, from.ServerID()); member {
		return statusUnknown
	}
	return statusRemoved
}

// diskFree returns the bytes available to unprivileged users in dir's file system, or -1 if that is unknown.
func diskFree(dir string) int64 {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return -1
	}
	return int64(s.Bavail) * int64(s.Bsize)
}
