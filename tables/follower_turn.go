package tables

import "time"

// takeoverDelay is how long a broker waits for each broker ranked ahead, before taking over an overdue table without commits.
const takeoverDelay = time.Minute

// turn holds the state from which a follower decides to take over from the brokers ranked ahead.
type turn struct {
	version    int64
	progressAt time.Time // when version was first seen, or when the table last had no backlog
	tookOver   bool
}

// hasTurn reports whether this broker should work on the table. rank is the broker's position in the table's order of brokers, and the
// broker with rank 0 always should. Another broker takes over if the table is overdue and has had no commit for the maximum lag plus
// takeoverDelay for each broker ranked ahead. A broker that has taken over continues until another broker commits.
func (f *follower) hasTurn(v *view, rank int) bool {
	t := &f.turn
	now := f.now()
	// A new commit or an empty backlog counts as progress, and restarts the wait for a takeover.
	if v.Version != t.version || !v.isWaiting() {
		*t = turn{version: v.Version, progressAt: now, tookOver: t.tookOver && v.Writer == f.Broker}
	}
	if rank == 0 || t.tookOver {
		return true
	}
	isOverdue := v.Version == 0 || v.backlog.Age(now) >= v.maxLag
	takeoverAfter := v.maxLag + time.Duration(rank)*takeoverDelay
	t.tookOver = isOverdue && now.Sub(t.progressAt) >= takeoverAfter
	if t.tookOver {
		f.logger.Warn("this broker takes over a table, because the brokers ahead of it make no progress")
	}
	return t.tookOver
}
