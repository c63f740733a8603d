package raftnode

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/keyfiles"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/raftnode/peer"
)

const (
	// watchInterval is how often a node looks at itself.
	watchInterval = 100 * time.Millisecond
	// yieldRetry is the pause between attempts to hand leadership over.
	yieldRetry = 2 * time.Second
	// yieldLook is how often is looked whether another leads after raft stopped waiting.
	yieldLook = 20 * time.Millisecond
)

// health is whether this node is fit to lead, and to take writes.
type health struct {
	*core
	leadership *leadership
	members    *members
	clocks     *clocks

	certificate keyfiles.Expiry

	space    space
	progress progress
	applying progress // of the state alone
	fresh    freshness
}

// watcher looks whether this node is fit to lead, and makes way for another when
// it is not. One goroutine uses it, but for yielding.
type watcher struct {
	led   bool
	said  unfitKind // what was logged last
	tried time.Time // to hand over, last
	// yielding: that attempt has not ended.
	yielding atomic.Bool
	// asking: the others are being asked who leads.
	asking atomic.Bool
}

func (h *health) watch() {
	w := watcher{}
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	for wake.Wait(h.ctx, ticker.C) == nil {
		now := time.Now()
		h.wall.Read()
		h.space.look(now)
		h.certificate.Look(now)
		h.checkLeader(&w, now)
		h.followHearsay(&w, now)
	}
}

// checkLeader looks at a node that leads.
func (h *health) checkLeader(w *watcher, now time.Time) {
	leads := h.raft.State() == raft.Leader
	if leads != w.led {
		w.led = leads
		w.tried = time.Time{}
		h.log.ForgetSlow()
		h.progress.forget()
		h.applying.forget()
	}
	if !leads {
		if h.transport.IsMute() {
			h.logger.Info("resumed raft traffic after stepping down")
			h.transport.Speak()
		}
		return
	}
	h.staleness() // which notes whether the state keeps up
	reason := h.unfit(now)
	w.say(h.logger, reason)
	if reason == nil || h.members.soleVoter() || h.transport.IsMute() {
		return
	}
	if reason.mute {
		h.metrics.yielded(reason.kind)
		h.transport.Mute()
		return
	}
	if now.Sub(w.tried) >= yieldRetry && w.yielding.CompareAndSwap(false, true) {
		w.tried = now
		h.run(func() {
			defer w.yielding.Store(false)
			h.yield(reason)
		})
	}
}

// say logs each reason once, and its end.
func (w *watcher) say(logger *slog.Logger, reason *unfit) {
	var kind unfitKind
	if reason != nil {
		kind = reason.kind
	}
	switch {
	case kind == w.said:
	case reason == nil:
		logger.Info("eligible to lead again", "was", w.said)
	default:
		logger.Warn("this node is not eligible to lead", "reason", reason.kind, "why", reason.why)
	}
	w.said = kind
}

// yield hands leadership over to a voter that is fit, if there is one. It is tried
// again while the reason lasts.
func (h *health) yield(reason *unfit) {
	var to raft.Server
	h.members.askNow(h.ctx, askTimeout, func(since time.Time) (all bool) {
		to, all = h.fitVoter(since, reason.kind)
		return all || to.ID != ""
	})
	if to.ID == "" {
		h.quiet.Say("no voter is eligible", func() { h.logger.Warn("no other reachable voter is eligible to lead", "reason", reason.kind) })
		return
	}
	ended := time.Now().Add(yieldRetry)
	err := h.members.transferOnce(h.ctx, to)
	// raft stops waiting after an election timeout; what it began may still succeed.
	for err != nil && !h.leadership.anotherLeads() && time.Now().Before(ended) && sleep.For(h.ctx, yieldLook) == nil {
	}
	if err != nil && !h.leadership.anotherLeads() {
		h.logger.Warn("leadership transfer failed", "reason", reason.kind, "to", peer.NameOf(to.ID), "error", err)
		return
	}
	h.metrics.yielded(reason.kind)
}

// fitVoter is the voter whose log ends last of those that have said since that they are fit,
// and whose clock agrees with a majority's. all says that every voter was asked.
func (h *health) fitVoter(since time.Time, reason unfitKind) (best raft.Server, all bool) {
	clocks := h.clocks.ofVoters()
	var end uint64
	all = true
	for i, s := range voters(h.servers()) {
		p := h.members.polls.of(s.ID)
		all = all && (s.ID == h.id() || p.asked.After(since))
		if s.ID == h.id() || !p.answered(since) || p.report.Unfit != "" || p.report.Problem != "" {
			continue
		}
		if reason == unfitUnreachable && !h.members.linksMajority(s.ID) {
			continue
		}
		if i < len(clocks) && h.clocks.agrees(clocks, clocks[i].offset) && p.report.LastIndex >= end {
			best = s
			end = p.report.LastIndex
		}
	}
	return best, all
}
