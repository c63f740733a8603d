package write

import (
	"cmp"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// demand is what a broker asks for of the cluster's budget. It needs the writer's mu.
type demand struct {
	perSecond int64     // as last reported
	reported  time.Time // when
	bytes     int64     // spent since
	exhausted bool      // a sender has had to wait since
	spent     time.Time // last

	began chan struct{}
}

// demandLasts outlasts the rates of HeldBack, which the leader takes for those of an earlier release if they come without a demand.
const demandLasts = (rateSeconds + 1) * time.Second

func (d *demand) add(bytes int, exhausted bool, now time.Time) {
	d.bytes, d.exhausted, d.spent = d.bytes+int64(bytes), d.exhausted || exhausted, now
}

// announceDemand has a broker that was idle ask for its share at once. Until the response it goes by its own budget.
func (w *Writer) announceDemand() {
	if d := &w.budget.demand; d.perSecond == 0 && w.inline.hasLevel(ops.InlineBudgetLevel) {
		d.perSecond = 1
		select {
		case d.began <- struct{}{}:
		default:
		}
	}
}

// Demanding receives when Demand is no longer 0.
func (w *Writer) Demanding() <-chan struct{} { return w.budget.demand.began }

// Demand returns the bytes a second that held-back producers want, judging by the time since the last call. It is 0 while
// there are none, and below the feature level at which every leader takes it.
func (w *Writer) Demand() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	now, d := time.Now(), &w.budget.demand
	wanted := int64(float64(d.bytes) / max(now.Sub(d.reported), burst).Seconds())
	if d.exhausted {
		wanted = 2 * w.budget.perSecond
	}
	d.reported, d.bytes, d.exhausted = now, 0, false
	if now.Sub(d.spent) > demandLasts || !w.inline.hasLevel(ops.InlineBudgetLevel) {
		d.perSecond = 0
		return 0
	}
	// It falls gradually, or brokers whose producers pause in turn would each be granted the whole budget.
	d.perSecond = max(min(wanted, w.budget.own), d.perSecond/2, 1)
	return d.perSecond
}

// SetShare bounds the budget by this broker's share of the cluster's; 0 lifts that bound.
func (w *Writer) SetShare(perSecond int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.budget.setRate(min(cmp.Or(max(perSecond, 0), w.budget.own), w.budget.own), time.Now())
	w.metrics.budget.Set(float64(w.budget.perSecond))
}
