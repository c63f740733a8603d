package raftnode

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/datadir"
)

// clockRetry is the pause between attempts to set the state's clock back.
const clockRetry = time.Second

// keepClock looks after the state's clock while this node leads. It says when what deletes by
// time waits, and sets back a clock that has stayed ahead of a majority's: one that was
// stamped while theirs were wrong.
func (n *Node) keepClock(ctx context.Context) {
	var said ageProblem
	var since time.Time // that the state's clock has been ahead of a majority's
	for sleep.For(ctx, watchInterval) == nil {
		n.clocks.watch()
		said = n.clocks.logAgeProblem(said)
		switch {
		case !n.clocks.aheadOfMajority():
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		case time.Since(since) >= n.clocks.patience():
			n.setClockBack(ctx)
			since = since.Add(clockRetry)
		}
	}
}

// patience is how long the state's clock must have been ahead for it to be set back. A node
// that starts with a clock behind the one that had settled before is as likely to be wrong
// itself, and to be set right soon: what was stamped by then would look old.
func (k *clocks) patience() time.Duration {
	clock, _, jump := k.wall.Read()
	if jump >= 0 && clock < k.identity.Load().SettledMs {
		return max(k.config.clockPatience, k.config.ClockSettle)
	}
	return k.config.clockPatience
}

// settledAge is how old what a node remembers of its clock becomes.
const settledAge = 10 * time.Minute

// noteClock remembers what the clock says once it has settled, also for the next start.
func (k *clocks) noteClock() {
	if k.config.ClockSettle == 0 {
		return
	}
	for sleep.For(k.ctx, min(k.config.ClockSettle, time.Minute)) == nil {
		clock, steady, _ := k.wall.Read()
		id := k.identity.Load()
		known := time.Duration(clock-id.SettledMs) * time.Millisecond
		if steady < k.config.ClockSettle || !id.Joined || (id.SettledMs > 0 && known.Abs() < settledAge) {
			continue
		}
		if err := k.note(func(id *datadir.Identity) { id.SettledMs = clock }); err != nil {
			k.quiet.Say("note clock", func() { k.logger.Warn("cannot persist the clock", "error", err) })
		}
	}
}

// logAgeProblem logs each reason to wait once, and its end.
func (k *clocks) logAgeProblem(said ageProblem) ageProblem {
	u := k.ages()
	switch {
	case u.kind == said:
	case u.kind == agesKnown:
		k.logger.Info("time-based retention resumed", "waited_for", said)
	case u.kind == clockNew:
		k.logger.Info("time-based retention is paused until node clocks are confirmed stable", "for", rounded(u.wait))
	case u.kind == stateAhead && k.fsm.FeatureLevel() < ops.ClockLevel:
		k.logger.Warn("new records get future timestamps, and time-based retention is paused: see Clocks in docs/operating.md",
			"why", u.why, "for", rounded(u.wait),
			"cure", "cpnode cluster upgrade, once all nodes run a version with feature level 3")
	default:
		k.logger.Warn("time-based retention is paused: see Clocks in docs/operating.md", "why", u.why, "for", rounded(u.wait))
	}
	return u.kind
}

// aheadOfMajority says whether the state's clock is too far ahead of a majority's.
func (k *clocks) aheadOfMajority() bool {
	ahead := k.stateAhead()
	all := k.ofVoters()
	behind := count(all, func(c clockOf) bool { return c.known && ahead-c.offset > k.config.ClockMaxSkew })
	return behind > len(all)/2
}

func (n *Node) setClockBack(ctx context.Context) {
	if n.fsm.FeatureLevel() < ops.ClockLevel {
		return
	}
	result, err := n.Propose(ctx, &ops.SetClock{ClockMs: n.clock()})
	if err != nil {
		n.quiet.Say("set clock", func() { n.logger.Warn("cannot reset the cluster clock", "error", err) })
		return
	}
	if c := result.Answer.(ops.ClockSet); c.From != c.To {
		n.logger.Warn("the cluster clock was moved back; data stamped in the meantime expires later by the same amount",
			"by", rounded(time.Duration(c.From-c.To)*time.Millisecond))
	}
}
