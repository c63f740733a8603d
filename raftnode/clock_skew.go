package raftnode

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
)

const (
	// clockAge is how old what this node knows of another's clock may be when it
	// stamps an entry.
	clockAge = 5 * time.Second
	// clockAsk and clockLook are how often a new leader asks for clocks, and looks
	// at the answers.
	clockAsk  = 200 * time.Millisecond
	clockLook = 5 * time.Millisecond
)

// clocks is what this node knows of its clock, of the voters' and of the state's.
type clocks struct {
	*core
	leadership  *leadership
	members     *members
	steadySince atomic.Pointer[time.Time] // that the clocks of a majority have not been set, as a leader knows it
}

// clockOf is a voter's clock less this node's, as far as it is known.
type clockOf struct {
	id     raft.ServerID
	offset time.Duration
	known  bool
	steady time.Duration // for how long it has gone like the monotonic one
}

// ofVoters is a line for each voter. What was measured is corrected by what this
// node's own clock was moved by since then, which also shows when the machine was
// suspended.
func (k *clocks) ofVoters() []clockOf {
	var all []clockOf
	wall := k.clock()
	for _, s := range voters(k.servers()) {
		c := clockOf{id: s.ID}
		if s.ID == k.id() {
			c.known = true
		} else if p := k.members.polls.of(s.ID); p.report != nil {
			passed := time.Since(p.at)
			moved := time.Duration(wall-p.clock)*time.Millisecond - passed
			c.offset = p.offset - moved
			c.known = passed <= clockAge
			c.steady = p.report.steady() + passed
		}
		all = append(all, c)
	}
	return all
}

// agrees says whether a majority of the voters' clocks is near a clock with this
// offset.
func (k *clocks) agrees(all []clockOf, offset time.Duration) bool {
	near := count(all, func(c clockOf) bool { return c.known && (c.offset-offset).Abs() <= k.config.ClockMaxSkew })
	return near > len(all)/2
}

// problem says why this node must stamp no entry: retention, for one, believes
// the clock of the leader. off tells a clock that is off from one that cannot be
// compared.
func (k *clocks) problem() (why string, off bool) {
	all := k.ofVoters()
	if k.agrees(all, 0) {
		return "", false
	}
	far := ""
	for _, c := range all {
		if c.known && c.offset.Abs() > k.config.ClockMaxSkew {
			far += fmt.Sprintf(", %s differs by %s", peer.NameOf(c.id), c.offset.Round(time.Millisecond))
		}
	}
	if count(all, func(c clockOf) bool { return c.known }) <= len(all)/2 {
		return "this node does not know the clocks of a quorum", false
	}
	return fmt.Sprintf("this node's clock is more than %s from the clocks of a quorum%s", k.config.ClockMaxSkew, far), true
}

// refuses is the answer to a write while the clock must not be used.
func (k *clocks) refuses() error {
	if why, _ := k.problem(); why != "" {
		return ops.Errorf(ops.NoLeader, "%s", why)
	}
	return nil
}

// awaitMajority asks the members for their clocks until a majority's are near: a new
// leader stamps nothing before.
func (k *clocks) awaitMajority(ctx context.Context) error {
	var asked time.Time
	for {
		if why, _ := k.problem(); why == "" {
			return nil
		}
		if time.Since(asked) >= clockAsk {
			asked = time.Now()
			k.members.poll(ctx)
		}
		if err := sleep.For(ctx, clockLook); err != nil {
			return err
		}
	}
}

// skew is this node's clock less the median of the voters', in seconds, as the
// leader knows them.
func (k *clocks) skew() float64 {
	var known []time.Duration
	for _, c := range k.ofVoters() {
		if c.known {
			known = append(known, c.offset)
		}
	}
	if len(known) == 0 {
		return 0
	}
	slices.Sort(known)
	return -known[len(known)/2].Seconds()
}
