package outlier

import "time"

// MaxPause is the promised bound on the pause of a sick broker's clients. They need up to 6 s of it to move.
const MaxPause = 20 * time.Second

// All durations of the model follow from MaxPause. DESIGN.md shows how they add up.
const (
	// RoundEvery is the time between two rounds of the probe while a verdict is pending.
	RoundEvery = MaxPause / 20
	// Quick is ten times what a healthy store needs for a request.
	Quick = MaxPause / 10
	// Limit is the time after which a request of the probe has failed. It is twice Quick, so two processes on one slow store
	// cannot lie on opposite sides of both.
	Limit = 2 * Quick
	// SickAfter is longer than an election, or the replacement of a silent connection.
	SickAfter = MaxPause / 4
	// LeaveWithin bounds, from the first doubt, how long a broker may put off its departure for running jobs.
	LeaveWithin = MaxPause / 2
	// MinProbation is how long a process must be well before it takes work again.
	MinProbation = MaxPause / 2
	// Window is how long a round counts as evidence.
	Window = MaxPause

	// The probation doubles, up to maxProbation, for a broker that leaves again within relapseWithin.
	relapseWithin = MaxPause * 3 / 2
	maxProbation  = 15 * MaxPause
)
