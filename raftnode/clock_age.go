package raftnode

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// This file guards deletion by age against wrong clocks. Retention and purging compare stored timestamps with the wall
// clock, so a clock that jumps forward makes recent data look expired, and a deletion cannot be undone. Such deletions
// therefore pause until the wall clocks have advanced in step with the monotonic clocks for long enough.

// maxGraceWait caps how long clocks must have been stable before a grace period is trusted. Stability is counted from
// the start of the process, so without a cap a node that restarts regularly would never delete anything.
const maxGraceWait = time.Hour

// ageUncertainty describes why the ages of things in the state cannot be trusted. The zero value means that they can.
type ageUncertainty struct {
	kind   ageProblem
	reason string        // for operators
	wait   time.Duration // how long the uncertainty is expected to last
}

// ageProblem is the kind of an ageUncertainty. Its values appear in log lines.
type ageProblem string

const (
	agesReliable      ageProblem = ""
	clockUnsettled    ageProblem = "the node has just started"
	clockJumped       ageProblem = "the clock jumped"
	clusterClockAhead ageProblem = "the cluster clock is ahead"
)

// checkAges returns why this node cannot trust the ages of things in the state, or the zero value if it can. A clock may
// have been wrong when they were written, or may be wrong now. Deletion by age must wait until the result is
// agesReliable.
func (k *clocks) checkAges() ageUncertainty {
	// The cluster clock, which stamps new rows, never goes back by itself. If it is ahead, either an earlier leader's
	// clock was wrong or this node's is.
	if ahead := k.clusterClockLead(); ahead > k.config.ClockMaxSkew {
		reason := fmt.Sprintf("the cluster clock is %s ahead of this node's clock", rounded(ahead))
		return ageUncertainty{clusterClockAhead, reason, ahead - k.config.ClockMaxSkew}
	}
	return k.checkClockStable(0)
}

// checkClockStable is like checkAges, for timestamps that are compared only with this node's clock, and not with the
// cluster clock. span is the age that something must have reached.
func (k *clocks) checkClockStable(span time.Duration) ageUncertainty {
	if k.config.ClockSettle == 0 {
		return ageUncertainty{}
	}
	_, steady, jump := k.wallClock.Read()
	// Invariant: something that appears to be span old really is, as long as span does not exceed maxGraceWait. If the
	// clock has not jumped for at least span, a timestamp written after the last jump gives the true age, and one
	// written before it is at least span old anyway.
	need := max(k.config.ClockSettle, min(span, maxGraceWait))
	wait := need - k.stableFor(steady)
	switch {
	case wait <= 0:
		return ageUncertainty{}
	case jump != 0 && steady < need:
		return ageUncertainty{clockJumped, fmt.Sprintf("this node's clock jumped by %s, %s ago", rounded(jump), rounded(steady)), wait}
	default:
		return ageUncertainty{clockUnsettled, "node clocks are not yet confirmed stable", wait}
	}
}

// stableFor returns how long the relevant clocks have run without a jump. own is that time for this node's clock. On the
// leader, the result is also limited by the clocks of a quorum.
func (k *clocks) stableFor(own time.Duration) time.Duration {
	since := k.quorumStableSince.Load()
	if k.leadership.current.Load() == nil || since == nil {
		return own
	}
	return min(own, time.Since(*since))
}

// updateStableSince recomputes since when a quorum of the voters has had clocks that are stable and agree with this
// node's. The leader calls it periodically, because examining every voter for each write would cost too much.
func (k *clocks) updateStableSince() {
	_, own, _ := k.wallClock.Read()
	all := k.voterClocks()
	var times []time.Duration
	for _, c := range all {
		switch {
		case c.id == k.id():
			times = append(times, own)
		case c.known && c.offset.Abs() <= k.config.ClockMaxSkew:
			times = append(times, c.stableFor)
		}
	}
	// With the durations sorted in descending order, the one at position majority is the longest that a whole quorum has
	// reached. Without a quorum of agreeing clocks, the count restarts at zero.
	steady := time.Duration(0)
	majority := len(all)/2 + 1
	if len(times) >= majority {
		slices.SortFunc(times, func(a, b time.Duration) int { return cmp.Compare(b, a) })
		steady = times[majority-1]
	}
	k.quorumStableSince.Store(new(time.Now().Add(-steady)))
}

// clusterClockLead returns how far the cluster clock, which is stored in the state, is ahead of this node's clock. It
// returns 0 if it is not ahead.
func (k *clocks) clusterClockLead() time.Duration {
	return max(0, time.Duration(k.fsm.ClockMs()-k.nowMs())*time.Millisecond)
}

// rounded rounds d for messages: to milliseconds below one second, and otherwise to seconds.
func rounded(d time.Duration) time.Duration {
	if d.Abs() < time.Second {
		return d.Round(time.Millisecond)
	}
	return d.Round(time.Second)
}

// KnowsAge reports whether something that is span old by this node's clock can be trusted to be that old. Code that
// deletes by age must call it first, because a clock may be wrong or have been wrong: see Config.ClockSettle.
func (n *Node) KnowsAge(span time.Duration) bool {
	return span <= 0 || n.clocks.checkClockStable(span).kind == agesReliable
}

// requestTransitTime is how far in the past a cutoff may lie and still mean "now". It allows for the time that the
// request took to arrive.
const requestTransitTime = 2 * time.Second

// MarkedBefore returns the cutoff to use for a request that lists the files marked for deletion before ms, in order to delete their
// objects. Normally that is ms. While this node cannot trust that the files were really marked that long ago, it is math.MinInt64,
// so that no file matches. A request for all files up to now has no grace period to protect, and is never limited.
func (n *Node) MarkedBefore(ms int64) int64 {
	grace := time.Duration(min(n.nowMs()-ms, maxGraceWait.Milliseconds())) * time.Millisecond
	if grace <= requestTransitTime || n.KnowsAge(grace) {
		return ms
	}
	return math.MinInt64
}

// ClockStatus describes how far this node's clock and the cluster clock can be trusted.
type ClockStatus struct {
	// StateAhead is how far the cluster clock is ahead of this node's clock, or 0. New records get the later of the two
	// times.
	StateAhead time.Duration
	// Waits is how much longer deletion by age is expected to be paused, or 0 if it is not. WaitsFor is the reason.
	Waits    time.Duration
	WaitsFor string
}

// status returns the current ClockStatus.
func (k *clocks) status() ClockStatus {
	u := k.checkAges()
	return ClockStatus{k.clusterClockLead(), u.wait, u.reason}
}
