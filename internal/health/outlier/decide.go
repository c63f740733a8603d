package outlier

import "slices"

// Process is the leader's view of a node or a stateless broker.
type Process struct {
	Evidence
	// Node is the node ID. Node is empty for a stateless broker, which cannot become the leader.
	Node string
	// Serves means that the process's broker is in service. HasListeners means that the broker has every listener of the process being
	// evaluated.
	Serves, HasListeners bool
	// Unknown means that the process sends no reports.
	Unknown bool
	// Stale means that the process's state lags behind. The other processes never share this fault.
	Stale bool
	// Slow means that several real requests, as opposed to probe requests, have been slow.
	Slow bool
	// Out means that the process's broker has left service.
	Out bool
	// HandsOver means that the process has work, and may be unable to do the work.
	HandsOver bool
}

// Verdict is the leader's decision for one process, based on the reports of all processes.
type Verdict struct {
	// Probe and ProbeLarge request small and large probe rounds from the process.
	Probe, ProbeLarge bool
	// HasSuccessor allows the process's broker to leave service, because another broker can take over.
	HasSuccessor bool
	// OverLimit means that another broker could take over, but this broker must stay because too few brokers are unaffected by the
	// fault.
	OverLimit bool
	// Needed means that no other broker could serve this broker's clients.
	Needed bool
	// NextLeader is the ID of a node unaffected by the fault, or empty.
	NextLeader string
}

// Decide computes the verdict for the process own, from the reports of own and the other processes. The verdict specifies which probes own
// must run, and whether another process can take over own's clients or leadership. A process is handing over (HandsOver) if it has work and
// may be unable to do the work. If own is handing over or is out of service, others must contain all other processes. Otherwise, a single
// process that is handing over is enough.
func Decide(own Process, others []Process) Verdict {
	// Any suspect makes own run the probe, as a possible witness. A stale suspect needs no probe, because staleness is never a shared
	// fault.
	suspects := slices.DeleteFunc(slices.Clone(others), func(p Process) bool { return !p.HandsOver || p.Stale })
	v := Verdict{Probe: len(suspects) > 0, ProbeLarge: own.shouldProbeLarge(suspects)}
	if !own.HandsOver && !own.Out {
		return v
	}
	// own is needed if no other broker in service has all of own's listeners.
	v.Needed = !slices.ContainsFunc(others, func(p Process) bool { return p.Serves && p.HasListeners })
	// If own's real transfers are stuck, own must confirm the fault with a large round.
	if own.IsStuck() {
		// If all processes are overloaded, a large probe would take bandwidth from the records. So another process must pass a large
		// round first.
		v.ProbeLarge = slices.ContainsFunc(others, func(p Process) bool { return p.PassesLarge(1, own.Stuck) })
	}
	// Large rounds are too infrequent to overlap in time. So own's failed large round counts only if it began after another process's
	// successful round. Otherwise the failure could stem from an outage of all processes that has since ended.
	if !own.Stale && !own.FailsSmall() && !slices.ContainsFunc(others, func(p Process) bool { return p.passedLargeBefore(own.Evidence) }) {
		return v
	}

	// Count all brokers, starting with own, and the witnesses among them. A node that is a witness can also take over the leadership.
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
	// A substitute is a witness in service with all of own's listeners. Witnesses stay in service. So if at least half of the brokers are
	// witnesses, at most half can be out of service, however many leave concurrently. The limit does not apply to a stale process.
	isWithinLimit := own.Stale || 2*witnesses >= brokers
	v.HasSuccessor = hasSubstitute && isWithinLimit
	v.OverLimit = hasSubstitute && !isWithinLimit
	return v
}

// shouldProbeLarge reports whether p should run a large round, to serve as a witness for the suspects. A process unlikely to pass is not
// asked, to save bandwidth. If the suspects are stuck but no suspect's small rounds are in doubt, all processes may be overloaded, and
// every large round takes bandwidth from the records. Then p is asked only if p's link shows no trouble at all.
func (p Process) shouldProbeLarge(suspects []Process) bool {
	if len(suspects) == 0 || !p.endsWith(small, Passed) || p.Stuck >= Quick {
		return false
	}
	hasTrouble := p.Slow || p.endsWith(large, Failed) || p.endsWith(large, Impaired)
	return !hasTrouble || slices.ContainsFunc(suspects, Process.DoubtsSmall)
}

// countsAsBroker reports whether p counts toward the total number of brokers, of which half must be witnesses before a broker may leave
// service. p counts if it is in service, or was taken out of service for being unable to use the object store. A stale process never
// counts.
func (p Process) countsAsBroker() bool { return !p.Stale && p.isBroker() }

func (p Process) isBroker() bool { return p.Serves || p.Out }

// canTakeOverFrom reports whether p is a witness for the unhealthy process, and so can take over the work. If the unhealthy process is
// stale, any up-to-date process that reports and is not out of service qualifies, without probing.
func (p Process) canTakeOverFrom(unhealthy Process) bool {
	if p.Unknown || p.Stale || p.Out {
		return false
	}
	return unhealthy.Stale || p.isWitnessFor(unhealthy.Evidence)
}
