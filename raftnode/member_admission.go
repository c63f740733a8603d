package raftnode

import (
	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/raftnode/peer"
)

// admitConnection decides whether to accept a connection from another node. See Members in DESIGN.md.
func (m *members) admitConnection(kind peer.Kind, from *peer.Hello) peer.Verdict {
	self := m.identity.Load()
	// Invariant: raft messages are accepted only from this cluster, and only if they are addressed to this very data
	// directory. Otherwise an emptied directory could vote or acknowledge entries in place of the one that it replaced.
	// Control connections are also open to nodes without a cluster, which need them to form or join one.
	switch {
	case from.Want != "" && from.Want != self.ServerID():
		return peer.RefusedWant
	case kind == peer.KindControl && (!self.Formed() || from.Cluster == peer.ClusterID{}):
		return peer.Accepted
	case kind == peer.KindControl && from.Cluster == self.Cluster:
		return peer.Accepted
	case !self.Formed():
		return peer.RefusedForming
	case from.Cluster != self.Cluster:
		return peer.RefusedCluster
	case from.Want == "":
		return peer.RefusedWant
	case m.isNonMember(from.ServerID()):
		return peer.RefusedMember
	}
	return peer.Accepted
}

// isNonMember reports whether id is known not to be a member. That requires being the leader or in contact with one.
// Without a leader, this node's configuration may predate the other node's membership, and rejecting that node could
// prevent an election.
func (m *members) isNonMember(id raft.ServerID) bool {
	servers := m.servers()
	if _, member := findServer(servers, id); member || len(servers) == 0 {
		return false
	}
	return m.raft.State() == raft.Leader || m.leadership.hasLeaderContact()
}
