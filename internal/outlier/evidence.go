// Package outlier decides whether a broker's work should move to others. It has no clock and does no I/O: see DESIGN.md.
package outlier

import (
	"slices"
	"time"
)

// The results of a round.
const (
	Pending = "pending"
	Passed  = "passed"
	// Impaired is too good for a reason to leave, and too bad for a reason to take over.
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
	// RoundsNeeded in a row, on both sides, make a wrong verdict under a shared random fault too rare to matter.
	RoundsNeeded = 3
)

// Tally counts the attempts of a round that have ended, each of them once.
type Tally struct {
	Attempts                     int // that have begun
	Quick, Slow, Failed          int
	ThrottledPuts, ThrottledGets int
}

// Result is known as soon as the remaining attempts cannot change it. A store that throttles is working, so more attempts must meet
// that than an error.
func (t Tally) Result() string {
	ended := t.Quick + t.Slow + t.Failed + t.ThrottledPuts + t.ThrottledGets
	refused := t.Failed + max(t.ThrottledPuts, t.ThrottledGets)
	switch {
	case t.Quick >= t.Attempts-t.Attempts/Attempts: // a healthy store loses a request now and then
		return Passed
	case 2*t.Failed >= t.Attempts, 4*refused >= 3*t.Attempts:
		return Failed
	case ended < t.Attempts:
		return Pending
	}
	return Impaired
}

// Evidence is what one process has measured of its path to the object store.
type Evidence struct {
	// Rounds are those of the last Window, the newest first.
	Rounds []Round
	// Stuck is for how long its real transfers of records have not got through intact.
	Stuck time.Duration
}

// concluded returns the rounds of one size that have a result. One impaired round does not end a run of failures: it may be luck.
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

// run returns the newest rounds of one size, as far back as all have that result.
func (e Evidence) run(large bool, result string) []Round {
	rounds := e.concluded(large)
	if end := slices.IndexFunc(rounds, func(r Round) bool { return r.Result != result }); end >= 0 {
		return rounds[:end]
	}
	return rounds
}

// endsWith reports whether the newest round of one size that has a result has this one.
func (e Evidence) endsWith(large bool, result string) bool { return len(e.run(large, result)) > 0 }

// The sizes of rounds.
const (
	small = false
	large = true
)

// IsStuck reports whether real transfers have been stuck for so long that the large probe should explain it.
func (e Evidence) IsStuck() bool { return e.Stuck >= Limit }

// DoubtsSmall reports whether the newest small round has failed or is overdue. Rounds on a store that is known to be slow are always late.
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

// Doubts reports whether the process may be about to fail.
func (e Evidence) Doubts() bool { return e.DoubtsSmall() || e.IsStuck() }

// FailsSmall reports whether the small rounds have been failing for SickAfter.
func (e Evidence) FailsSmall() bool {
	failed := e.run(small, Failed)
	return len(failed) >= RoundsNeeded && failed[len(failed)-1].age() >= SickAfter
}

// FailsLarge reports whether the large probe has confirmed what the real transfers show.
func (e Evidence) FailsLarge() bool { return e.IsStuck() && e.endsWith(large, Failed) }

// Fails reports whether the process cannot use the object store. That may be so for all of them.
func (e Evidence) Fails() bool { return e.FailsSmall() || e.FailsLarge() }

// HasRecovered reports whether a process now passes the small rounds, and with needsLarge does not fail the large ones.
func (e Evidence) HasRecovered(needsLarge bool) bool {
	if needsLarge && e.endsWith(large, Failed) {
		return false
	}
	return e.endsWith(small, Passed) && !e.DoubtsSmall()
}

// passes reports whether the newest rounds of one size have passed, and began within the period.
func (e Evidence) passes(large bool, rounds int, within time.Duration) bool {
	passed := e.run(large, Passed)
	return len(passed) >= rounds && passed[rounds-1].age() <= within
}

// PassesSmall reports whether enough small rounds have passed in a row within the period. A process that has just failed does not
// count: when an outage of all ends, one is the first to notice, and the others would leave just as the store returns.
func (e Evidence) PassesSmall(within time.Duration) bool {
	isRecentFailure := func(r Round) bool { return !r.Large && r.Result == Failed && r.age() < MinProbation }
	return e.passes(small, RoundsNeeded, within) && !slices.ContainsFunc(e.Rounds, isRecentFailure) && !e.Doubts()
}

// PassesLarge reports whether the newest large rounds have passed, and began within the period.
func (e Evidence) PassesLarge(rounds int, within time.Duration) bool {
	return e.passes(large, rounds, within)
}

// isSparedBy reports whether e has passed both sizes while sick was failing. Even for a failure of small rounds it must have passed a
// large one, because on a narrow link that all share an idle process passes the small rounds that a busy one fails.
func (e Evidence) isSparedBy(sick Evidence) bool {
	if sick.FailsSmall() {
		failed := sick.run(small, Failed)
		since := failed[len(failed)-1].age()
		return e.PassesSmall(since) && e.PassesLarge(1, since)
	}
	return sick.FailsLarge() && e.PassesSmall(sick.Stuck) && e.PassesLarge(RoundsNeeded, sick.Stuck)
}

// passedLargeBefore reports whether e passed a large round while sick was stuck, and before sick's latest failure of one began.
func (e Evidence) passedLargeBefore(sick Evidence) bool {
	failed := sick.run(large, Failed)
	isBetween := func(r Round) bool { return r.age() <= sick.Stuck && r.age() >= failed[0].age() }
	return len(failed) > 0 && slices.ContainsFunc(e.run(large, Passed), isBetween)
}

// Later returns the evidence as it is after some time has passed.
func (e Evidence) Later(by time.Duration) Evidence {
	e.Rounds = slices.Clone(e.Rounds)
	for i := range e.Rounds {
		e.Rounds[i].AgeMs += by.Milliseconds()
	}
	return e
}
