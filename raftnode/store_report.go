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
	// UnconfirmedToken stands in for Token until then, for the comparison between nodes. It is a separate field so that the
	// leader does not pass it on to brokers.
	UnconfirmedToken string `json:"unconfirmed_token,omitempty"`
	// StartedMs is when this node started. It is 0 if the node has no store that other nodes could share.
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
