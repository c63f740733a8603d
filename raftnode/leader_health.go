package raftnode

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/net/keyfiles"
	"github.com/cpnode/cpnode/raftnode/peer"
)

const (
	// healthCheckInterval is how often a node checks its own health.
	healthCheckInterval = 100 * time.Millisecond
	// yieldRetry is the pause between attempts of an unfit leader to transfer leadership.
	yieldRetry = 2 * time.Second
	// yieldCheckInterval is how often it checks for a new leader after a transfer has timed out.
	yieldCheckInterval = 20 * time.Millisecond
)

// health decides whether this node is fit to lead and to accept writes. A leader that is unfit yields: it transfers
// leadership, or, if raft cannot do that, mutes its transport so that the followers elect another node.
type health struct {
	*core
	leadership *leadership
	members    *members
	clocks     *clocks

	certificate keyfiles.Expiry // warns before the raft port's certificate expires

	space         diskSpace
	progress      progress // of commits and applies together
	applyProgress progress // of applies alone
	freshness     freshness
}

// monitorState is the state of health.monitor. Only that goroutine uses it, except for the atomic fields, which the
// goroutines that it starts clear.
type monitorState struct {
	wasLeader  bool      // raft's role at the previous check
	roleSince  time.Time // when wasLeader last changed
	loggedKind unfitKind // the reason that was logged last
	lastYield  time.Time // start of the last attempt to transfer leadership
	// yielding is set while that attempt is in progress.
	yielding atomic.Bool
	// discovering is set while discoverLeader's query is in progress.
	discovering atomic.Bool
}

// monitor runs the periodic health checks until the node stops.
func (h *health) monitor() {
	w := monitorState{}
	ticker := time.NewTicker(healthCheckInterval)
	defer ticker.Stop()
	for wake.Wait(h.ctx, ticker.C) == nil {
		now := time.Now()
		// Reading the clock detects a jump, even on a node that is otherwise idle.
		h.wallClock.Read()
		h.space.measureIfDue(now)
		h.certificate.Look(now)
		h.checkLeader(&w, now)
		h.discoverLeader(&w, now)
	}
}

// checkLeader makes this node yield if it is the leader and is unfit. It unmutes the transport once the node has stepped
// down.
func (h *health) checkLeader(w *monitorState, now time.Time) {
	isLeader := h.raft.State() == raft.Leader
	if isLeader != w.wasLeader {
		// The role has changed, so earlier slowness must not count against a new leadership.
		w.wasLeader = isLeader
		w.roleSince = now
		w.lastYield = time.Time{}
		h.log.ForgetSlow()
		h.progress.reset()
		h.applyProgress.reset()
	}
	if !isLeader {
		if h.transport.IsMute() && !h.sitsOutElection(now.Sub(w.roleSince)) {
			h.logger.Info("resumed raft traffic after stepping down")
			h.transport.Speak()
		}
		return
	}
	h.staleness() // records whether the state has caught up with the commit index
	reason := h.checkFitness(now)
	w.logChange(h.logger, reason)
	if reason == nil || h.members.isSoleVoter() || h.transport.IsMute() {
		return
	}
	if reason.mustMute {
		// Without heartbeats, the followers elect a new leader. This node steps down when its lease expires or it hears
		// from that leader.
		h.metrics.countYield(reason.kind)
		h.transport.Mute()
		return
	}
	if now.Sub(w.lastYield) >= yieldRetry && w.yielding.CompareAndSwap(false, true) {
		w.lastYield = now
		h.spawn(func() {
			defer w.yielding.Store(false)
			h.yield(reason)
		})
	}
}

// sitsOutElection reports whether a muted node that has stepped down must stay muted, because its state still has not applied the
// committed entries. A muted node votes, but cannot request votes. Otherwise the node would often win the election that it has caused,
// and block all writes again. The wait is bounded, because no other node can win while this node's log is the longest in the quorum.
func (h *health) sitsOutElection(sinceStepDown time.Duration) bool {
	const elections = 4
	isElecting := !h.leadership.hasOtherLeader() && sinceStepDown < elections*h.config.ElectionTimeout
	return isElecting && !h.hasApplied(h.raft.CommitIndex())
}

// logChange logs when this node becomes unfit, fit again, or unfit for a different reason.
func (w *monitorState) logChange(logger *slog.Logger, reason *unfitReason) {
	var kind unfitKind
	if reason != nil {
		kind = reason.kind
	}
	switch {
	case kind == w.loggedKind:
	case reason == nil:
		logger.Info("eligible to lead again", "was", w.loggedKind)
	default:
		logger.Warn("this node is not eligible to lead", "reason", reason.kind, "why", reason.message)
	}
	w.loggedKind = kind
}

// yield makes one attempt to transfer leadership to a fit voter, if there is one. checkLeader repeats it for as long as
// the reason lasts.
func (h *health) yield(reason *unfitReason) {
	var to raft.Server
	h.members.pollUntil(h.ctx, pollTimeout, func(since time.Time) (all bool) {
		to, all = h.pickFitVoter(since, reason.kind)
		return all || to.ID != ""
	})
	if to.ID == "" {
		h.logLimiter.Say("no voter is eligible", func() {
			h.logger.Warn("no other reachable voter is eligible to lead", "reason", reason.kind)
		})
		return
	}
	deadline := time.Now().Add(yieldRetry)
	err := h.members.transferOnce(h.ctx, to)
	// A transfer that has timed out may still succeed, because the election it triggered continues.
	for err != nil && !h.leadership.hasOtherLeader() && time.Now().Before(deadline) {
		if sleep.For(h.ctx, yieldCheckInterval) != nil {
			break
		}
	}
	if err != nil && !h.leadership.hasOtherLeader() {
		h.logger.Warn("leadership transfer failed", "reason", reason.kind, "to", peer.NameOf(to.ID), "error", err)
		return
	}
	h.metrics.countYield(reason.kind)
}

// pickFitVoter returns the best successor of an unfit leader, or the zero value if there is none. Candidates have
// reported themselves fit in a poll that began after since, and have a clock that agrees with a quorum. Among them, the
// longest log wins. allPolled reports whether such a poll has finished for every voter.
func (h *health) pickFitVoter(since time.Time, reason unfitKind) (best raft.Server, allPolled bool) {
	clocks := h.clocks.voterClocks()
	var longestLog uint64
	allPolled = true
	for i, s := range voters(h.servers()) {
		p := h.members.polls.of(s.ID)
		allPolled = allPolled && (s.ID == h.id() || p.attemptedAt.After(since))
		// Skip this node, and any voter that has no fresh report or reports a problem.
		if s.ID == h.id() || !p.respondedSince(since) || p.report.Unfit != "" || p.report.Problem != "" {
			continue
		}
		if reason == unfitUnreachable && !h.members.hasConnectedQuorum(s.ID) {
			continue
		}
		if i < len(clocks) && h.clocks.quorumAgrees(clocks, clocks[i].offset) && p.report.LastIndex >= longestLog {
			best = s
			longestLog = p.report.LastIndex
		}
	}
	return best, allPolled
}
