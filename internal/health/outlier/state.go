package outlier

import "time"

// State is a broker's state in the health state machine. DESIGN.md shows the transitions.
type State int

// The states. The broker is in service in the first three.
const (
	Serving State = iota
	Suspect
	Leaving // the broker waits for the running jobs of share groups
	Out
	Probation
)

// IsOut reports whether the broker has left service.
func (s State) IsOut() bool { return s == Out || s == Probation }

// Condition is a process's assessment of its own health.
type Condition struct {
	// InDoubt means that something may be wrong. Sick means that the broker is unhealthy, and other brokers would serve the clients better.
	InDoubt, Sick bool
	// Recovered means that the fault that took the broker out of service has ended.
	Recovered bool
	// WrongStore means that the process's object store was rejected at startup. Any records accepted by the broker would be unreadable.
	WrongStore bool
	// HasJobs means that members of share groups hold locks at the broker.
	HasJobs bool
}

// Standing is a broker's State, with the times that the transitions depend on. The zero value describes a new broker.
type Standing struct {
	State State

	enteredAt  time.Time // when the broker entered the current state
	doubtedAt  time.Time // when the broker last left the state Serving
	returnedAt time.Time // when the broker last returned to service; zero before the first return
	probation  time.Duration
}

// Next advances the broker's health state by at most one transition, and updates the times that later transitions depend on. v is the
// leader's verdict if the leader has just responded to a report of the condition c, and otherwise nil.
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

// nextState returns the state that follows s.State. A broker in doubt becomes a Suspect. An unhealthy suspect starts Leaving once the
// leader reports a successor, and is Out when the jobs (locks held by members of share groups) have ended or are overdue. A recovered
// broker returns to Serving after the Probation. A broker out of service returns immediately if no other broker can serve the clients. A
// broker whose object store was rejected at startup is always Out. v may be nil.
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
		// The broker has recovered, or the leader still reports no successor. A verdict without a successor counts only once the broker is
		// overdue, because a new leader briefly knows no successor.
		case !c.Sick, v != nil && isOverdue:
			return Suspect
		}
		return Leaving
	// The state is Out or Probation.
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

// nextProbation returns the probation for a broker that leaves service now. The probation doubles if the broker returned only recently, so
// that a broker with a recurring fault moves its clients less and less often.
func (s Standing) nextProbation(now time.Time) time.Duration {
	if s.returnedAt.IsZero() || now.Sub(s.returnedAt) >= relapseWithin {
		return MinProbation
	}
	return min(2*s.probation, maxProbation)
}
