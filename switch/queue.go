package switchover

import (
	"sync"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

// queue is a set of partitions that await background work, either at once or at the next retry interval.
type queue struct {
	// mu guards ready and delayed. No other lock is taken under it.
	mu      sync.Mutex
	ready   map[ops.LogRef]struct{}
	delayed map[ops.LogRef]struct{} // already attempted, and waiting for the next interval
	kick    chan struct{}           // wakes the goroutine that serves the queue
}

func newQueue() *queue {
	return &queue{ready: map[ops.LogRef]struct{}{}, delayed: map[ops.LogRef]struct{}{}, kick: make(chan struct{}, 1)}
}

// add marks a partition as ready, and reports whether it was not queued before. A partition that awaits a retry stays
// delayed, so that frequent calls cannot cause a busy loop.
func (q *queue) add(ref ops.LogRef) (added bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if _, waits := q.delayed[ref]; waits {
		return false
	}
	_, ready := q.ready[ref]
	q.ready[ref] = struct{}{}
	wake.One(q.kick)
	return !ready
}

// retryLater queues a partition for the next interval.
func (q *queue) retryLater(ref ops.LogRef) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.delayed[ref] = struct{}{}
}

// releaseDelayed marks all delayed partitions as ready.
func (q *queue) releaseDelayed() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for ref := range q.delayed {
		q.ready[ref] = struct{}{}
	}
	clear(q.delayed)
}

// takeReady removes and returns the ready partitions. A partition that is added while the caller works on them is returned
// by the next call, so no event is missed.
func (q *queue) takeReady() []ops.LogRef {
	q.mu.Lock()
	defer q.mu.Unlock()
	refs := make([]ops.LogRef, 0, len(q.ready))
	for ref := range q.ready {
		refs = append(refs, ref)
	}
	clear(q.ready)
	return refs
}

// contains reports whether a partition is ready or delayed.
func (q *queue) contains(ref ops.LogRef) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	_, ready := q.ready[ref]
	_, again := q.delayed[ref]
	return ready || again
}

// len returns the number of distinct partitions that are ready or delayed.
func (q *queue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := len(q.ready)
	for ref := range q.delayed {
		if _, both := q.ready[ref]; !both {
			n++
		}
	}
	return n
}
