package outlier

import "time"

// State is where a broker stands. DESIGN.md draws the transitions.
type State int

// The states. The broker is in service in the first three.
const (
	Serving State = iota
	Suspect
	Leaving // it waits for the running jobs of share groups
	Out
	Probation
)

// IsOut reports whether the broker has left service.
func (s State) IsOut() bool { return s == Out || s == Probation }

// Condition is what a process knows of itself.
type Condition struct {
	// InDoubt says that something may be wrong, and Sick that its broker has clients who would be better off elsewhere.
	InDoubt, Sick bool
	// Recovered says that what made the broker leave has ended.
	Recovered bool
	// WrongStore says that its object store was rejected at its start. Records that it accepted could not be read.
	WrongStore bool
	// HasJobs says that members of share groups hold locks at the broker.
	HasJobs bool
}

// Standing is a broker's state, with the times that its transitions need. The zero value is that of a new broker.
type Standing struct {
	State State

	enteredAt  time.Time // the present state
	doubtedAt  time.Time // when it last stopped being Serving
	returnedAt time.Time
	probation  time.Duration
}

// Next makes at most one transition. v is nil unless the leader has just responded to a report of this condition.
func (s Standing) Next(now time.Time, c Condition, v *Verdict) Standing {
	next := s.nextState(now, c, v)
	switch {
	case next == s.State:
		return s
	case s.State == Serving:
		s.doubtedAt = now
	case s.State.IsOut() && !next.IsOut():
		s.returnedAt = now
	}
	if next.IsOut() && !s.State.IsOut() {
		s.probation = s.nextProbation(now)
	}
	s.State = next
	s.enteredAt = now
	return s
}

func (s Standing) nextState(now time.Time, c Condition, v *Verdict) State {
	mayLeave := c.Sick && v != nil && v.HasSuccessor
	if c.WrongStore {
		return Out
	}
	switch s.State {
	case Serving, Suspect:
		if s.State == Suspect && mayLeave {
			return Leaving
		}
		if c.InDoubt || c.Sick {
			return Suspect
		}
		return Serving
	case Leaving:
		isOverdue := now.Sub(s.enteredAt) >= SickAfter || now.Sub(s.doubtedAt) >= LeaveWithin
		switch {
		case mayLeave && isOverdue, mayLeave && !c.HasJobs:
			return Out
		case !c.Sick, v != nil && isOverdue: // a new leader knows no successor for a moment
			return Suspect
		}
		return Leaving
	default:
		switch {
		case v != nil && v.Needed:
			return Serving
		case !c.Recovered:
			return Out
		case s.State == Probation && now.Sub(s.enteredAt) >= s.probation:
			return Serving
		}
		return Probation
	}
}

func (s Standing) nextProbation(now time.Time) time.Duration {
	if s.returnedAt.IsZero() || now.Sub(s.returnedAt) >= relapseWithin {
		return MinProbation
	}
	return min(2*s.probation, maxProbation)
}
