package raftnode

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/wake"
)

// observe announces what raft says of leaders, and takes it from nobody else.
func (l *leadership) observe(o *raft.Observation) bool {
	if _, ok := o.Data.(raft.LeaderObservation); ok {
		l.elections.Wake()
	}
	return false
}

// elected is a leader in its term, as this node knows it.
type elected struct {
	id   raft.ServerID
	term uint64
}

// serves is the leader that requests go to, if there is one that has not refused in its term. This
// node is one once it is open.
func (l *leadership) serves(refused elected) (elected, bool) {
	now := l.known()
	return now, now.id != "" && now != refused && (now.id != l.id() || l.leading() != nil)
}

// awaitLeader waits until somebody serves, but no longer than until. Errors: ErrNotLeader when
// nobody does, or too many wait; errShuttingDown; ctx's.
func (l *leadership) awaitLeader(ctx context.Context, until time.Time, refused elected) (elected, error) {
	if now, ok := l.serves(refused); ok {
		return now, nil
	}
	defer l.waiting.Add(-1)
	if l.waiting.Add(1) > maxWaiting {
		return elected{}, ErrNotLeader
	}
	late := time.NewTimer(time.Until(until))
	defer late.Stop()
	for {
		moved := l.elections.Next() // before looking, so that no move is missed
		if now, ok := l.serves(refused); ok {
			return now, nil
		}
		select {
		case <-moved:
		case <-late.C:
			return elected{}, ErrNotLeader
		case <-l.tasks.over.Done():
			return elected{}, errShuttingDown
		case <-ctx.Done():
			return elected{}, ctx.Err()
		}
	}
}

// awaitOther waits until another node than one serves, and says whether it does.
func (l *leadership) awaitOther(ctx context.Context, than raft.ServerID) bool {
	for {
		moved := l.elections.Next()
		if now, ok := l.serves(elected{}); ok && now.id != than {
			return true
		}
		if wake.Wait(ctx, moved) != nil {
			return false
		}
	}
}

// opens says whether this node serves now, or once it has taken over.
func (l *leadership) opens(ctx context.Context) bool {
	if l.raft.State() != raft.Leader {
		return false
	}
	now, err := l.awaitLeader(ctx, time.Now().Add(l.config.leaderWait), elected{})
	return err == nil && now.id == l.id()
}
