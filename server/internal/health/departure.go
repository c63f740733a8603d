package health

import "time"

// A broker that withdraws loses the locks of its share groups, so it first lets their running jobs end. Its producers and
// consumers wait meanwhile, and need up to 6 s to move afterwards. These bounds keep their whole pause below 20 s.
const (
	maxJobWait = 5 * time.Second
	// withdrawWithin counts from the first symptom, because some faults take long to diagnose.
	withdrawWithin = 10 * time.Second
)

// departure is the time between the decision to leave service and the withdrawal.
type departure struct {
	firstSymptom time.Time // zero while there is none
	deadline     time.Time // zero unless the broker waits for jobs
}

func (d *departure) noteSymptoms(present bool) {
	switch {
	case !present:
		d.firstSymptom = time.Time{}
	case d.firstSymptom.IsZero():
		d.firstSymptom = time.Now()
	}
}

// prepare begins or continues the wait, and reports whether it is over.
func (d *departure) prepare(broker Broker) bool {
	if d.deadline.IsZero() {
		wait := min(maxJobWait, withdrawWithin-time.Since(d.firstSymptom))
		d.deadline = time.Now().Add(max(wait, 0))
	}
	return broker.PrepareWithdraw() || d.isOverdue()
}

func (d *departure) isOverdue() bool { return !d.deadline.IsZero() && !time.Now().Before(d.deadline) }

// finish is for a broker that has withdrawn. Its share groups stay paused until it rejoins.
func (d *departure) finish() { d.deadline = time.Time{} }

// cancel lets a broker that stays give out records again. broker may be nil.
func (d *departure) cancel(broker Broker) {
	if !d.deadline.IsZero() && broker != nil {
		broker.Rejoin()
	}
	d.deadline = time.Time{}
}
