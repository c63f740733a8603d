package read

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

const (
	// maxTailBytes bounds the rows of all tails, with their inline records.
	maxTailBytes = 32 << 20
	// tailRowTTL is how long a row is served after it was found. A merge may replace it meanwhile, but the merge's source
	// objects are kept for much longer.
	tailRowTTL = 10 * time.Second
	// followIdleTimeout is how long a log is followed after its last consumer has left. A consumer without a fetch session
	// subscribes again with each request.
	followIdleTimeout = 30 * time.Second
	sweepEvery        = 2 * time.Second
)

// tails serves the stale lookups of consumers at or near the end of their logs, each of which would otherwise be a round trip.
// One call at a time per isolation level updates all tails that have changed and have waiters. So calls grow with commits and
// not with consumers, and inline records cross the network once.
type tails struct {
	plane        Plane
	subscription *api.LogSubscription
	maxItems     int

	// mu guards the fields below, and the logs and tails in them. It is taken after the notifier's lock, and is not held during a
	// lookup.
	mu       sync.Mutex
	logs     map[ops.LogRef]*followedLog
	queues   [2]lookupQueue // for read_uncommitted and read_committed
	segments []*tailSegment // the oldest first
	bytes    int64
}

// followedLog is a log whose changes the control plane reports.
type followedLog struct {
	log     ops.LogRef
	changed uint64    // log index of the latest change, at least 1
	idle    time.Time // since when it has no consumer; zero while it has
	tails   [2]*tail  // by isolationIndex
}

type lookupQueue struct {
	queued *tailLookup // not sent yet; nil without
	wake   chan struct{}
}

// tailLookup is one find-batches for many tails.
type tailLookup struct {
	tails []*tail
	done  chan struct{}
	err   error
}

// startTails starts following logs. The tails learn of a change before the notifier wakes consumers for it.
func (r *Reader) startTails(ctx context.Context, followLogs func(notify func(api.LogChanges)) *api.LogSubscription) {
	ts := &tails{plane: r.plane, maxItems: r.config.Limits.Items, logs: map[ops.LogRef]*followedLog{}}
	r.tails = ts
	r.notifier.tails = ts
	ts.subscription = followLogs(func(changes api.LogChanges) { r.notifier.notify(api.LogChanges{Logs: ts.markChanged(changes)}) })
	for i := range ts.queues {
		ts.queues[i].wake = make(chan struct{}, 1)
		r.running.Go(func() { ts.runLookups(ctx, &ts.queues[i]) })
	}
	r.running.Go(func() {
		defer ts.subscription.Close()
		for sleep.For(ctx, sweepEvery) == nil {
			ts.sweep(time.Now())
		}
	})
}

// setHasConsumers records whether a log has consumers.
func (ts *tails) setHasConsumers(log ops.LogRef, wanted bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	f := ts.logs[log]
	if f == nil {
		f = &followedLog{log: log, changed: 1}
		ts.logs[log] = f
		ts.subscription.Add(log)
	}
	f.idle = time.Time{}
	if !wanted {
		f.idle = time.Now()
	}
}

// markChanged returns the logs whose change was not known yet: the broker's own commits are reported twice.
func (ts *tails) markChanged(changes api.LogChanges) (changedLogs []ops.LogRef) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	mark := func(f *followedLog) {
		if f != nil && f.changed < changes.Index {
			f.changed = changes.Index
			changedLogs = append(changedLogs, f.log)
		}
	}
	if changes.Reset {
		for _, f := range ts.logs {
			mark(f)
		}
	}
	for _, log := range changes.Logs {
		mark(ts.logs[log])
	}
	return changedLogs
}

// forget drops the rows of logs, which may name objects that are gone.
func (ts *tails) forget(cursors []*cursor) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, c := range cursors {
		if f := ts.logs[c.log]; f != nil {
			for _, t := range f.tails {
				if t != nil {
					t.forget(t.next)
				}
			}
		}
	}
}

func (ts *tails) sweep(now time.Time) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.trim(now)
	for log, f := range ts.logs {
		if !f.idle.IsZero() && now.Sub(f.idle) >= followIdleTimeout {
			delete(ts.logs, log)
			ts.subscription.Remove(log)
		}
	}
}

// trim drops the oldest segments, each of which is the first of its tail. It needs mu.
func (ts *tails) trim(now time.Time) {
	for len(ts.segments) > 0 && (ts.bytes > maxTailBytes || now.Sub(ts.segments[0].found) >= tailRowTTL) {
		c := ts.segments[0]
		ts.segments[0] = nil
		ts.segments = ts.segments[1:]
		ts.bytes -= c.bytes
		if t := c.tail; t != nil {
			t.segments[0] = nil
			t.segments = t.segments[1:]
		}
	}
}

// waiter is a partition of a request that waits for a lookup.
type waiter struct {
	at       int // in the request
	tail     *tail
	minIndex uint64
	lookup   *tailLookup
}

// find is a stale find-batches for a fetch. Partitions that the tails cannot serve go to the control plane.
func (ts *tails) find(ctx context.Context, r *ops.FindBatchesRequest) (*ops.FindBatchesResponse, error) {
	response := &ops.FindBatchesResponse{Responses: make([]ops.FoundBatches, len(r.Requests))}
	waiters, rest := ts.answerOrQueue(r, response.Responses)
	for _, w := range waiters {
		if err := wake.Wait(ctx, w.lookup.done); err != nil {
			return nil, err
		}
		if w.lookup.err != nil {
			return nil, w.lookup.err
		}
	}
	if rest = append(rest, ts.answerWaiters(r, response.Responses, waiters)...); len(rest) == 0 {
		return response, nil
	}
	slices.Sort(rest) // limits apply in the order of the request
	direct := *r
	direct.Requests = make([]ops.FindBatches, len(rest))
	for i, at := range rest {
		direct.Requests[i] = r.Requests[at]
	}
	found, err := ts.plane.FindBatches(ctx, &direct, api.Stale())
	if err != nil {
		return nil, err
	}
	for i, at := range rest {
		response.Responses[at] = found.Responses[i]
	}
	return response, nil
}

// answerOrQueue returns the partitions that it has not answered: those for which a lookup may help, and the rest.
func (ts *tails) answerOrQueue(r *ops.FindBatchesRequest, found []ops.FoundBatches) (waiters []waiter, rest []int) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for i := range r.Requests {
		request := &r.Requests[i]
		f := ts.logs[ops.LogRef{TopicID: request.TopicID, Partition: request.Partition}]
		if f == nil {
			rest = append(rest, i)
			continue
		}
		t := f.tailFor(r.ReadCommitted)
		answer, whole, ok := t.answer(request, int(r.MaxBatchesPerPartition), f.changed)
		switch {
		case ok && whole:
			found[i] = answer
		case request.StartingOffset < t.from() || t.isCurrent(f.changed):
			rest = append(rest, i)
		default:
			waiters = append(waiters, waiter{i, t, f.changed, ts.queue(t)})
		}
	}
	return waiters, rest
}

func isolationIndex(committed bool) int {
	if committed {
		return 1
	}
	return 0
}

func (f *followedLog) tailFor(committed bool) *tail {
	t := &f.tails[isolationIndex(committed)]
	if *t == nil {
		*t = &tail{followed: f, committed: committed, next: noOffset}
	}
	return *t
}

// queue needs mu. It returns a lookup that sees the latest change of the tail's log.
func (ts *tails) queue(t *tail) *tailLookup {
	q := &ts.queues[isolationIndex(t.committed)]
	if t.lookup != nil && (t.lookup == q.queued || t.requestedIndex >= t.followed.changed) {
		return t.lookup
	}
	if q.queued == nil {
		q.queued = &tailLookup{done: make(chan struct{})}
		wake.One(q.wake)
	}
	t.lookup = q.queued
	q.queued.tails = append(q.queued.tails, t)
	return t.lookup
}

// answerWaiters serves waiters from their finished lookups, and returns those that it still cannot serve.
func (ts *tails) answerWaiters(r *ops.FindBatchesRequest, found []ops.FoundBatches, waiters []waiter) (rest []int) {
	if len(waiters) == 0 {
		return nil
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, w := range waiters {
		t := w.tail
		request := &r.Requests[w.at]
		ok := false
		if found[w.at], _, ok = t.answer(request, int(r.MaxBatchesPerPartition), w.minIndex); ok {
			continue
		}
		rest = append(rest, w.at)
		if request.StartingOffset > t.next && t.next < t.end() { // the tail follows the consumer that is furthest ahead
			t.forget(noOffset)
		}
	}
	return rest
}

// runLookups carries out the lookups of a queue until ctx ends.
func (ts *tails) runLookups(ctx context.Context, q *lookupQueue) {
	for wake.Wait(ctx, q.wake) == nil {
		f, outdated, requests, minIndex := ts.startLookup(q)
		for at := 0; at < len(outdated) && f.err == nil; at += ts.maxItems {
			end := min(at+ts.maxItems, len(outdated))
			f.err = ts.extendTails(ctx, outdated[at:end], requests[at:end], minIndex)
		}
		ts.mu.Lock()
		for _, t := range f.tails {
			if t.lookup == f {
				t.lookup = nil
			}
		}
		ts.mu.Unlock()
		close(f.done)
	}
}

// startLookup dequeues the lookup, and returns those of its tails that are still outdated.
func (ts *tails) startLookup(q *lookupQueue) (f *tailLookup, outdated []*tail, requests []ops.FindBatches, minIndex uint64) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	f = q.queued
	q.queued = nil
	for _, t := range f.tails {
		if t.requestedIndex = t.followed.changed; !t.isCurrent(t.requestedIndex) {
			log := t.followed.log
			outdated = append(outdated, t)
			minIndex = max(minIndex, t.requestedIndex)
			requests = append(requests, ops.FindBatches{
				TopicID: log.TopicID, Partition: log.Partition, StartingOffset: t.next, MaxPartitionFetchBytes: math.MaxInt32,
			})
		}
	}
	return f, outdated, requests, minIndex
}

// extendTails extends tails of one isolation level from a state that has minIndex.
func (ts *tails) extendTails(ctx context.Context, outdated []*tail, requests []ops.FindBatches, minIndex uint64) error {
	var info api.Info
	response, err := ts.plane.FindBatches(ctx, &ops.FindBatchesRequest{
		Requests:               requests,
		FetchMaxBytes:          math.MaxInt32,
		MaxBatchesPerPartition: int64(min(max(rowsPerLookup/len(outdated), minRowsPerPartition), maxRowsPerPartition)),
		Inline:                 true,
		Objects:                true,
		LastStable:             true,
		ReadCommitted:          outdated[0].committed,
	}, api.Stale(), api.MinIndex(minIndex), api.Observe(&info))
	if err != nil {
		return err
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for i, t := range outdated {
		if c := t.extend(requests[i].StartingOffset, &response.Responses[i], max(info.AppliedIndex, minIndex)); c != nil {
			ts.segments = append(ts.segments, c)
			ts.bytes += c.bytes
		}
	}
	ts.trim(time.Now())
	return nil
}
