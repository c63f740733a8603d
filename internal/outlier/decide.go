package outlier

import "slices"

// Process is a node or a broker without disks, as the leader knows it.
type Process struct {
	Evidence
	// Node is its ID if it is a node, and so can lead.
	Node string
	// Serves says that its broker is in service, and HasListeners that it has all those of the process that is judged.
	Serves, HasListeners bool
	// Unknown says that it sends no reports.
	Unknown bool
	// Stale says that its state lags, which is never a fault that the others share.
	Stale bool
	// Slow says that several of its real requests have been slow.
	Slow bool
	// Out says that its broker has left service.
	Out bool
	// HandsOver says that it has work, and doubts that it can do it.
	HandsOver bool
}

// Verdict is what follows for one process from all reports.
type Verdict struct {
	// Probe and ProbeLarge ask for rounds of the probe.
	Probe, ProbeLarge bool
	// HasSuccessor lets its broker leave service.
	HasSuccessor bool
	// OverLimit says that it stays although another broker is spared by its fault, because too few are.
	OverLimit bool
	// Needed says that no other broker could serve its clients.
	Needed bool
	// NextLeader is a node that is spared by its fault, or empty.
	NextLeader string
}

// Decide judges one process by its own report and those of the others. Only a process that hands over or is out needs all of them:
// for any other, one that hands over is enough.
func Decide(own Process, others []Process) Verdict {
	suspects := slices.DeleteFunc(slices.Clone(others), func(p Process) bool { return !p.HandsOver || p.Stale })
	v := Verdict{Probe: len(suspects) > 0, ProbeLarge: own.isAskedForLarge(suspects)}
	if !own.HandsOver && !own.Out {
		return v
	}
	v.Needed = !slices.ContainsFunc(others, func(p Process) bool { return p.Serves && p.HasListeners })
	if own.IsStuck() {
		// In an overload that all share, its probe would take bandwidth from the records. So another process must pass first.
		v.ProbeLarge = slices.ContainsFunc(others, func(p Process) bool { return p.PassesLarge(1, own.Stuck) })
	}
	// Large rounds are too far apart to overlap. So a failure counts only if it came after another's success, and not in a fault of all
	// that has ended since.
	if !own.Stale && !own.FailsSmall() && !slices.ContainsFunc(others, func(p Process) bool { return p.passedLargeBefore(own.Evidence) }) {
		return v
	}

	brokers := 1
	witnesses := 0
	hasSubstitute := false
	for _, p := range others {
		if p.countsAsBroker() {
			brokers++
		}
		if !p.canTakeOverFrom(own) {
			continue
		}
		if p.Serves {
			witnesses++
			hasSubstitute = hasSubstitute || p.HasListeners
		}
		if p.Node != "" {
			v.NextLeader = p.Node
		}
	}
	// Witnesses stay in service. So if they are half of the brokers, at most the other half can be out, however many leave at once.
	isWithinLimit := own.Stale || 2*witnesses >= brokers
	v.HasSuccessor = hasSubstitute && isWithinLimit
	v.OverLimit = hasSubstitute && !isWithinLimit
	return v
}

// isAskedForLarge spares the link of a process that is unlikely to pass a large round. A suspect that is merely stuck may be in an
// overload that all share, where every such round takes bandwidth from the records. For that one, only a link without any trouble is asked.
func (p Process) isAskedForLarge(suspects []Process) bool {
	if len(suspects) == 0 || !p.endsWith(small, Passed) || p.Stuck >= Quick {
		return false
	}
	hasTrouble := p.Slow || p.endsWith(large, Failed) || p.endsWith(large, Impaired)
	return !hasTrouble || slices.ContainsFunc(suspects, Process.DoubtsSmall)
}

// countsAsBroker is true for the brokers in service, and for those that a verdict on the store has taken out.
func (p Process) countsAsBroker() bool { return !p.Stale && p.isBroker() }

func (p Process) isBroker() bool { return p.Serves || p.Out }

func (p Process) canTakeOverFrom(sick Process) bool {
	if p.Unknown || p.Stale || p.Out {
		return false
	}
	return sick.Stale || p.isSparedBy(sick.Evidence)
}
