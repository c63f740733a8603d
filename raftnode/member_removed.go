package raftnode

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// watchForRemoval runs until ctx is done or this node turns out to have been removed. The leader stops replicating to a
// removed node, so that node may never see the entry that removes it. Therefore a node that has no contact with a leader
// asks the other members whether it is still a member. The handshakes also tell them its current address.
//
// A removal is saved in node.json, so that it outlasts a restart. Closing m.removed then shuts raft down.
func (m *members) watchForRemoval(ctx context.Context) {
	for !m.identity.Load().Removed {
		m.electIfSoleVoter()
		if m.raft.State() != raft.Leader && !m.leadership.hasLeaderContact() && m.wasRemoved(ctx) {
			if err := m.updateIdentity(func(id *datadir.Identity) { id.Removed = true }); err != nil {
				m.fail(err)
				return
			}
			break
		}
		if sleep.For(ctx, m.config.pollInterval) != nil {
			return
		}
	}
	m.logger.Error("this node was removed from the cluster")
	close(m.removed)
}

// electIfSoleVoter starts an election at once if this node is the only voter. There is no other leader to wait for.
func (m *members) electIfSoleVoter() {
	all := voters(m.servers())
	if len(all) == 1 && all[0].ID == m.id() && m.raft.State() == raft.Follower {
		m.transport.Stand()
	}
}

// wasRemoved asks all known nodes for their reports, and reports whether the leader says that this node has been
// removed. As a side effect, it saves any rejection of its connections in waitReason, for Ready to show.
func (m *members) wasRemoved(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	asked := map[string]bool{m.config.NodeID: true}
	var requests []func() (controlResponse, error)
	for _, s := range m.otherServers(m.servers()) {
		asked[peer.NameOf(s.ID)] = true
		requests = append(requests, func() (controlResponse, error) { return m.askMember(ctx, s.ID, controlRequest{Verb: verbReport}) })
	}
	for _, p := range m.config.Peers { // they may have joined after this node's last configuration
		if !asked[p.ID] {
			requests = append(requests, func() (controlResponse, error) { return m.askAddr(ctx, p, controlRequest{Verb: verbReport}) })
		}
	}
	replies := inParallel(requests, func(ask func() (controlResponse, error)) peerReply {
		response, err := ask()
		return peerReply{nodeReport: response.Report, err: err}
	})
	removed := false
	rejection := ""
	for _, r := range replies {
		removed = removed || (r.err == nil && r.Caller == statusRemoved)
		if errors.Is(r.err, peer.ErrRefused) {
			rejection = r.err.Error()
		}
	}
	m.waitReason.Store(&memberProblem{problem.NotJoined, rejection})
	return removed
}
