package raftnode

import (
	"context"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/raftnode/peer"
)

// StoreReport is what the program that runs a node has found out about its object store. The node only passes it on to
// the other members.
type StoreReport struct {
	// Problem is one line for operators; empty if the store works.
	Problem string `json:"problem,omitempty"`
	// Mismatch means that the store is not the one that the other nodes use. The node is then not ready.
	Mismatch bool `json:"mismatch,omitempty"`
	// Token is the content of the node's marker object in the store; empty until that has been written, and the node has found
	// that the store is the cluster's. Brokers trust a store that has it.
	Token string `json:"token,omitempty"`
	// UnconfirmedToken stands in for Token until then, for the comparison between nodes. It is a field of its own so that a
	// leader of an earlier release does not pass it on to brokers.
	UnconfirmedToken string `json:"unconfirmed_token,omitempty"`
	// HasClaim, Agreeing and StartedMs say whether the store held the cluster's claim at this node's start, how many other nodes
	// used it then, and when that was. Nodes up to release 0.6.0 decide by them which of two different stores is the right one.
	HasClaim  bool  `json:"has_claim,omitempty"`
	Agreeing  int   `json:"agreeing,omitempty"`
	StartedMs int64 `json:"started_ms,omitempty"`
}

// MemberStore is the StoreReport of a member.
type MemberStore struct {
	ID, Instance string
	StoreReport
}

// SetStoreReport replaces this node's report.
func (n *Node) SetStoreReport(r StoreReport) { n.storeReport.Store(&r) }

// StoreReport returns this node's report.
func (n *Node) StoreReport() StoreReport {
	if r := n.storeReport.Load(); r != nil {
		return *r
	}
	return StoreReport{}
}

// Instance returns the ID of this node's data directory, in 32 hexadecimal digits.
func (n *Node) Instance() string { return n.identity.Load().Instance.String() }

// MemberStores asks the other members for their reports. Those that do not respond are left out.
func (n *Node) MemberStores(ctx context.Context) []MemberStore {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	members := inParallel(n.otherServers(n.servers()), func(s raft.Server) MemberStore {
		response, err := n.members.askMember(ctx, s.ID, controlRequest{Verb: verbReport})
		if err != nil {
			return MemberStore{}
		}
		return MemberStore{peer.NameOf(s.ID), peer.InstanceOf(s.ID), response.Report.Store}
	})
	return slices.DeleteFunc(members, func(m MemberStore) bool { return m.ID == "" })
}
