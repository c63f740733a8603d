// Package outlier decides whether an unhealthy broker's work should move to other brokers. The package reads no clock and does no I/O.
//
// A round is one run of a probe, which uploads objects to the object store and reads them back. A small round has 16 small objects, and a
// large round has a single large object. A process is stuck while real transfers of records do not succeed. A suspect is a possibly
// unhealthy process, and a witness passes the probe while the suspect fails. DESIGN.md explains the rules.
//
// A process is a node or a stateless broker. A stale process has a lagging copy of the cluster's metadata. A round passes, fails, or is
// impaired, which is in between. An unhealthy broker leaves service, which moves the clients to other brokers, and returns after staying
// healthy for a period called the probation. Each process reports its rounds to the Raft leader, which responds with a [Verdict].
package outlier

import (
	"slices"
	"time"
)

// The results of a round.
const (
	Pending = "pending"
	Passed  = "passed"
	// Impaired is between Passed and Failed: not bad enough to leave service, and not good enough to take over.
	Impaired = "impaired"
	Failed   = "failed"
)

// Round is one run of the probe, which puts new objects and reads them back.
type Round struct {
	AgeMs  int64  `json:"age_ms" doc:"How long ago it began."`
	Large  bool   `json:"large" default:"false" doc:"It has one object of 4 MiB instead of 16 small ones."`
	Result string `json:"result" maxlen:"16" doc:"pending, passed, impaired or failed."`
}

func (r Round) age() time.Duration { return time.Duration(r.AgeMs) * time.Millisecond }

const (
	// Attempts is the number of objects in a small round.
	Attempts = 16
	// RoundsNeeded is the number of consecutive rounds that the suspect must fail and a witness must pass. The repetition makes a wrong
	// verdict negligibly rare when requests fail at random for all processes.
	RoundsNeeded = 3
)

// Tally counts the outcomes of a round's attempts. Each finished attempt is counted under exactly one outcome.
type Tally struct {
	Attempts                     int // the number of started attempts
	Quick, Slow, Failed          int
	ThrottledPuts, ThrottledGets int
}

// Result returns the result of the round, or Pending while the remaining attempts could still change the result. A throttling store is
// still working, so failing a round takes more throttled attempts than errors. A round passes if at most one attempt in 16 was not quick.
// It fails if half of the attempts failed, or if three quarters either failed or were throttled in the same direction (PUT or GET).
func (t Tally) Result() string {
	ended := t.Quick + t.Slow + t.Failed + t.ThrottledPuts + t.ThrottledGets
	refused := t.Failed + max(t.ThrottledPuts, t.ThrottledGets)
	switch {
	// Even a healthy store occasionally loses a request. The constant Attempts is 16, so a small round needs 15 quick attempts, and a large
	// round needs its only attempt to be quick.
	case t.Quick >= t.Attempts-t.Attempts/Attempts:
		return Passed
	case 2*t.Failed >= t.Attempts, 4*refused >= 3*t.Attempts:
		return Failed
	case ended < t.Attempts:
		return Pending
	}
	return Impaired
}

// Evidence holds one process's measurements of the path to the object store.
type Evidence struct {
	// Rounds are the probe rounds of the last Window, newest first.
	Rounds []Round
	// Stuck is how long the process's real transfers of records have not completed intact.
	Stuck time.Duration
}

// concluded returns the finished rounds of one size, newest first. An impaired round directly after a failed round is omitted: the
// improvement may be chance, and must not end a streak of failures.
func (e Evidence) concluded(large bool) (rounds []Round) {
	all := slices.DeleteFunc(slices.Clone(e.Rounds), func(r Round) bool { return r.Large != large || r.Result == Pending })
	for i, r := range all {
		followsFailure := i+1 < len(all) && all[i+1].Result == Failed
		if r.Result != Impaired || !followsFailure {
			rounds = append(rounds, r)
		}
	}
	return rounds
}

// streak returns the current streak of rounds of one size with the given result, newest first.
func (e Evidence) streak(large bool, result string) []Round {
	rounds := e.concluded(large)
	if end := slices.IndexFunc(rounds, func(r Round) bool { return r.Result != result }); end >= 0 {
		return rounds[:end]
	}
	return rounds
}

// endsWith reports whether the newest finished round of one size has the given result.
func (e Evidence) endsWith(large bool, result string) bool { return len(e.streak(large, result)) > 0 }

// The sizes of rounds.
const (
	small = false
	large = true
)

// IsStuck reports whether real transfers have been stuck long enough to warrant a large round.
func (e Evidence) IsStuck() bool { return e.Stuck >= Limit }

// DoubtsSmall reports whether the newest finished small round has failed, or a newer small round has been pending for Quick or longer. The
// pending round is ignored if the finished round was impaired, because rounds are always late on a store known to be slow.
func (e Evidence) DoubtsSmall() bool {
	concluded := e.concluded(small)
	if len(concluded) > 0 && concluded[0].Result != Passed {
		return concluded[0].Result == Failed
	}
	return slices.ContainsFunc(e.Rounds, func(r Round) bool {
		isNewer := len(concluded) == 0 || r.AgeMs < concluded[0].AgeMs
		return isNewer && !r.Large && r.Result == Pending && r.age() >= Quick
	})
}

// Doubts reports whether the process may be about to fail: the newest small round has failed or is overdue, or real transfers are stuck.
func (e Evidence) Doubts() bool { return e.DoubtsSmall() || e.IsStuck() }

// FailsSmall reports whether at least the newest RoundsNeeded small rounds have failed, and the streak began at least SickAfter ago.
func (e Evidence) FailsSmall() bool {
	failed := e.streak(small, Failed)
	return len(failed) >= RoundsNeeded && failed[len(failed)-1].age() >= SickAfter
}

// FailsLarge reports whether real transfers are stuck, and the newest large round has confirmed the problem by failing.
func (e Evidence) FailsLarge() bool { return e.IsStuck() && e.endsWith(large, Failed) }

// Fails reports whether the process cannot use the object store. The same may be true of all processes.
func (e Evidence) Fails() bool { return e.FailsSmall() || e.FailsLarge() }

// HasRecovered reports whether a process that left service now passes small rounds. With needsLarge, the newest large round must also not
// have failed. needsLarge is for a process that left because only large rounds failed, since small rounds do not show that fault.
func (e Evidence) HasRecovered(needsLarge bool) bool {
	if needsLarge && e.endsWith(large, Failed) {
		return false
	}
	return e.endsWith(small, Passed) && !e.DoubtsSmall()
}

// passes reports whether the given number of newest rounds of one size have all passed, and all began within the given period.
func (e Evidence) passes(large bool, rounds int, within time.Duration) bool {
	passed := e.streak(large, Passed)
	return len(passed) >= rounds && passed[rounds-1].age() <= within
}

// PassesSmall reports whether the small rounds qualify the process as a witness: RoundsNeeded consecutive small rounds have passed within
// the period. The result is false for a process that is in doubt now (Doubts), or has failed a small round within MinProbation. The reason
// is that some process is the first to notice the end of an outage of all processes. If that process counted as a witness, the others would
// leave service just as the store recovers.
func (e Evidence) PassesSmall(within time.Duration) bool {
	isRecentFailure := func(r Round) bool { return !r.Large && r.Result == Failed && r.age() < MinProbation }
	return e.passes(small, RoundsNeeded, within) && !slices.ContainsFunc(e.Rounds, isRecentFailure) && !e.Doubts()
}

// PassesLarge reports whether the given number of newest large rounds have all passed, and all began within the given period.
func (e Evidence) PassesLarge(rounds int, within time.Duration) bool {
	return e.passes(large, rounds, within)
}

// isWitnessFor reports whether e passed both small and large rounds while the unhealthy process was failing. A large round is required
// even if the unhealthy process fails small rounds: on a shared slow link, an idle process passes the small rounds that a busy process
// fails. If the unhealthy process fails only large rounds, e must have passed RoundsNeeded large rounds.
func (e Evidence) isWitnessFor(unhealthy Evidence) bool {
	if unhealthy.FailsSmall() {
		failed := unhealthy.streak(small, Failed)
		since := failed[len(failed)-1].age()
		return e.PassesSmall(since) && e.PassesLarge(1, since)
	}
	return unhealthy.FailsLarge() && e.PassesSmall(unhealthy.Stuck) && e.PassesLarge(RoundsNeeded, unhealthy.Stuck)
}

// passedLargeBefore reports whether e passed a large round that began while the unhealthy process was stuck, and before the unhealthy
// process's latest failed large round began. That order shows that the object store was already working for e when the unhealthy process
// failed, so the failure is not part of an outage of all processes.
func (e Evidence) passedLargeBefore(unhealthy Evidence) bool {
	failed := unhealthy.streak(large, Failed)
	isBetween := func(r Round) bool { return r.age() <= unhealthy.Stuck && r.age() >= failed[0].age() }
	return len(failed) > 0 && slices.ContainsFunc(e.streak(large, Passed), isBetween)
}

// Later returns a copy of the evidence in which every round is older by the given duration. A report holds the rounds' ages at the time of
// the report, so the leader adds the time that has passed since.
func (e Evidence) Later(by time.Duration) Evidence {
	e.Rounds = slices.Clone(e.Rounds)
	for i := range e.Rounds {
		e.Rounds[i].AgeMs += by.Milliseconds()
	}
	return e
}
