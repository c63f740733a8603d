package raftnode

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
)

const (
	transferTimeout  = 3 * time.Second
	transferAttempts = 3
	// transferCheckInterval is how often the leader checks whether it has been replaced.
	transferCheckInterval = 5 * time.Millisecond
	// successorWait is how long the leader waits for better candidates when it already has a fit one.
	successorWait = 100 * time.Millisecond
	// catchUpWait lets the voters store the latest entries, which may have been appended just before the transfer.
	catchUpWait = 500 * time.Millisecond
)

// Transfer transfers leadership to the named node, or to any voter that is up to date if id is empty. The error is
// ErrNotLeader, or an *ops.Error with INVALID_REQUEST or NO_LEADER. NO_LEADER means that no other node took over, and
// this one remains the leader.
func (n *Node) Transfer(ctx context.Context, id string) error { return n.members.transfer(ctx, id) }

// transfer implements Node.Transfer. It chooses the successor anew for each attempt, and succeeds once this node is no
// longer the leader, whichever node was elected.
func (m *members) transfer(ctx context.Context, id string) error {
	if m.leadership.activeTerm() == nil {
		return ErrNotLeader
	}
	for attempt := 1; ; attempt++ {
		to, err := m.chooseSuccessor(ctx, id)
		if err != nil {
			return err
		}
		err = m.transferTo(ctx, to.ID)
		if err == nil || m.raft.State() != raft.Leader {
			return nil
		}
		if attempt == transferAttempts || ctx.Err() != nil {
			return ops.Errorf(ops.NoLeader, "leadership transfer failed after %d attempts: %v", attempt, err)
		}
	}
}

// transferOnce makes one attempt to transfer leadership to a voter, after checking that it responds and is caught up.
func (m *members) transferOnce(ctx context.Context, to raft.Server) error {
	if err := m.awaitSuccessor(ctx, to.ID); err != nil {
		return err
	}
	return m.transferTo(ctx, to.ID)
}

// transferTo makes the voter start an election, and waits until this node has stepped down. New writes wait meanwhile.
//
// It replaces raft's LeadershipTransfer, which may never finish if the target freezes or is lost midway. The leader then
// rejects all writes until it is restarted. Here every step has a deadline, and writes resume when it passes.
func (m *members) transferTo(ctx context.Context, to raft.ServerID) error {
	ctx, cancel := context.WithTimeout(ctx, min(transferTimeout, 2*m.config.ElectionTimeout))
	defer cancel()
	release, ok := m.leadership.holdWrites()
	if !ok {
		return ops.Errorf(ops.NoLeader, "a leadership transfer is already in progress")
	}
	defer release()
	// A candidate only gets the votes of nodes whose logs are not longer than its own. So writes are held, and the
	// election is triggered only when nothing is in flight and the target has this node's last entry. Otherwise the
	// target could depose this leader and still lose.
	if !m.pollUntil(ctx, pollTimeout, func(since time.Time) bool {
		p := m.polls.of(to)
		return !m.inFlight.any() && p.respondedSince(since) && p.report.LastIndex >= m.raft.LastIndex()
	}) {
		return ops.Errorf(ops.NoLeader, "node %s is not catching up", peer.NameOf(to))
	}
	if err := await(ctx, func() error { return m.transport.HaveStand(to) }); err != nil {
		return ops.Errorf(ops.NoLeader, "node %s did not start an election: %v", peer.NameOf(to), err)
	}
	for m.raft.State() == raft.Leader {
		if sleep.For(ctx, transferCheckInterval) != nil {
			return ops.Errorf(ops.NoLeader, "node %s was not elected in time", peer.NameOf(to))
		}
	}
	return nil
}

// chooseSuccessor returns the voter named id or, if id is empty, the best of those that respond. The result has just
// reported that it is caught up, so writes are not held for a node that is frozen or whose disk hangs.
func (m *members) chooseSuccessor(ctx context.Context, id string) (raft.Server, error) {
	if id != "" {
		to, err := m.otherVoterByName(id)
		if err != nil {
			return to, err
		}
		return to, m.awaitSuccessor(ctx, to.ID)
	}
	if m.isSoleVoter() {
		return raft.Server{}, ops.Errorf(ops.NoLeader, "there is no other voter")
	}
	var best raft.Server
	last := m.raft.LastIndex()
	m.pollUntil(ctx, pollTimeout, func(since time.Time) bool {
		to, fit, all := m.bestSuccessor(since, last)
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

// isCaughtUp reports whether the member responded to a poll that began after since, has the log up to last, and has
// applied all but at most readyLag committed entries.
func (p *poll) isCaughtUp(since time.Time, last uint64) bool {
	return p.respondedSince(since) && p.caughtUpCount > 0 && p.report.LastIndex >= last
}

// bestSuccessor returns the caught-up voter with the longest log, preferring fit voters, or the zero value if none is
// caught up. fit reports whether the result is fit. allPolled reports whether a poll that began after since has finished
// for every voter.
func (m *members) bestSuccessor(since time.Time, last uint64) (best raft.Server, fit, allPolled bool) {
	var longestLog uint64
	allPolled = true
	for _, s := range m.otherServers(voters(m.servers())) {
		p := m.polls.of(s.ID)
		allPolled = allPolled && p.attemptedAt.After(since)
		if !p.isCaughtUp(since, last) {
			continue
		}
		isFit := p.report.Unfit == "" && p.report.Problem == "" && p.report.Store.Problem == ""
		// A fit voter is preferred to any unfit one. Between two that are alike, the longer log wins.
		if (isFit && !fit) || (isFit == fit && p.report.LastIndex >= longestLog) {
			best = s
			fit = isFit
			longestLog = p.report.LastIndex
		}
	}
	return best, fit, allPolled
}

// awaitSuccessor polls the voter until it reports that it is caught up, for at most controlTimeout.
func (m *members) awaitSuccessor(ctx context.Context, id raft.ServerID) error {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	last := m.raft.LastIndex()
	if !m.pollUntil(ctx, pollTimeout, func(since time.Time) bool { p := m.polls.of(id); return p.isCaughtUp(since, last) }) {
		return ops.Errorf(ops.NoLeader, "node %s is unreachable or not caught up", peer.NameOf(id))
	}
	return nil
}

// otherVoterByName returns the voter with the given node name. It returns INVALID_REQUEST if there is none, or if the
// name is this node's.
func (m *members) otherVoterByName(id string) (raft.Server, error) {
	if id == m.config.NodeID {
		return raft.Server{}, invalidRequest("node_id: %s is already the leader", id)
	}
	if found := serversNamed(voters(m.servers()), id); len(found) > 0 {
		return found[0], nil
	}
	return raft.Server{}, invalidRequest("node_id: %q is not a voter", id)
}
