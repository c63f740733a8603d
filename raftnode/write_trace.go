package raftnode

import (
	"sync"
	"time"
)

// trail remembers when the latest entries came how far on this node, to say where the time of a slow write went.
type trail struct {
	mu             sync.Mutex
	stored, passed steps
}

// steps are the latest moments at which entries were taken together, in a ring.
type steps struct {
	all  [trailLength]step
	next int
}

// step is a moment of all entries up to last that had none before.
type step struct {
	last         uint64
	began, ended time.Time
}

// trailLength outlasts what comes while a write waits, but for the busiest node: there a slow write is one among many.
const trailLength = 1024

func (s *steps) add(moment step) {
	s.all[s.next] = moment
	s.next = (s.next + 1) % trailLength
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

// store notes that entries are in this node's log.
func (t *trail) store(last uint64, began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stored.add(step{last, began, time.Now()})
}

// apply notes that a majority has entries, which are applied.
func (t *trail) apply(last uint64, began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.passed.add(step{last, began, time.Now()})
}

// where is how long an entry that was begun then waited for its turn, for this node's disk, for a majority, and for
// the state. ok is false where that is forgotten.
func (t *trail) where(index uint64, began time.Time) (queue, disk, majority, state time.Duration, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	stored, applied := t.stored.of(index), t.passed.of(index)
	if stored.last == 0 || applied.last == 0 || stored.began.Before(began) {
		return 0, 0, 0, 0, false
	}
	return stored.began.Sub(began), stored.ended.Sub(stored.began), max(0, applied.began.Sub(stored.ended)), applied.ended.Sub(applied.began), true
}

// noteSlow says where the time of a write went that took long.
func (n *Node) noteSlow(operation string, index uint64, began time.Time, err error) {
	took := time.Since(began)
	if limit := n.config.SlowWrite; limit == 0 || took < limit {
		return
	}
	n.quiet.Say("slow write", func() {
		details := []any{"operation", operation, "took", rounded(took)}
		if queue, disk, majority, state, ok := n.trail.where(index, began); ok {
			details = append(details, "queue", rounded(queue), "disk", rounded(disk), "majority", rounded(majority), "state", rounded(state))
		}
		if err != nil {
			details = append(details, "error", err)
		}
		n.logger.Warn("slow write request", details...)
	})
}
