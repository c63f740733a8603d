// Package survey ranks what a node's state holds: consumer groups by lag, topics by size, and what
// waits to be cleaned up by age.
//
// The state has no index for these, since every commit would pay for it. So a [Surveyor] walks the
// state in short read transactions, only while somebody asks, and answers from its last walk. A
// [Survey] is therefore no snapshot: its rows are of slightly different moments. It takes memory
// for each topic and group, none for partitions.
//
// [Surveyor.Run] also walks the state twice a minute, for the charts of the web UI.
package survey

import (
	"sync"
	"time"

	"github.com/jonboulle/clockwork"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// MaxRows bounds a list of an answer, and the rows that one transaction walks over.
	MaxRows = 1000
	// patience is how long a caller waits for a walk that it started: enough for a small state.
	patience = 30 * time.Millisecond
	// After a walk the surveyor rests for restFactor times as long, and leastRest at least.
	restFactor = 19
	leastRest  = 900 * time.Millisecond
	// forgetAfter is how long a survey is kept that nobody asks for.
	forgetAfter = 2 * time.Minute
)

// errUnwanted ends a walk whose result nobody waits for any more.
var errUnwanted = ops.Errorf(ops.NotCaughtUp, "the overview scan was canceled because no request was waiting for it; try again")

// Surveyor surveys one state. It may be used from any goroutine. It needs no closing: a walk ends
// with the first read that fails.
type Surveyor struct {
	read  ops.Reader
	clock clockwork.Clock

	gaps     gaps
	history  history
	scraping sync.Mutex

	mu       sync.Mutex
	schedule Schedule
	sources  Sources
	last     *Survey
	err      error // of the last walk
	walking  bool
	rested   time.Time // when the next walk may begin
	asked    time.Time
	idle     clockwork.Timer
}

// New surveys the state that read shows.
func New(read ops.Reader) *Surveyor {
	return &Surveyor{read: read, clock: clockwork.NewRealClock(), last: noSurvey()}
}

// SetSchedule counts from the next walk on.
func (s *Surveyor) SetSchedule(schedule Schedule) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.schedule = schedule
}

// Latest is the last survey, an empty one before the first. It starts the next if that is due. The
// error is that of the last walk.
func (s *Surveyor) Latest() (*Survey, error) { return s.latest(patience) }

// scraped is Latest for collectors. Those of one scrape run concurrently, and all wait for the walk that the first starts.
func (s *Surveyor) scraped() (*Survey, error) {
	s.scraping.Lock()
	defer s.scraping.Unlock()
	return s.latest(scrapePatience)
}

func (s *Surveyor) latest(wait time.Duration) (*Survey, error) {
	if done := s.start(); done != nil {
		select {
		case <-done:
		case <-s.clock.After(wait):
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last, s.err
}

// start returns nil unless it has started a walk.
func (s *Surveyor) start() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked = s.clock.Now()
	if s.idle != nil {
		s.idle.Stop()
	}
	s.idle = s.clock.AfterFunc(forgetAfter, s.forget)
	if s.walking || s.asked.Before(s.rested) {
		return nil
	}
	s.walking = true
	s.err = nil
	done := make(chan struct{})
	go s.run(&walk{read: s.readIfWanted, clock: s.clock, schedule: s.schedule, lags: s.Lags, rows: MaxRows, before: s.last}, done)
	return done
}

func (s *Surveyor) run(w *walk, done chan<- struct{}) {
	defer close(done)
	began := s.clock.Now()
	err := w.run()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rested = s.clock.Now().Add(leastRest)
	s.err = err
	s.walking = false
	if err == nil {
		s.rested = s.clock.Now().Add(max(leastRest, restFactor*s.clock.Since(began)))
		s.last = w.found
	}
}

func (s *Surveyor) readIfWanted(fn func(*store.ReadTx) error) error {
	s.mu.Lock()
	wanted := s.clock.Since(s.asked) < forgetAfter
	s.mu.Unlock()
	if !wanted {
		return errUnwanted
	}
	return s.read(fn)
}

func (s *Surveyor) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = noSurvey()
	s.err = nil
	s.rested = time.Time{}
}
