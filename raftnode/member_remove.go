package raftnode

import (
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
)

// Remove takes a node out of the cluster for good. A leader that is to be removed
// hands leadership over and has the next one do it. It is refused when the voters
// that are left and answer would be no majority, unless force says otherwise; then
// it may be undone, and the cluster be without a leader until they answer. Errors:
// ErrNotLeader; *ops.Error with INVALID_REQUEST or OUTCOME_UNKNOWN.
func (n *Node) Remove(ctx context.Context, id string, force bool) error {
	return n.members.remove(ctx, id, force)
}

func (m *members) remove(ctx context.Context, id string, force bool) error {
	if m.leadership.leading() == nil {
		return ErrNotLeader
	}
	self := false
	err := m.changeAlone(ctx, func(ctx context.Context) error {
		targets, err := m.removable(ctx, id, force)
		for i := len(targets) - 1; i >= 0 && err == nil; i-- {
			if self = targets[i].ID == m.id(); !self {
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

// removable is the directories under a name, the older first. At most one has a vote.
func (m *members) removable(ctx context.Context, id string, force bool) ([]raft.Server, error) {
	servers := m.servers()
	targets := called(servers, id)
	if len(targets) == 0 {
		return nil, invalid("node_id: %q is not a member", id)
	}
	for _, voter := range voters(targets) {
		if len(voters(servers)) == 1 {
			return nil, invalid("node_id: %s is the only voter", id)
		}
		if !force && (!m.outvotes(servers, voter.ID) || !m.quorumAnswersWithout(ctx, servers, voter.ID)) {
			return nil, invalid("node_id: without %s, the reachable voters are not a quorum; start the others first, or force it", id)
		}
	}
	return targets, nil
}

// quorumAnswersWithout asks the other voters now. The polls take seconds to notice one that has died, and a removal in that time
// would leave a configuration that can elect no leader.
func (m *members) quorumAnswersWithout(ctx context.Context, servers []raft.Server, id raft.ServerID) bool {
	left := slices.DeleteFunc(voters(servers), func(s raft.Server) bool { return s.ID == id })
	answers := inParallel(left, func(s raft.Server) bool {
		if s.ID == m.id() {
			return true
		}
		_, err := m.answersAt(ctx, s.ID)
		return err == nil
	})
	return count(answers, func(answered bool) bool { return answered }) > len(left)/2
}

// removeSelf hands over, and asks the next leader to remove this node.
func (m *members) removeSelf(ctx context.Context, force bool) error {
	if err := m.transfer(ctx, ""); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	for {
		_, leader := m.raft.LeaderWithID()
		if leader != "" && leader != m.id() {
			said, err := m.askMember(ctx, leader, controlRequest{Verb: verbRemove, ID: m.config.NodeID, Force: force})
			switch {
			case err == nil && said.Error == nil:
				return nil
			case err == nil && !errors.Is(said.Error, ErrNotLeader) && said.Error.Code != ops.NoLeader:
				return said.Error
			}
		}
		if err := sleep.For(ctx, barrierRetry); err != nil {
			return unknown("leadership was transferred; the next leader did not remove %s: %v", m.config.NodeID, err)
		}
	}
}
