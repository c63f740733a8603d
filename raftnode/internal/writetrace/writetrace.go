// Package writetrace records when log entries were stored and applied, so that the warning about a slow write can say
// where its time went.
package writetrace

import (
	"sync"
	"time"
)

// Trace holds those times for the latest entries of one node. The zero value is ready to use, and safe for concurrent
// use.
type Trace struct {
	// mu guards both rings. No other lock is taken under it.
	mu              sync.Mutex
	stored, applied batchRing
}

// batchRing is a ring buffer of the most recent batches.
type batchRing struct {
	all  [traceLength]batch
	next int
}

// batch is the time span in which consecutive entries, up to index last, were stored or applied together.
type batch struct {
	last         uint64
	began, ended time.Time
}

// traceLength covers the batches that pass while one write waits, except on a very busy node. There, other slow writes
// will still have a breakdown.
const traceLength = 1024

// add appends b, and overwrites the oldest batch if the ring is full.
func (s *batchRing) add(b batch) {
	s.all[s.next] = b
	s.next = (s.next + 1) % traceLength
}

// find returns the batch that contained the entry at index, or the zero value if it is no longer known.
func (s *batchRing) find(index uint64) (found batch) {
	for _, b := range s.all {
		if b.last >= index && (found.last == 0 || b.last < found.last) {
			found = b
		}
	}
	if found == s.all[s.next] { // the oldest batch: the entry may belong to an earlier one that was overwritten
		return batch{}
	}
	return found
}

// Stored records that the entries up to last have been appended to this node's log, in a write that started at began.
func (t *Trace) Stored(last uint64, began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stored.add(batch{last, began, time.Now()})
}

// Applied records that the committed entries up to last have been applied, in a batch that started at began.
func (t *Trace) Applied(last uint64, began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.applied.add(batch{last, began, time.Now()})
}

// Breakdown splits the latency of the entry at index, which was proposed at began. It returns the time spent in raft's
// queue, writing to this node's log, waiting for a quorum, and applying. ok is false if the entry is no longer in the
// trace.
func (t *Trace) Breakdown(index uint64, began time.Time) (queue, disk, majority, state time.Duration, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	stored := t.stored.find(index)
	applied := t.applied.find(index)
	if stored.last == 0 || applied.last == 0 || stored.began.Before(began) {
		return 0, 0, 0, 0, false
	}
	return stored.began.Sub(began), stored.ended.Sub(stored.began),
		max(0, applied.began.Sub(stored.ended)), applied.ended.Sub(applied.began), true
}
