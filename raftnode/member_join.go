package raftnode

import (
	"context"
	"errors"
	"net"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/raftnode/peer"
)

// readmit takes a node back whose directory was lost: the new one becomes a
// learner, and the leader's rules do the rest. Both are members for a moment, so
// that a leader that fails in between leaves nobody behind.
func (m *members) readmit(ctx context.Context, from peer.Party) error {
	if m.leadership.leading() == nil {
		return ErrNotLeader
	}
	return m.changeAlone(ctx, func(ctx context.Context) error { return m.readmitAlone(ctx, from) })
}

func (m *members) readmitAlone(ctx context.Context, from peer.Party) error {
	if (from.Cluster != peer.ClusterID{}) {
		return invalid("a node of cluster %s cannot join", from.Cluster)
	}
	servers := m.servers()
	if _, member := findServer(servers, from.ServerID()); member {
		return nil
	}
	others := called(servers, from.NodeID)
	if len(others) == 0 {
		return invalid("%s is not a member: run cpnode cluster join %s=%s", from.NodeID, from.NodeID, from.Addr)
	}
	for _, s := range others {
		if addr, err := m.answersAt(ctx, s.ID); err == nil {
			return invalid("node %s is already running at %s with another data directory; stop that one first, or give this "+
				"node a unique ID", from.NodeID, addr)
		}
	}
	if !m.outvotes(servers, others[0].ID) {
		return invalid("without %s, the reachable voters are not a quorum; start the others first", from.NodeID)
	}
	if len(others) > 1 { // the one that was to replace the first is gone as well
		return m.applyChange(ctx, removeServer(others[1].ID, ""))
	}
	return m.applyChange(ctx, m.newLearner(from))
}

// answersAt is where a member answers, at this moment.
func (m *members) answersAt(ctx context.Context, id raft.ServerID) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	conn, err := m.dialMember(ctx, id, peer.KindControl)
	if err != nil {
		return "", err
	}
	return conn.Addr, conn.Close()
}

// newLearner adds a node. raft wants addresses to differ: while another directory
// holds this one's, the server id stands in its place, see moved.
func (m *members) newLearner(p peer.Party) change {
	addr := p.Addr
	if usesAddress(m.servers(), addr) {
		addr = string(p.ServerID())
	}
	return addLearner(p.ServerID(), raft.ServerAddress(addr), "joins")
}

// Join adds a node to the cluster as a learner, which the leader makes a voter once
// it has caught up. The node must have been started with an empty directory and
// with peers of this cluster; p.Addr is where it is asked, what it says itself is
// where it will be reached. The result is the node's instance. To join a member is
// no error. Errors: ErrNotLeader; *ops.Error with INVALID_REQUEST that names what
// is wrong, or OUTCOME_UNKNOWN.
func (n *Node) Join(ctx context.Context, p Peer) (instance string, err error) {
	return n.members.join(ctx, p)
}

func (m *members) join(ctx context.Context, p Peer) (instance string, err error) {
	if m.leadership.leading() == nil {
		return "", ErrNotLeader
	}
	if !peer.ValidNodeID(p.ID) {
		return "", invalid("node_id: %q is not a valid node ID", p.ID)
	}
	if err := peer.ValidAddr(p.Addr, false); err != nil {
		return "", invalid("raft_addr: %v", err)
	}
	said, err := m.askAddr(ctx, p, controlRequest{Verb: verbReport})
	if dial := (&net.OpError{}); errors.As(err, &dial) && dial.Op == "dial" {
		return "", invalid("raft_addr: %v; is the node running, and is that its raft address?", err)
	}
	if err != nil {
		return "", invalid("raft_addr: %v", err)
	}
	r := said.Report
	return r.Instance.String(), m.changeAlone(ctx, func(ctx context.Context) error { return m.joinAlone(ctx, r) })
}

func (m *members) joinAlone(ctx context.Context, r *nodeReport) error {
	if _, member := findServer(m.servers(), r.ServerID()); member {
		return nil
	}
	if err := m.mayJoin(r); err != nil {
		return err
	}
	if len(called(m.servers(), r.NodeID)) > 0 { // its directory was lost
		return m.readmitAlone(ctx, r.Party)
	}
	return m.applyChange(ctx, m.newLearner(r.Party))
}

// mayJoin says what is wrong with a node that is to be added.
func (m *members) mayJoin(r *nodeReport) error {
	switch {
	case r.Removed:
		return invalid("node_id: node %s was removed from the cluster; empty its data directory and restart it first", r.NodeID)
	case r.Cluster != peer.ClusterID{}:
		return invalid("node_id: node %s already belongs to cluster %s; this cluster is %s", r.NodeID, r.Cluster, m.identity.Load().Cluster)
	case r.FeatureLevel < m.fsm.FeatureLevel():
		return invalid("node_id: node %s runs a version that supports feature level %d, the cluster is at %d; upgrade it first",
			r.NodeID, r.FeatureLevel, m.fsm.FeatureLevel())
	}
	for _, p := range r.Peers {
		if p.ID != r.NodeID && len(called(m.servers(), p.ID)) > 0 {
			return nil
		}
	}
	return invalid("node_id: node %s was started with the peers %q, none of which is a member of this cluster; "+
		"restart it with peers that name the current nodes", r.NodeID, peerList(r.Peers))
}
