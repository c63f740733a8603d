package raftnode

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
)

const (
	// maxClockSampleAge is how long a measurement of another node's clock counts as current.
	maxClockSampleAge = 5 * time.Second
	// clockPollInterval is how often a new leader polls the members for their clocks, and clockCheckInterval is how
	// often it evaluates the responses.
	clockPollInterval  = 200 * time.Millisecond
	clockCheckInterval = 5 * time.Millisecond
)

// clocks compares three kinds of clocks: this node's wall clock, the other voters' wall clocks, and the cluster clock in
// the state, which follows the timestamps of the log entries.
type clocks struct {
	*core
	leadership        *leadership
	members           *members
	quorumStableSince atomic.Pointer[time.Time] // since when a quorum's clocks have not jumped; only meaningful on the leader
}

// voterClock is what this node knows about one voter's clock.
type voterClock struct {
	id        raft.ServerID
	offset    time.Duration // the voter's clock minus this node's
	known     bool          // false if there is no recent measurement
	measured  bool          // false if there is none in this term
	stableFor time.Duration // how long the clock has run without a jump
}

// voterClocks returns one element for each voter, including this node, in the order of raft's configuration.
func (k *clocks) voterClocks() []voterClock {
	var all []voterClock
	wall := k.nowMs()
	for _, s := range voters(k.servers()) {
		c := voterClock{id: s.ID}
		if s.ID == k.id() {
			c.known = true
			c.measured = true
		} else if p := k.members.polls.of(s.ID); p.report != nil {
			// The offset was measured at the last poll. If this node's wall clock has since moved relative to its
			// monotonic clock, because it was set or the machine was suspended, the offset is corrected by that amount.
			// A jump is thus noticed at once, and not only at the next poll.
			passed := time.Since(p.respondedAt)
			moved := time.Duration(wall-p.wallMs)*time.Millisecond - passed
			c.offset = p.offset - moved
			c.known = passed <= maxClockSampleAge
			c.measured = true
			c.stableFor = p.report.stableFor() + passed
		}
		all = append(all, c)
	}
	return all
}

// quorumAgrees reports whether a quorum of the voters' clocks is within ClockMaxSkew of a clock that has the given
// offset from this node's. Offset 0 tests this node's own clock.
func (k *clocks) quorumAgrees(all []voterClock, offset time.Duration) bool {
	near := count(all, func(c voterClock) bool { return c.known && (c.offset-offset).Abs() <= k.config.ClockMaxSkew })
	return near > len(all)/2
}

// skewProblem returns why this node must not timestamp log entries, or "" if it may. Retention, among other things,
// trusts the leader's timestamps. skewed is true if the clock is known to disagree with a quorum, and false if too few
// clocks are known to tell.
func (k *clocks) skewProblem() (reason string, skewed bool) {
	all := k.voterClocks()
	if k.quorumAgrees(all, 0) {
		return "", false
	}
	var far strings.Builder
	for _, c := range all {
		if c.known && c.offset.Abs() > k.config.ClockMaxSkew {
			fmt.Fprintf(&far, ", %s differs by %s", peer.NameOf(c.id), c.offset.Round(time.Millisecond))
		}
	}
	if count(all, func(c voterClock) bool { return c.known }) <= len(all)/2 {
		return k.lapsedPollsProblem(all), false
	}
	return fmt.Sprintf("this node's clock is more than %s from the clocks of a quorum%s", k.config.ClockMaxSkew, far.String()), true
}

// lapsedPollsProblem is skewProblem while too few measurements are current. Polls are the first thing to time out on an overloaded
// machine, and writes must not stop for that. An earlier agreement still vouches for this node's clock, because the offsets follow any jump
// that it has made since. Deletion by age accepts only current measurements: see updateStableSince.
func (k *clocks) lapsedPollsProblem(all []voterClock) string {
	agreed := count(all, func(c voterClock) bool { return c.measured && c.offset.Abs() <= k.config.ClockMaxSkew })
	if agreed > len(all)/2 {
		return ""
	}
	return "this node does not know the clocks of a quorum"
}

// checkSkew returns a NO_LEADER error if this node's clock must not be used for a write.
func (k *clocks) checkSkew() error {
	if reason, _ := k.skewProblem(); reason != "" {
		return ops.Errorf(ops.NoLeader, "%s", reason)
	}
	return nil
}

// awaitQuorumAgreement polls the members until the clocks of a quorum agree with this node's, or ctx is done. A new
// leader accepts no writes before that.
func (k *clocks) awaitQuorumAgreement(ctx context.Context) error {
	var polledAt time.Time
	for {
		if reason, _ := k.skewProblem(); reason == "" {
			return nil
		}
		if time.Since(polledAt) >= clockPollInterval {
			polledAt = time.Now()
			k.members.startPolls(ctx)
		}
		if err := sleep.For(ctx, clockCheckInterval); err != nil {
			return err
		}
	}
}

// skew returns this node's clock minus the median of the voters' clocks, in seconds. Only the leader knows the other
// clocks.
func (k *clocks) skew() float64 {
	var known []time.Duration
	for _, c := range k.voterClocks() {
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
