package raftnode

import (
	"context"

	"github.com/hashicorp/raft"
)

// HandleRetire sets what this node does before it is removed, while it still gets the log. retire begins that work unless it
// has begun, and reports without blocking whether it is done.
func (n *Node) HandleRetire(retire func() (done bool)) { n.retire.Store(&retire) }

// Retire asks a member to get ready for its removal, and reports whether it is. Repeat the call until then. A member that cannot
// be reached, or whose version does not know the request, is ready. The errors are those with which Remove would be rejected,
// and the member is then not asked.
func (n *Node) Retire(ctx context.Context, id string, force bool) (ready bool, err error) {
	if n.members.leadership.leading() == nil {
		return false, ErrNotLeader
	}
	targets, err := n.members.removable(ctx, id, force)
	if err != nil {
		return false, err
	}
	ready = true
	for _, target := range targets {
		ready = n.retireMember(ctx, target.ID) && ready
	}
	return ready, nil
}

func (n *Node) retireMember(ctx context.Context, id raft.ServerID) (ready bool) {
	if id == n.members.id() {
		return n.retireSelf()
	}
	if !n.members.reachable(id) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	said, err := n.members.askMember(ctx, id, controlRequest{Verb: verbRetire})
	return err == nil && !said.Retiring
}

func (n *Node) retireSelf() (done bool) {
	retire := n.retire.Load()
	if retire == nil {
		return true
	}
	n.retired.Store(true)
	return (*retire)()
}
