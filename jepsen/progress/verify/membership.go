package verify

import (
	"slices"
	"time"
)

const (
	// A broker's session outlasts short stalls. It is excused for leaving if the machine was starved for sessionStall of
	// the sessionWindow before.
	sessionStall  = 3 * time.Second
	sessionWindow = 15 * time.Second
	// electionWindow is how long after any stall of the machine a new raft leader may show.
	electionWindow = 5 * time.Second
)

// absence is a time for which a broker was not in Metadata.
type absence struct {
	Span
	returned bool
}

func (c *checker) absences(broker string) (all []absence) {
	listed := true
	for _, s := range c.Samples {
		if s.Listed == nil || slices.Contains(s.Listed, broker) == listed {
			continue
		}
		listed = !listed
		if listed {
			last := &all[len(all)-1]
			last.End = s.At
			last.returned = true
		} else {
			all = append(all, absence{Span: Span{s.At, c.Watched.End}})
		}
	}
	return all
}

func (c *checker) checkMembership() {
	for _, broker := range c.Brokers {
		all := c.absences(broker)
		if len(all) > 0 && !all[len(all)-1].returned {
			c.fail(NoReturn, "%s is not in Metadata %s after the fault", broker, short(c.Watched.End-c.Fault.End))
		}
		switch {
		case c.Want.Reaction == Unspecified:
		case c.Want.Reaction != NothingMoves && slices.Contains(c.Victims, broker):
			c.checkVictim(broker, all)
		default:
			for _, a := range c.unexcused(all) {
				c.fail(Moved, "%s leaves Metadata at %s", broker, short(a.Begin))
			}
		}
	}
}

func (c *checker) checkVictim(broker string, all []absence) {
	if len(all) == 0 {
		if c.Want.Reaction == Withdraws {
			c.fail(StaysListed, "%s is in Metadata throughout", broker)
		}
		return
	}
	c.result.Withdrawn = all[0].Begin - c.Fault.Begin
	c.result.Returned = all[len(all)-1].End - c.Fault.End
	for _, a := range c.unexcused(all[1:]) {
		c.fail(Flaps, "%s leaves Metadata again at %s", broker, short(a.Begin))
	}
	if c.Want.Reaction == Withdraws && c.result.Returned < -sampleSkew {
		c.fail(Flaps, "%s returns %s before it is well", broker, short(-c.result.Returned))
	}
}

// sampleSkew is how far a sample's time may be from when its response was made.
const sampleSkew = 3 * time.Second

func (c *checker) unexcused(all []absence) []absence {
	return slices.DeleteFunc(slices.Clone(all), func(a absence) bool {
		return c.starvedIn(Span{a.Begin - sessionWindow, a.Begin + sampleSkew}) >= sessionStall
	})
}

// checkRaftLeader allows one change, away from a victim.
func (c *checker) checkRaftLeader() {
	if c.Want.Reaction == Unspecified {
		return
	}
	leader := ""
	changes := 0
	for _, s := range c.Samples {
		if s.RaftLeader == "" || s.RaftLeader == leader {
			continue
		}
		former := leader
		leader = s.RaftLeader
		if former == "" || c.starvedIn(Span{s.At - electionWindow, s.At + sampleSkew}) > 0 {
			continue
		}
		changes++
		switch {
		case changes > 1:
			c.fail(Flaps, "%s becomes raft leader at %s, in change %d", leader, short(s.At), changes)
		case c.Want.Reaction == NothingMoves || !slices.Contains(c.Victims, former):
			c.fail(Moved, "the raft leadership goes from %s to %s at %s", former, leader, short(s.At))
		}
	}
}
