package raftnode

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// Remove permanently removes a node from the cluster. If that is the leader itself, it transfers leadership and asks its
// successor to do the removal.
//
// Remove is rejected if the remaining voters that respond would not be a quorum, unless force is set. A forced removal
// may be rolled back, and may leave the cluster without a leader until those voters respond.
//
// The error is ErrNotLeader, or an *ops.Error with INVALID_REQUEST or OUTCOME_UNKNOWN.
func (n *Node) Remove(ctx context.Context, id string, force bool) error {
	return n.members.remove(ctx, id, force)
}

// remove implements Node.Remove.
func (m *members) remove(ctx context.Context, id string, force bool) error {
	if m.leadership.activeTerm() == nil {
		return ErrNotLeader
	}
	self := false
	err := m.withMembershipLock(ctx, func(ctx context.Context) error {
		targets, err := m.checkRemovable(ctx, id, force)
		// The newest directory is removed first. If the older one went first and the leader then failed, its replacement
		// would be left as an ordinary learner, and be promoted.
		for i := len(targets) - 1; i >= 0 && err == nil; i-- {
			self = targets[i].ID == m.id()
			if !self {
				err = m.applyChange(ctx, removeServer(targets[i].ID, ""))
			}
		}
		return err
	})
	if err == nil && self {
		return m.removeSelf(ctx, force)
	}
	return err
}

// checkRemovable returns the servers with the node name id, oldest first, or INVALID_REQUEST if removing them is not
// allowed. There are two while one data directory replaces another, and at most one of them is a voter.
func (m *members) checkRemovable(ctx context.Context, id string, force bool) ([]raft.Server, error) {
	servers := m.servers()
	targets := serversNamed(servers, id)
	if len(targets) == 0 {
		return nil, invalidRequest("node_id: %q is not a member", id)
	}
	for _, voter := range voters(targets) {
		if len(voters(servers)) == 1 {
			return nil, invalidRequest("node_id: %s is the only voter", id)
		}
		if !force && (!m.hasQuorumWithout(servers, voter.ID) || !m.quorumRespondsWithout(ctx, servers, voter.ID)) {
			return nil, invalidRequest("node_id: without %s, the reachable voters are not a quorum; "+
				"start the others first, or force it", id)
		}
	}
	return targets, nil
}

// quorumRespondsWithout probes the voters other than id, and reports whether a quorum of them responds. The regular
// polls take seconds to notice a dead voter, and a removal in that time could leave a configuration that cannot elect a
// leader.
func (m *members) quorumRespondsWithout(ctx context.Context, servers []raft.Server, id raft.ServerID) bool {
	left := slices.DeleteFunc(voters(servers), func(s raft.Server) bool { return s.ID == id })
	responses := inParallel(left, func(s raft.Server) bool {
		if s.ID == m.id() {
			return true
		}
		_, err := m.probeMember(ctx, s.ID)
		return err == nil
	})
	return count(responses, func(responded bool) bool { return responded }) > len(left)/2
}

// removeSelf transfers leadership, and then asks the new leader to remove this node. It retries until that leader is
// known and active, for at most changeTimeout.
func (m *members) removeSelf(ctx context.Context, force bool) error {
	if err := m.transfer(ctx, ""); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for {
		_, leader := m.raft.LeaderWithID()
		if leader != "" && leader != m.id() {
			response, err := m.askMember(ctx, leader, controlRequest{Verb: verbRemove, ID: m.config.NodeID, Force: force})
			switch {
			case err == nil && response.Error == nil:
				return nil
			case err == nil && !errors.Is(response.Error, ErrNotLeader) && response.Error.Code != ops.NoLeader:
				return response.Error
			}
		}
		if err := sleep.For(ctx, barrierRetry); err != nil {
			return outcomeUnknown("leadership was transferred; the next leader did not remove %s: %v", m.config.NodeID, err)
		}
	}
}
