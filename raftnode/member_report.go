package raftnode

import (
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/store"
)

// nodeReport is what a node says of itself, and of the cluster as it knows it.
type nodeReport struct {
	peer.Party
	HTTPAddr  string `json:"http_addr,omitempty"`
	HTTPSAddr string `json:"https_addr,omitempty"`
	Problem   string `json:"problem,omitempty"` // why it, or its broker, has stopped
	Removed   bool   `json:"removed,omitempty"`

	Role         string        `json:"role"`
	Term         uint64        `json:"term"`
	Leader       raft.ServerID `json:"leader,omitempty"`
	LastIndex    uint64        `json:"last_index"`
	CommitIndex  uint64        `json:"commit_index"`
	AppliedIndex uint64        `json:"applied_index"`
	FeatureLevel uint64        `json:"feature_level"` // supported
	ClockMs      int64         `json:"clock_ms"`
	SteadyMs     *int64        `json:"steady_ms,omitempty"` // for how long its clock was not set; older releases do not say
	DiskFree     int64         `json:"disk_free_bytes"`
	Unfit        unfitKind     `json:"unfit,omitempty"`       // why it should not lead
	Unread       bool          `json:"unread,omitempty"`      // see readers
	Checkpoints  []checkpoint  `json:"checkpoints,omitempty"` // the latest

	CutOff *cutOff `json:"cut_off,omitempty"` // older releases do not say

	Store      StoreReport `json:"object_store,omitzero"`
	MayNotForm bool        `json:"may_not_form,omitempty"` // while it has no cluster: see Config.MayForm

	Peers []Peer `json:"peers,omitempty"` // what it was started with
	// Servers is raft's committed configuration, or the latest while the node does
	// not know what is committed. A node that joined by one that is undone again
	// would count as removed.
	Servers []server         `json:"servers,omitempty"`
	Doubt   *store.TierDoubt `json:"tier_doubt,omitempty"` // its note, which nodes that join copy
	// Caller is what the leader says of who asked.
	Caller standing `json:"caller,omitempty"`
}

// steady is for how long the node's clock was not set. One that does not say is believed.
func (r *nodeReport) steady() time.Duration {
	if r.SteadyMs == nil {
		return longestGrace
	}
	return time.Duration(*r.SteadyMs) * time.Millisecond
}

// server is one line of raft's configuration.
type server struct {
	ID    raft.ServerID `json:"id"`
	Addr  string        `json:"addr"`
	Voter bool          `json:"voter"`
}

// leader is the leader that a report names, as a member is known to others.
func (r *nodeReport) leader() (Peer, bool) {
	for _, s := range r.Servers {
		if s.ID == r.Leader {
			return Peer{ID: peer.NameOf(s.ID), Addr: s.Addr}, peer.ValidAddr(s.Addr, false) == nil
		}
	}
	return Peer{}, false
}

// standing is where a node stands with the leader that says so.
type standing string

const (
	standsUnknown standing = ""
	standsMember  standing = "member"
	standsRemoved standing = "removed" // of this cluster, and surely no longer a member
)

func (n *Node) report(from peer.Party) *nodeReport {
	_, leader := n.raft.LeaderWithID()
	clock, steady, _ := n.wall.Read()
	steadyMs := steady.Milliseconds()
	r := &nodeReport{
		Party: n.self(), HTTPAddr: n.config.HTTPAdvertise, HTTPSAddr: n.config.HTTPSAdvertise, Removed: n.identity.Load().Removed,
		Role: roles[n.raft.State()], Term: n.raft.CurrentTerm(), Leader: leader,
		LastIndex: n.raft.LastIndex(), CommitIndex: n.raft.CommitIndex(), AppliedIndex: n.fsm.Applied(),
		FeatureLevel: n.config.featureLevel, ClockMs: clock, SteadyMs: &steadyMs, DiskFree: diskFree(n.config.DataDir),
		Peers: n.config.Peers, Caller: n.standing(from), Doubt: n.identity.Load().Doubt, Store: n.StoreReport(), Unread: n.unread(),
		MayNotForm: n.config.MayForm != nil && !n.members.mayForm.Load(), CutOff: n.members.cutOff.Load(),
	}
	if reason := n.health.hostUnfit(time.Now()); reason != nil {
		r.Unfit = reason.kind
	}
	if err := n.Err(); err != nil {
		r.Problem = err.Error()
	} else if n.retired.Load() {
		r.Problem = "its removal has begun, and stops its broker"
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

// standing is sure of what it says only on a leader past its barrier, and of a
// configuration that is committed.
func (n *Node) standing(from peer.Party) standing {
	committed, index := n.fsm.Members()
	switch _, member := findServer(n.servers(), from.ServerID()); {
	case member:
		return standsMember
	case from.Cluster != n.identity.Load().Cluster || n.leadership.leading() == nil || index == 0:
		return standsUnknown
	}
	if _, member := findServer(committed.Servers, from.ServerID()); member {
		return standsUnknown
	}
	return standsRemoved
}

// diskFree is what users may still write to dir's file system, -1 when unknown.
func diskFree(dir string) int64 {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return -1
	}
	return int64(s.Bavail) * int64(s.Bsize)
}
