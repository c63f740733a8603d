package raftnode

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// watchForRemoval asks the other members whether this node still is one, as long as it hears from no
// leader. That also tells them its present address. It returns when ctx ends or the node was
// removed.
func (m *members) watchForRemoval(ctx context.Context) {
	for !m.identity.Load().Removed {
		m.electAlone()
		if m.raft.State() != raft.Leader && !m.leadership.hearsLeader() && m.wasRemoved(ctx) {
			if err := m.note(func(id *datadir.Identity) { id.Removed = true }); err != nil {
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

// electAlone makes the only voter the leader at once: there is nobody to wait for.
func (m *members) electAlone() {
	all := voters(m.servers())
	if len(all) == 1 && all[0].ID == m.id() && m.raft.State() == raft.Follower {
		m.transport.Stand()
	}
}

// wasRemoved says whether a leader of this node's cluster counts it among the removed.
func (m *members) wasRemoved(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	asked := map[string]bool{m.config.NodeID: true}
	var questions []func() (controlAnswer, error)
	for _, s := range m.others(m.servers()) {
		asked[peer.NameOf(s.ID)] = true
		questions = append(questions, func() (controlAnswer, error) { return m.askMember(ctx, s.ID, controlRequest{Verb: verbReport}) })
	}
	for _, p := range m.config.Peers { // those who came after this node's configuration
		if !asked[p.ID] {
			questions = append(questions, func() (controlAnswer, error) { return m.askAddr(ctx, p, controlRequest{Verb: verbReport}) })
		}
	}
	replies := inParallel(questions, func(ask func() (controlAnswer, error)) reply {
		said, err := ask()
		return reply{nodeReport: said.Report, err: err}
	})
	removed := false
	refused := ""
	for _, r := range replies {
		removed = removed || (r.err == nil && r.Caller == standsRemoved)
		if errors.Is(r.err, peer.ErrRefused) {
			refused = r.err.Error()
		}
	}
	m.waiting.Store(&refused)
	return removed
}
