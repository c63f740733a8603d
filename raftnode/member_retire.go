package raftnode

import (
	"context"

	"github.com/hashicorp/raft"
)

// HandleRetire sets the function that prepares this node for its removal, while it still receives the log. retire must
// start that work unless it has already started, and report without blocking whether it is done.
func (n *Node) HandleRetire(retire func() (done bool)) { n.retireHandler.Store(&retire) }

// Retire asks a member to prepare for its removal, and reports whether it is ready. Repeat the call until it is. A
// member that is unreachable, or whose version does not know the request, counts as ready. If Remove would be rejected,
// Retire returns the same error and does not contact the member.
func (n *Node) Retire(ctx context.Context, id string, force bool) (ready bool, err error) {
	if n.members.leadership.activeTerm() == nil {
		return false, ErrNotLeader
	}
	targets, err := n.members.checkRemovable(ctx, id, force)
	if err != nil {
		return false, err
	}
	ready = true
	for _, target := range targets {
		ready = n.retireMember(ctx, target.ID) && ready
	}
	return ready, nil
}

// retireMember implements Retire for one server.
func (n *Node) retireMember(ctx context.Context, id raft.ServerID) (ready bool) {
	if id == n.members.id() {
		return n.retireSelf()
	}
	if !n.members.isReachable(id) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	response, err := n.members.askMember(ctx, id, controlRequest{Verb: verbRetire})
	return err == nil && !response.Retiring
}

// retireSelf calls the HandleRetire function, and reports whether this node is ready to be removed.
func (n *Node) retireSelf() (done bool) {
	retire := n.retireHandler.Load()
	if retire == nil {
		return true
	}
	n.retiring.Store(true)
	return (*retire)()
}
