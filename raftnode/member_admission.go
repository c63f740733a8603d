package raftnode

import (
	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/raftnode/peer"
)

// admitConnection says whether a connection of another node is taken. See DESIGN.md, Members.
func (m *members) admitConnection(kind peer.Kind, from *peer.Hello) peer.Verdict {
	self := m.identity.Load()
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

// isNonMember says whether this node knows that another is not a member. That takes a
// leader: without one, its configuration may be older than the other's membership.
func (m *members) isNonMember(id raft.ServerID) bool {
	servers := m.servers()
	if _, member := findServer(servers, id); member || len(servers) == 0 {
		return false
	}
	return m.raft.State() == raft.Leader || m.leadership.hearsLeader()
}
