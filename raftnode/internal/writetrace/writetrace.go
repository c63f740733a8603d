// Package writetrace records when log entries were stored and applied, so that the warning about a slow write can say
// where its time went.
package writetrace

import (
	"sync"
	"time"
)

// Trace holds those times for the latest entries of one node. Its zero value is ready, and safe for concurrent use.
type Trace struct {
	mu             sync.Mutex
	stored, passed steps
}

// steps are the latest moments at which entries were taken together, in a ring.
type steps struct {
	all  [traceLength]step
	next int
}

// step is a moment of all entries up to last that had none before.
type step struct {
	last         uint64
	began, ended time.Time
}

// traceLength outlasts what comes while a write waits, but for the busiest node: there a slow write is one among many.
const traceLength = 1024

func (s *steps) add(moment step) {
	s.all[s.next] = moment
	s.next = (s.next + 1) % traceLength
}

// of is the step that an entry was in, the zero one where that is forgotten.
func (s *steps) of(index uint64) (found step) {
	for _, moment := range s.all {
		if moment.last >= index && (found.last == 0 || moment.last < found.last) {
			found = moment
		}
	}
	if found == s.all[s.next] { // the oldest: what came before it is forgotten, and may be meant
		return step{}
	}
	return found
}

// Stored notes that entries are in this node's log.
func (t *Trace) Stored(last uint64, began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stored.add(step{last, began, time.Now()})
}

// Applied notes that a majority has entries, which are applied.
func (t *Trace) Applied(last uint64, began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.passed.add(step{last, began, time.Now()})
}

// Breakdown returns how long an entry that was begun then waited for its turn, for this node's disk, for a majority, and for
// the state. ok is false where that is forgotten.
func (t *Trace) Breakdown(index uint64, began time.Time) (queue, disk, majority, state time.Duration, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	stored := t.stored.of(index)
	applied := t.passed.of(index)
	if stored.last == 0 || applied.last == 0 || stored.began.Before(began) {
		return 0, 0, 0, 0, false
	}
	return stored.began.Sub(began), stored.ended.Sub(stored.began),
		max(0, applied.began.Sub(stored.ended)), applied.ended.Sub(applied.began), true
}
