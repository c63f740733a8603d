// Package verify checks that clients go on while a part of the cluster is sick, and that the operator is told which.
//
// [Check] judges one [Episode]. Time for which the machine was starved counts against no bound.
package verify

import (
	"slices"
	"time"

	"github.com/cpnode/cpnode/jepsen/report"
)

// The bounds that hold with default settings.
const (
	MaxPause = 20 * time.Second
	// MaxPauseAfterKill is below a broker's session, so only a fencing on evidence meets it. It has room for the 5 s that franz-go
	// may wait between two Metadata requests.
	MaxPauseAfterKill = 7 * time.Second
	MaxRecoveryPoint  = 30 * time.Second
	// MinUtilization is the share of an overloaded bucket's bandwidth that must end in acknowledged records.
	MinUtilization = 0.8
)

// The kinds of violation.
const (
	Paused        = "a client pauses too long"
	Lost          = "acknowledged records are not delivered"
	RecoveryPoint = "the recovery point is too old"
	StaysListed   = "a sick broker stays in service"
	Moved         = "work moves without need"
	Flaps         = "a broker or the raft leadership flaps"
	NoReturn      = "a broker does not return"
	Unreported    = "the operator is not told"
	Collapse      = "an overloaded bucket is not used"
	Inconclusive  = "the check could not look"
)

// Result is what was measured in an episode, and what was wrong.
type Result struct {
	Name string
	// Pauses has the longest of each stream, as the client saw it: with starved and excused times.
	Pauses        []Pause
	RecoveryPoint time.Duration
	// Withdrawn counts from the beginning of the fault, and Returned from its end. Both are zero if no victim left.
	Withdrawn, Returned time.Duration
	Starved             time.Duration
	Utilization         float64 // with Overload
	Violations          report.Violations
}

// checker holds what the checks of one episode share.
type checker struct {
	*Episode
	result Result
}

func (c *checker) fail(kind, format string, args ...any) {
	c.result.Violations.Add(kind, format, args...)
}

// Check judges an episode.
func Check(e *Episode) Result {
	c := &checker{e, Result{Name: e.Name, Starved: e.starvedIn(e.Watched), Violations: report.Violations{}}}
	c.checkCoverage()
	c.checkPauses()
	c.checkRecoveryPoint()
	c.checkMembership()
	c.checkRaftLeader()
	c.checkSignals()
	c.checkOverload()
	for _, unread := range e.Unread {
		c.fail(Lost, "%s", unread)
	}
	return c.result
}

// checkCoverage keeps an episode from passing in which a violation could not have shown.
func (c *checker) checkCoverage() {
	if len(c.Streams) == 0 {
		c.fail(Inconclusive, "there is no client")
	}
	if c.Want.Reaction == Unspecified {
		return
	}
	if net := c.net(c.Fault); net <= MaxPause {
		c.fail(Inconclusive, "without the time for which the machine was starved, the fault lasted only %s", net)
	}
	sawBrokers := func(s Sample) bool { return s.Listed != nil && s.At > c.Fault.Begin+MaxPause && s.At < c.Fault.End }
	if !slices.ContainsFunc(c.Samples, sawBrokers) {
		c.fail(Inconclusive, "no healthy broker responded to Metadata late in the fault")
	}
}

func (c *checker) checkRecoveryPoint() {
	for _, s := range c.Samples {
		c.result.RecoveryPoint = max(c.result.RecoveryPoint, s.RecoveryPoint)
		if !c.Want.NoArchive && c.net(Span{s.At - s.RecoveryPoint, s.At}) >= MaxRecoveryPoint {
			c.fail(RecoveryPoint, "it is %s at %s", short(s.RecoveryPoint), short(s.At))
		}
	}
}

func (c *checker) checkOverload() {
	o := c.Overload
	if o == nil {
		return
	}
	acknowledged := float64(o.Acknowledged)
	c.result.Utilization = acknowledged / (o.BytesPerSecond * o.Measured.length().Seconds())
	if acknowledged < MinUtilization*o.BytesPerSecond*c.net(o.Measured).Seconds() {
		c.fail(Collapse, "%.0f %% of its bandwidth ended in acknowledged records", 100*c.result.Utilization)
	}
}

func short(d time.Duration) time.Duration { return d.Round(100 * time.Millisecond) }
