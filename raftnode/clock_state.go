package raftnode

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/datadir"
)

// clockResetRetry is the pause between attempts to reset the cluster clock.
const clockResetRetry = time.Second

// maintainClusterClock runs while this node is the leader. It tracks how long the clocks have been stable, and logs when
// deletion by age pauses and resumes. It also resets a cluster clock that stays ahead of the clocks of a quorum, which
// happens after entries were stamped while those were wrong.
func (n *Node) maintainClusterClock(ctx context.Context) {
	var logged ageProblem
	var since time.Time // since when the cluster clock has been ahead; zero if it is not
	for sleep.For(ctx, healthCheckInterval) == nil {
		n.clocks.updateStableSince()
		logged = n.clocks.logAgeProblem(logged)
		switch {
		case !n.clocks.isAheadOfQuorum():
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		case time.Since(since) >= n.clocks.resetDelay():
			n.resetClusterClock(ctx)
			since = since.Add(clockResetRetry) // delays the next attempt, should this one have failed
		}
	}
}

// resetDelay returns how long the cluster clock must have been ahead before it is reset.
func (k *clocks) resetDelay() time.Duration {
	clock, _, jump := k.wallClock.Read()
	// If the clock is now behind the time that it showed, while stable, before the restart, it is just as likely to be
	// wrong as the cluster clock, and to be corrected soon. Anything stamped in between would then look old and expire
	// early. So the delay is longer, unless the clock was seen being set back.
	if jump >= 0 && clock < k.identity.Load().SettledMs {
		return max(k.config.clockResetDelay, k.config.ClockSettle)
	}
	return k.config.clockResetDelay
}

// settledClockRefresh is how outdated the time in node.json may become before it is rewritten.
const settledClockRefresh = 10 * time.Minute

// persistSettledClock periodically saves the time to node.json while the clock is stable, so that resetDelay can
// recognize a clock that is behind after a restart. It runs until the node stops.
func (k *clocks) persistSettledClock() {
	if k.config.ClockSettle == 0 {
		return
	}
	for sleep.For(k.ctx, min(k.config.ClockSettle, time.Minute)) == nil {
		clock, steady, _ := k.wallClock.Read()
		id := k.identity.Load()
		sinceSaved := time.Duration(clock-id.SettledMs) * time.Millisecond
		savedRecently := id.SettledMs > 0 && sinceSaved.Abs() < settledClockRefresh
		if steady < k.config.ClockSettle || !id.Joined || savedRecently {
			continue
		}
		if err := k.updateIdentity(func(id *datadir.Identity) { id.SettledMs = clock }); err != nil {
			k.logLimiter.Say("note clock", func() { k.logger.Warn("cannot persist the clock", "error", err) })
		}
	}
}

// logAgeProblem logs when deletion by age pauses, resumes, or stays paused for a different reason. logged is the result
// of the previous call.
func (k *clocks) logAgeProblem(logged ageProblem) ageProblem {
	u := k.checkAges()
	switch u.kind {
	case logged:
	case agesReliable:
		k.logger.Info("time-based retention resumed", "waited_for", logged)
	case clockUnsettled:
		k.logger.Info("time-based retention is paused until node clocks are confirmed stable", "for", rounded(u.wait))
	default:
		k.logger.Warn("time-based retention is paused: see Clocks in docs/operating.md", "why", u.reason, "for", rounded(u.wait))
	}
	return u.kind
}

// isAheadOfQuorum reports whether the cluster clock is more than ClockMaxSkew ahead of the clocks of a quorum.
func (k *clocks) isAheadOfQuorum() bool {
	ahead := k.clusterClockLead()
	all := k.voterClocks()
	behind := count(all, func(c voterClock) bool { return c.known && ahead-c.offset > k.config.ClockMaxSkew })
	return behind > len(all)/2
}

// resetClusterClock proposes to set the cluster clock back to this node's time, and logs the outcome.
func (n *Node) resetClusterClock(ctx context.Context) {
	result, err := n.Propose(ctx, &ops.SetClock{ClockMs: n.nowMs()})
	if err != nil {
		n.logLimiter.Say("set clock", func() { n.logger.Warn("cannot reset the cluster clock", "error", err) })
		return
	}
	if c := result.Answer.(ops.ClockSet); c.From != c.To {
		n.logger.Warn("the cluster clock was moved back; data stamped in the meantime expires later by the same amount",
			"by", rounded(time.Duration(c.From-c.To)*time.Millisecond))
	}
}
