package worker

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/jonboulle/clockwork"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// Deps holds the dependencies of a worker. The zero value is valid.
type Deps struct {
	// Clock is used to read the time and to sleep. If it is nil, the real clock is used.
	Clock clockwork.Clock
	// KnowsAge reports whether the clock can be trusted for an age of span: whether something that appears to be that old
	// really is. If it is nil, the clock is always trusted. Workers that run on a node should be given the node's check.
	KnowsAge func(span time.Duration) bool
	// Random returns a number in [0, 1), and must be safe for concurrent use. If it is nil, math/rand is used.
	Random func() float64
	// Logger receives a line for each change of the worker's state, and for each cycle that did some work. If it is nil,
	// nothing is logged.
	Logger *slog.Logger
	// Registerer receives the metrics, and may be nil. A worker registers its metrics when it is created, so create it once,
	// and run it each time its node becomes the leader.
	Registerer prometheus.Registerer
}

// Worker runs the cycles of one background task. It is safe for concurrent use. Its exported fields are those of Deps, with
// defaults filled in.
type Worker struct {
	Clock    clockwork.Clock
	KnowsAge func(span time.Duration) bool
	Random   func() float64
	Logger   *slog.Logger
	metrics  *cycleMetrics
	// cycleToken holds a token while no cycle is in progress. It acts as a mutex whose wait a context can cancel.
	cycleToken chan struct{}
}

// New returns a worker whose log lines carry name, and whose cycle metrics use the prefix of m.
func New(name string, m Metrics, d Deps) *Worker {
	if d.Clock == nil {
		d.Clock = clockwork.NewRealClock()
	}
	if d.KnowsAge == nil {
		d.KnowsAge = func(time.Duration) bool { return true }
	}
	if d.Random == nil {
		d.Random = rand.Float64
	}
	if d.Logger == nil {
		d.Logger = slog.New(slog.DiscardHandler)
	}
	w := &Worker{
		Clock:      d.Clock,
		KnowsAge:   d.KnowsAge,
		Random:     d.Random,
		Logger:     d.Logger.With("worker", name),
		metrics:    newCycleMetrics(m),
		cycleToken: make(chan struct{}, 1),
	}
	w.cycleToken <- struct{}{}
	return w
}

// Once waits for any cycle in progress, runs one cycle, updates the metrics, and returns the cycle's error. A cycle that was
// canceled, or that found the control plane unavailable, is not counted as failed.
func (w *Worker) Once(ctx context.Context, cycle func(context.Context) error) error {
	select {
	case <-w.cycleToken:
		defer func() { w.cycleToken <- struct{}{} }()
	case <-ctx.Done():
		return ctx.Err()
	}
	began := w.Clock.Now()
	w.metrics.cycles.Inc()
	err := cycle(ctx)
	switch {
	case err == nil:
		w.metrics.duration.Observe(w.Clock.Since(began).Seconds())
		w.metrics.lastSuccess.Set(float64(w.Clock.Now().UnixMilli()) / 1000)
	case ctx.Err() != nil:
	case Unavailable(err):
		w.metrics.unavailable.Inc()
	default:
		w.metrics.errors.Inc()
	}
	return err
}

// Unavailable reports whether err means that the control plane cannot respond at the moment, rather than that the request
// was wrong.
func Unavailable(err error) bool {
	return ops.HasCode(err, ops.NoLeader, ops.ShuttingDown, ops.OutcomeUnknown, ops.NotCaughtUp, ops.Overloaded)
}

// Repeat calls step immediately, and then repeatedly until ctx ends. step should run one cycle with Once, and return the
// time to wait before the next. After an error, Repeat uses exponential backoff instead. The backoff grows to a minute, but not
// beyond the time that step returned with the error, unless that is 0. It may always grow to five seconds.
func (w *Worker) Repeat(ctx context.Context, step func() (time.Duration, error)) {
	defer w.metrics.backoff.Set(0)
	var streak failureStreak
	for ctx.Err() == nil {
		wait, err := step()
		if ctx.Err() != nil {
			return
		}
		_ = sleep.By(ctx, w.Clock, w.nextWait(&streak, wait, err))
	}
}

// failureStreak describes the consecutive failures since the last successful cycle.
type failureStreak struct {
	failures    int
	unavailable bool // the last failure was an unavailable control plane
}

// nextWait records a cycle's outcome in streak, and returns the time until the next cycle: wait after a success, and a
// jittered backoff after a failure. It logs when the failures begin, change their kind, or end. Repeated failures are logged
// only at debug level.
func (w *Worker) nextWait(streak *failureStreak, wait time.Duration, err error) time.Duration {
	if err == nil {
		if streak.failures > 0 {
			w.Logger.Info("worker recovered", "failures", streak.failures)
		}
		*streak = failureStreak{}
		w.metrics.backoff.Set(0)
		return wait
	}
	unavailable := Unavailable(err)
	switch {
	case streak.failures > 0 && unavailable == streak.unavailable:
		w.Logger.Debug("worker is still failing", "failures", streak.failures, "error", err)
	case unavailable:
		w.Logger.Info("the control plane is unavailable", "error", err)
	default:
		w.Logger.Warn("worker failed; retrying", "error", err)
	}
	ceiling := cycleBackoff.Ceiling(streak.failures)
	if wait > 0 { // otherwise a worker with a short interval would miss many cycles after the failure has ended
		ceiling = min(ceiling, max(wait, minBackoffLimit))
	}
	wait = backoff.JitterBy(ceiling, w.Random())
	*streak = failureStreak{streak.failures + 1, unavailable}
	w.metrics.backoff.Set(wait.Seconds())
	return wait
}

var cycleBackoff = backoff.Policy{First: 100 * time.Millisecond, Max: time.Minute}

// minBackoffLimit keeps a worker with a very short interval from retrying at that rate.
const minBackoffLimit = 5 * time.Second
