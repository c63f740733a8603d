package raftnode

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/wake"
)

// observe is the filter of a raft.Observer. It wakes the waiters on leaderChanged whenever raft's leader changes. It
// always returns false, because the observer has no channel to deliver to.
func (l *leadership) observe(o *raft.Observation) bool {
	if _, ok := o.Data.(raft.LeaderObservation); ok {
		l.leaderChanged.Wake()
	}
	return false
}

// leaderInfo identifies a leader and its term. An empty id means that there is none.
type leaderInfo struct {
	id   raft.ServerID
	term uint64
}

// usableLeader returns the known leader, and reports whether requests can be sent to it. They cannot if it equals
// rejected, which has already rejected the request in the same term, or if it is this node and not yet active.
func (l *leadership) usableLeader(rejected leaderInfo) (leaderInfo, bool) {
	leader := l.knownLeader()
	if leader.id == "" || leader == rejected {
		return leader, false
	}
	return leader, leader.id != l.id() || l.activeTerm() != nil
}

// awaitLeader waits until usableLeader finds a leader. It returns ErrNotLeader if until passes first or too many
// requests are waiting, errShuttingDown if the node closes, or ctx's error.
func (l *leadership) awaitLeader(ctx context.Context, until time.Time, rejected leaderInfo) (leaderInfo, error) {
	if leader, ok := l.usableLeader(rejected); ok {
		return leader, nil
	}
	defer l.waiting.Add(-1)
	if l.waiting.Add(1) > maxWaiting {
		return leaderInfo{}, ErrNotLeader
	}
	timeout := time.NewTimer(time.Until(until))
	defer timeout.Stop()
	for {
		changed := l.leaderChanged.Next() // subscribe before checking, so that no change is missed
		if leader, ok := l.usableLeader(rejected); ok {
			return leader, nil
		}
		select {
		case <-changed:
		case <-timeout.C:
			return leaderInfo{}, ErrNotLeader
		case <-l.tasks.ctx.Done():
			return leaderInfo{}, errShuttingDown
		case <-ctx.Done():
			return leaderInfo{}, ctx.Err()
		}
	}
}

// awaitOtherLeader waits until a node other than than is a usable leader. It returns false if ctx is done first.
func (l *leadership) awaitOtherLeader(ctx context.Context, than raft.ServerID) bool {
	for {
		changed := l.leaderChanged.Next()
		if leader, ok := l.usableLeader(leaderInfo{}); ok && leader.id != than {
			return true
		}
		if wake.Wait(ctx, changed) != nil {
			return false
		}
	}
}

// awaitOwnLeadership reports whether this node is the active leader. If it has been elected but is still in
// establishLeadership, it waits up to leaderWait for that.
func (l *leadership) awaitOwnLeadership(ctx context.Context) bool {
	if l.raft.State() != raft.Leader {
		return false
	}
	leader, err := l.awaitLeader(ctx, time.Now().Add(l.config.leaderWait), leaderInfo{})
	return err == nil && leader.id == l.id()
}
