package raftnode

import (
	"log/slog"
	"time"
)

// absence is how long a member has not answered the leader, and when the log last said so. The zero value is of one
// that answers.
type absence struct{ since, said time.Time }

const (
	// absentAfter leaves out a connection that broke, and a node that is quickly back.
	absentAfter = 2 * time.Second
	// absentAgain is how often the log repeats it.
	absentAgain = 10 * time.Minute
)

// heard takes the outcome of one question.
func (a *absence) heard(logger *slog.Logger, member string, problem error, now time.Time) {
	switch {
	case problem == nil:
		if !a.said.IsZero() {
			logger.Info("member is reachable again", "member", member, "after", rounded(now.Sub(a.since)))
		}
		*a = absence{}
	case a.since.IsZero():
		a.since = now
	case now.Sub(a.since) >= absentAfter && now.Sub(a.said) >= absentAgain:
		a.said = now
		logger.Warn("member is unreachable", "member", member, "for", rounded(now.Sub(a.since)), "error", problem)
	}
}
