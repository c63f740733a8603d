package write

import (
	"cmp"
	"time"
)

// demand measures how much of the cluster's inline budget this broker requests in its heartbeats. Writer.mu guards the fields.
type demand struct {
	perSecond int64     // as last reported
	reported  time.Time // time of the last report
	bytes     int64     // spent since the last report
	exhausted bool      // a sender was throttled since the last report
	lastSpent time.Time // when the budget was last used

	started chan struct{} // signaled when perSecond stops being 0
}

// demandTTL is how long a demand is reported after the budget was last used. The value exceeds the window of the rates in HeldBack, because
// a leader of release 0.8.0 subtracts the rates of a heartbeat without a demand from the budget of the other brokers.
const demandTTL = (rateSeconds + 1) * time.Second

func (d *demand) add(bytes int, exhausted bool, now time.Time) {
	d.bytes += int64(bytes)
	d.exhausted = d.exhausted || exhausted
	d.lastSpent = now
}

// announceDemand makes a broker that has not used its budget recently request a share of the cluster's budget immediately, instead of in
// its next regular heartbeat to the leader. The demand is the bytes per second that the broker requests. Until the response arrives, the
// broker uses its configured budget.
func (w *Writer) announceDemand() {
	if d := &w.budget.demand; d.perSecond == 0 {
		// The signal on started triggers a heartbeat, which reports the demand. Any nonzero perSecond prevents a second signal, and Demand
		// measures the real value.
		d.perSecond = 1
		select {
		case d.started <- struct{}{}:
		default:
		}
	}
}

// Demanding returns a channel that is signaled when Demand stops being 0.
func (w *Writer) Demanding() <-chan struct{} { return w.budget.demand.started }

// Demand returns the bytes per second that held-back producers want, measured since the last call. The result is 0 while no producer is
// held back.
func (w *Writer) Demand() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	d := &w.budget.demand
	// Measure over at least burst, so that two calls in quick succession do not inflate the rate.
	wanted := int64(float64(d.bytes) / max(now.Sub(d.reported), burst).Seconds())
	// Throttled producers cannot show how much they want, so request twice the current share.
	if d.exhausted {
		wanted = 2 * w.budget.perSecond
	}
	d.reported = now
	d.bytes = 0
	d.exhausted = false
	if now.Sub(d.lastSpent) > demandTTL {
		d.perSecond = 0
		return 0
	}
	// The demand falls gradually. Otherwise, brokers whose producers pause in turn would each be granted the whole budget.
	d.perSecond = max(min(wanted, w.budget.configured), d.perSecond/2, 1)
	return d.perSecond
}

// SetShare limits the budget to this broker's share of the cluster's budget. 0 removes the limit.
func (w *Writer) SetShare(perSecond int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.budget.setRate(min(cmp.Or(max(perSecond, 0), w.budget.configured), w.budget.configured), time.Now())
	w.metrics.budget.Set(float64(w.budget.perSecond))
}
