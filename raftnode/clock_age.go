package raftnode

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// longestGrace bounds how long a grace is waited for by the monotonic clock: a node that is
// started again now and then must come to delete something.
const longestGrace = time.Hour

// unknownAge is why nobody can tell how old something in the state is, and for how long that
// is expected to last.
type unknownAge struct {
	kind ageProblem
	why  string
	wait time.Duration
}

type ageProblem string

const (
	agesKnown  ageProblem = ""
	clockNew   ageProblem = "the node has just started"
	clockSet   ageProblem = "the clock jumped"
	stateAhead ageProblem = "the cluster clock is ahead"
)

// ages says whether this node can tell how old things in the state are. What deletes by time
// waits until then: a clock may have been wrong when they were written, or be wrong now.
func (k *clocks) ages() unknownAge {
	if ahead := k.stateAhead(); ahead > k.config.ClockMaxSkew {
		return unknownAge{
			stateAhead, fmt.Sprintf("the cluster clock is %s ahead of this node's clock", rounded(ahead)), ahead - k.config.ClockMaxSkew,
		}
	}
	return k.marks(0)
}

// marks is like ages, for times that are compared with this node's clock alone. It makes sure
// that something which must be span old is never taken for older than it truly is, unless span
// exceeds longestGrace.
func (k *clocks) marks(span time.Duration) unknownAge {
	if k.config.ClockSettle == 0 {
		return unknownAge{}
	}
	_, steady, jump := k.wall.Read()
	need := max(k.config.ClockSettle, min(span, longestGrace))
	wait := need - k.steady(steady)
	switch {
	case wait <= 0:
		return unknownAge{}
	case jump != 0 && steady < need:
		return unknownAge{clockSet, fmt.Sprintf("this node's clock jumped by %s, %s ago", rounded(jump), rounded(steady)), wait}
	default:
		return unknownAge{clockNew, "node clocks are not yet confirmed stable", wait}
	}
}

// steady is for how long this node's clock, and on the leader also those of a majority that
// agree with it, have gone like the monotonic ones.
func (k *clocks) steady(own time.Duration) time.Duration {
	since := k.steadySince.Load()
	if k.leadership.leads.Load() == nil || since == nil {
		return own
	}
	return min(own, time.Since(*since))
}

// watch notes since when the clocks of a majority are steady, as the leader knows them:
// commits ask too often to look at all of them each time.
func (k *clocks) watch() {
	_, own, _ := k.wall.Read()
	all := k.ofVoters()
	var times []time.Duration
	for _, c := range all {
		switch {
		case c.id == k.id():
			times = append(times, own)
		case c.known && c.offset.Abs() <= k.config.ClockMaxSkew:
			times = append(times, c.steady)
		}
	}
	steady := time.Duration(0)
	majority := len(all)/2 + 1
	if len(times) >= majority {
		slices.SortFunc(times, func(a, b time.Duration) int { return cmp.Compare(b, a) })
		steady = times[majority-1]
	}
	k.steadySince.Store(new(time.Now().Add(-steady)))
}

// stateAhead is the state's clock less this node's, as far as it is above 0.
func (k *clocks) stateAhead() time.Duration {
	return max(0, time.Duration(k.fsm.ClockMs()-k.clock())*time.Millisecond)
}

// rounded is for people.
func rounded(d time.Duration) time.Duration {
	if d.Abs() < time.Second {
		return d.Round(time.Millisecond)
	}
	return d.Round(time.Second)
}

// KnowsAge says whether something that is as old as span by this node's clock truly is that
// old. Whoever deletes by time asks it first: a clock may be or have been wrong, see
// Config.ClockSettle.
func (n *Node) KnowsAge(span time.Duration) bool {
	return span <= 0 || n.clocks.marks(span).kind == agesKnown
}

// onItsWay is how long a request that asks for all up to now may take to come here.
const onItsWay = 2 * time.Second

// MarkedBefore is the limit to use where somebody asks for files that were marked before ms,
// to delete their objects. While this node cannot tell whether marks are truly that old, it is
// the beginning of time, so that no file is found. A request for all files up to now is never
// limited.
func (n *Node) MarkedBefore(ms int64) int64 {
	grace := time.Duration(min(n.clock()-ms, longestGrace.Milliseconds())) * time.Millisecond
	if grace <= onItsWay || n.KnowsAge(grace) {
		return ms
	}
	return math.MinInt64
}

// ClockStatus is what a node's clock and the state's are worth.
type ClockStatus struct {
	// StateAhead is the state's clock less this node's, 0 where it is not ahead. New records
	// get the time of the one that is ahead.
	StateAhead time.Duration
	// Waits is how long what deletes by time is expected to wait, 0 while it does not, and
	// WaitsFor why.
	Waits    time.Duration
	WaitsFor string
}

func (k *clocks) status() ClockStatus {
	u := k.ages()
	return ClockStatus{k.stateAhead(), u.wait, u.why}
}
