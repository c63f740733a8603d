package raftnode

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
)

const (
	transferTimeout  = 3 * time.Second
	transferAttempts = 3
	// successorLook is how often is looked whether the one that is to lead does.
	successorLook = 5 * time.Millisecond
	// successorWait is how long is waited for further voters to choose from once one has
	// answered that may lead.
	successorWait = 100 * time.Millisecond
	// catchUpWait lets the voters store the latest entries, which may have been appended just before the transfer.
	catchUpWait = 500 * time.Millisecond
)

// Transfer hands leadership to the node with the id, or to any voter that is up to
// date when id is empty. Errors: ErrNotLeader; *ops.Error with INVALID_REQUEST, or
// NO_LEADER when the cluster would not have another leader; this one goes on then.
func (n *Node) Transfer(ctx context.Context, id string) error { return n.members.transfer(ctx, id) }

func (m *members) transfer(ctx context.Context, id string) error {
	if m.leadership.leading() == nil {
		return ErrNotLeader
	}
	for attempt := 1; ; attempt++ {
		to, err := m.successor(ctx, id)
		if err != nil {
			return err
		}
		err = m.handOver(ctx, to.ID)
		if err == nil || m.raft.State() != raft.Leader {
			return nil
		}
		if attempt == transferAttempts || ctx.Err() != nil {
			return ops.Errorf(ops.NoLeader, "leadership transfer failed after %d attempts: %v", attempt, err)
		}
	}
}

// transferOnce hands over to a voter, if that answers now.
func (m *members) transferOnce(ctx context.Context, to raft.Server) error {
	if err := m.awaitSuccessor(ctx, to.ID); err != nil {
		return err
	}
	return m.handOver(ctx, to.ID)
}

// handOver has a voter stand for election. Meanwhile writes wait, so that its log stays as
// long as this one's.
//
// raft can do the same. But where the voter froze, or was lost in between, raft's way never
// ended, and the leader refused all writes until its process was restarted. This one ends.
func (m *members) handOver(ctx context.Context, to raft.ServerID) error {
	ctx, cancel := context.WithTimeout(ctx, min(transferTimeout, 2*m.config.ElectionTimeout))
	defer cancel()
	release, ok := m.leadership.holdWrites()
	if !ok {
		return ops.Errorf(ops.NoLeader, "a leadership transfer is already in progress")
	}
	defer release()
	if !m.askNow(ctx, askTimeout, func(since time.Time) bool {
		p := m.polls.of(to)
		return !m.inFlight.any() && p.answered(since) && p.report.LastIndex >= m.raft.LastIndex()
	}) {
		return ops.Errorf(ops.NoLeader, "node %s is not catching up", peer.NameOf(to))
	}
	if err := await(ctx, func() error { return m.transport.HaveStand(to) }); err != nil {
		return ops.Errorf(ops.NoLeader, "node %s did not start an election: %v", peer.NameOf(to), err)
	}
	for m.raft.State() == raft.Leader {
		if sleep.For(ctx, successorLook) != nil {
			return ops.Errorf(ops.NoLeader, "node %s was not elected in time", peer.NameOf(to))
		}
	}
	return nil
}

// successor is the voter called id, or the best of those that answer now. It has just said
// that it keeps up: writes do not wait for one that has frozen, or whose disk hangs.
func (m *members) successor(ctx context.Context, id string) (raft.Server, error) {
	if id != "" {
		to, err := m.named(id)
		if err != nil {
			return to, err
		}
		return to, m.awaitSuccessor(ctx, to.ID)
	}
	if m.soleVoter() {
		return raft.Server{}, ops.Errorf(ops.NoLeader, "there is no other voter")
	}
	var best raft.Server
	last := m.raft.LastIndex()
	m.askNow(ctx, askTimeout, func(since time.Time) bool {
		to, fit, all := m.best(since, last)
		best = to
		if best.ID == "" {
			return all && time.Since(since) >= catchUpWait
		}
		return all || (fit && time.Since(since) >= successorWait)
	})
	if best.ID == "" {
		return best, ops.Errorf(ops.NoLeader, "no other voter is reachable and caught up")
	}
	return best, nil
}

// keepsUp says whether a voter has answered since, and its log and state are near the leader's.
func (p *poll) keepsUp(since time.Time, last uint64) bool {
	return p.answered(since) && p.caughtUp > 0 && p.report.LastIndex >= last
}

// best is the voter whose log ends last of those that keep up, among the fit ones if there are
// any. all says that every voter was asked.
func (m *members) best(since time.Time, last uint64) (best raft.Server, fit, all bool) {
	var end uint64
	all = true
	for _, s := range m.others(voters(m.servers())) {
		p := m.polls.of(s.ID)
		all = all && p.asked.After(since)
		if !p.keepsUp(since, last) {
			continue
		}
		isFit := p.report.Unfit == "" && p.report.Problem == "" && p.report.Store.Problem == ""
		if (isFit && !fit) || (isFit == fit && p.report.LastIndex >= end) {
			best = s
			fit = isFit
			end = p.report.LastIndex
		}
	}
	return best, fit, all
}

// awaitSuccessor waits until the voter has just said that it keeps up.
func (m *members) awaitSuccessor(ctx context.Context, id raft.ServerID) error {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	last := m.raft.LastIndex()
	if !m.askNow(ctx, askTimeout, func(since time.Time) bool { p := m.polls.of(id); return p.keepsUp(since, last) }) {
		return ops.Errorf(ops.NoLeader, "node %s is unreachable or not caught up", peer.NameOf(id))
	}
	return nil
}

// named is another voter by its name.
func (m *members) named(id string) (raft.Server, error) {
	if id == m.config.NodeID {
		return raft.Server{}, invalid("node_id: %s is already the leader", id)
	}
	if found := called(voters(m.servers()), id); len(found) > 0 {
		return found[0], nil
	}
	return raft.Server{}, invalid("node_id: %q is not a voter", id)
}
