package outlier

import "time"

// MaxPause is the guaranteed limit on how long an unhealthy broker's clients are interrupted. Clients need up to 6 s of that time to
// move to another broker.
const MaxPause = 20 * time.Second

// All other durations are derived from MaxPause. DESIGN.md shows how they add up.
const (
	// RoundEvery is the time between two rounds of the probe while a verdict is pending.
	RoundEvery = MaxPause / 20
	// Quick is the time within which a probe request must finish to pass. Quick is ten times the latency of a healthy store.
	Quick = MaxPause / 10
	// Limit is the timeout of a probe request. Limit is twice Quick, so that on a uniformly slow store one process cannot pass while
	// another fails.
	Limit = 2 * Quick
	// SickAfter is how long small rounds must fail before a process counts as unhealthy. The period is longer than an election, or the
	// replacement of an unresponsive connection.
	SickAfter = MaxPause / 4
	// LeaveWithin limits how long a broker may stay in service for running jobs, measured from when the broker became a suspect.
	LeaveWithin = MaxPause / 2
	// MinProbation is how long a process must be healthy before taking work again.
	MinProbation = MaxPause / 2
	// Window is how long a round counts as evidence.
	Window = MaxPause

	// The probation doubles, up to maxProbation, for a broker that leaves again within relapseWithin.
	relapseWithin = MaxPause * 3 / 2
	maxProbation  = 15 * MaxPause
)
