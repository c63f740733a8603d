package scrub

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/worker"
)

const (
	// maxPause bounds the time between two cycles, so that an idle scrub does not look stalled.
	maxPause = 5 * time.Minute
	// minLag is the smallest lag at which the scrub counts as behind, and is longer than a failover.
	minLag        = 10 * time.Minute
	shownFindings = 3
)

// Scrubber reads every data object and table file once per period, one at a time. Any object that fails verification is passed to a
// Repairer.
type Scrubber struct {
	schedule
	repairer *Repairer
	period   time.Duration
	worker   *worker.Worker

	// Only cycles use these fields, and cycles never overlap.
	progress *progress // nil until the checkpoint is loaded
	slot     *slot     // nil until the current slot is listed

	published        atomic.Pointer[progress]
	problem          atomic.Pointer[string]
	objects, scanned prometheus.Counter
}

// NewScrubber returns a scrubber that does nothing until Run or RunOnce is called.
func NewScrubber(repairer *Repairer, period time.Duration) *Scrubber {
	m := worker.Metrics{Prefix: "scrubber", Registerer: repairer.Deps.Registerer}
	s := &Scrubber{
		schedule: scheduleOf(period), repairer: repairer, period: period, worker: worker.New("scrubber", m, repairer.Deps),
		objects: m.Counter("read_objects_total", "Objects and table files that the scrub has read."),
		scanned: m.Counter("read_bytes_total", "Bytes that the scrub has read."),
	}
	m.GaugeFunc("lag_periods", "On the leader: how far the scrub is behind schedule, as a fraction of its period.",
		func() float64 { return float64(s.Status().LagMs) / float64(period.Milliseconds()) })
	return s
}

// Run scrubs until ctx ends.
func (s *Scrubber) Run(ctx context.Context) {
	// Each step lists a slot or reads one object, and returns the pause before the next step.
	s.worker.Repeat(ctx, func() (wait time.Duration, _ error) {
		err := s.worker.Once(ctx, func(ctx context.Context) (err error) {
			wait, err = s.step(ctx)
			s.publish(err)
			return err
		})
		return wait, err
	})
	s.progress = nil // another leader will change the checkpoint
	s.published.Store(nil)
}

// RunOnce immediately examines the objects on the repairer's list again, for example after a manual repair. RunOnce does not scrub any
// other object.
func (s *Scrubber) RunOnce(ctx context.Context) (api.ScrubStatus, error) {
	_, err := s.repairer.RunOnce(ctx)
	return s.Status(), err
}

// resume continues from the stored progress, and adjusts the time at which the next slot is due. A time too far in the future, as after
// a change of the period, is reset to now. The backlog is limited to one period, because one full pass makes up for any pause.
func (s *Scrubber) resume(stored progress, now time.Time) {
	switch {
	case stored.DueAt.IsZero(), stored.DueAt.After(now.Add(s.slotLength)):
		stored.DueAt = now
	case stored.DueAt.Before(now.Add(-s.period)):
		stored.DueAt = now.Add(-s.period)
	}
	s.progress = &stored
	s.slot = nil
}

// step lists the objects of the current slot, or reads the slot's next object, or ends the slot. The result is the time until the next
// step, which spreads the reads over the slot.
func (s *Scrubber) step(ctx context.Context) (wait time.Duration, err error) {
	if err := s.repairer.load(ctx); err != nil {
		return 0, err
	}
	now := s.worker.Clock.Now()
	if s.progress == nil {
		s.resume(s.repairer.list.snapshot().progress, now)
	}
	switch {
	case now.Before(s.progress.DueAt):
		return min(s.progress.DueAt.Sub(now), maxPause), nil
	case s.slot == nil:
		s.slot, err = s.repairer.listSlot(ctx, s.schedule, s.progress.Slot, s.progress.After)
		return 0, err
	case len(s.slot.needs) == 0:
		s.endSlot(now)
		return 0, nil
	}
	next := s.slot.needs[0]
	if err := s.examine(ctx, next); err != nil {
		return 0, err
	}
	s.slot.needs = s.slot.needs[1:]
	s.progress.After = next.Key
	return s.timeFor(next, s.slot) - s.worker.Clock.Since(now), nil
}

// endSlot advances the progress to the next slot. After the last slot, endSlot records when the pass over all objects ended.
func (s *Scrubber) endSlot(now time.Time) {
	p := s.progress
	p.Slot++
	// Count from the previous due time instead of from now, so that a scrub that is behind catches up.
	p.DueAt = p.DueAt.Add(s.slotLength)
	p.After = ""
	s.slot = nil
	if p.Slot%s.slots == 0 {
		p.RoundEndedAt = now
	}
}

// examine verifies an object, and passes the object to the repairer if verification fails. Objects on the repairer's list are skipped,
// because the repairer reviews them anyway.
func (s *Scrubber) examine(ctx context.Context, n walk.Need) error {
	if _, isListed := s.repairer.list.find(n.Key); isListed {
		return nil
	}
	if s.repairer.Place.IsIntactInOneDownload(ctx, s.repairer.Tables, n) {
		s.scanned.Add(float64(n.Size))
	} else if err := s.repairer.examineForScrub(ctx, n); err != nil {
		return err
	}
	s.objects.Inc()
	return nil
}

// publish makes the progress and the error of the last step visible to Status, and copies the progress into the checkpoint.
func (s *Scrubber) publish(err error) {
	var problem string
	if err != nil {
		problem = err.Error()
	}
	s.problem.Store(&problem)
	switch {
	case s.progress != nil:
		s.repairer.list.setProgress(*s.progress)
		s.published.Store(new(*s.progress))
	case s.published.Load() == nil: // so that the lag grows while the checkpoint cannot be read
		s.published.Store(&progress{DueAt: s.worker.Clock.Now()})
	}
}

// Status returns the scrub's lag and findings. Only the period is set while the scrubber is not running. Status is safe for concurrent
// use.
func (s *Scrubber) Status() api.ScrubStatus {
	status := api.ScrubStatus{PeriodMs: s.period.Milliseconds()}
	p := s.published.Load()
	if p == nil {
		return status
	}
	// The scrub lags once the current slot should have ended.
	lag := max(s.worker.Clock.Since(p.DueAt)-s.slotLength, 0)
	status.LagMs = lag.Milliseconds()
	status.IsBehind = lag > max(s.period/4, minLag)
	status.Problem = *s.problem.Load()
	if !p.RoundEndedAt.IsZero() {
		status.RoundEndedAt = p.RoundEndedAt.UnixMilli()
	}
	objects := s.repairer.Status()
	status.Damaged = int64(len(objects.Lost))
	status.HasMore = objects.HasMore
	status.First = objects.Lost[:min(len(objects.Lost), shownFindings)]
	return status
}
