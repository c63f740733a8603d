package mirror

import (
	"context"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/archive/internal/layout"
)

const (
	// sweepsPerWindow is the number of sweeps per window, so garbage stays up to a quarter of a window longer than necessary.
	sweepsPerWindow = 4
	// sweepRetry is the maximum pause after a failed sweep.
	sweepRetry = 30 * time.Minute
)

// sweeps schedules the sweeps. Sweeps run one at a time and in the background, because a sweep replays a whole window.
type sweeps struct {
	dueAt    time.Time // when the next sweep is due; zero before the first sweep
	isDueNow bool      // overrides dueAt, so that the next sweep starts as soon as possible
	end      context.CancelFunc
	done     chan error // nil unless a sweep was started and its result has not been collected
}

// sweepIfDue collects the result of a finished sweep, and starts the next sweep when due. before is the start of the window to keep.
func (m *mirror) sweepIfDue(ctx context.Context, before time.Time) {
	s := &m.sweeps
	if len(s.done) > 0 {
		err := s.wait()
		m.metrics.sweepFails.Store(err != nil)
		if err != nil {
			s.dueAt = time.Now().Add(min(m.Window/sweepsPerWindow, sweepRetry))
			s.isDueNow = false
			m.metrics.failures.Add(1)
			m.Logger.Warn("the sweep of the copy has failed", "error", err)
		}
		if layout.IsLost(err) { // force a new base, which makes the end of a corrupt archive restorable again
			m.baseIndex = 0
		}
	}
	isDue := s.isDueNow || !time.Now().Before(s.dueAt)
	if s.done != nil || !isDue {
		return
	}
	s.dueAt = time.Now().Add(m.Window / sweepsPerWindow)
	s.isDueNow = false
	done := make(chan error, 1)
	s.done = done
	ctx, s.end = context.WithCancel(ctx)
	// The sweep runs concurrently with the mirror's steps, and so needs a separate cache of mirrored claims.
	apart := &sweeper{m.sides}
	apart.mirrored = map[layout.Owner]bool{}
	go func() { done <- apart.sweep(ctx, before) }()
}

// wait waits for the current sweep, if any, and returns the sweep's error.
func (s *sweeps) wait() error {
	if s.done == nil {
		return nil
	}
	err := <-s.done
	s.end()
	s.done = nil
	if err != nil {
		return fmt.Errorf("sweep the copy: %w", err)
	}
	return nil
}

// cancel stops the current sweep, if any, and makes the next sweep due immediately.
func (s *sweeps) cancel() {
	if s.done != nil {
		s.end()
		_ = s.wait() // the next sweep repeats the work
		s.isDueNow = true
	}
}
