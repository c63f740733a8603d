package raftnode

import (
	"log/slog"
	"time"
)

// absence tracks since when a member has not responded to the leader, and when that was last logged. The zero value
// means that the member responds.
type absence struct{ since, loggedAt time.Time }

const (
	// absenceLogDelay keeps a broken connection or a quick restart from being logged.
	absenceLogDelay = 2 * time.Second
	// absenceLogInterval is how often the warning is repeated.
	absenceLogInterval = 10 * time.Minute
)

// recordPoll records the outcome of one poll, and logs when the member becomes unreachable or reachable again.
func (a *absence) recordPoll(logger *slog.Logger, member string, problem error, now time.Time) {
	switch {
	case problem == nil:
		if !a.loggedAt.IsZero() {
			logger.Info("member is reachable again", "member", member, "after", rounded(now.Sub(a.since)))
		}
		*a = absence{}
	case a.since.IsZero():
		a.since = now
	case now.Sub(a.since) >= absenceLogDelay && now.Sub(a.loggedAt) >= absenceLogInterval:
		a.loggedAt = now
		logger.Warn("member is unreachable", "member", member, "for", rounded(now.Sub(a.since)), "error", problem)
	}
}
