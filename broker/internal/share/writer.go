package share

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

const (
	// writeTimeout is how long a write is repeated. Its partitions are then claimed again, which fences a late copy.
	writeTimeout = 10 * time.Second
	// A write ends with the row that reaches either bound, so that it mostly is one log entry.
	maxWriteRows, maxWriteRuns = 500, ops.MaxShareRuns
	// lingerPerRequest is how long a write waits for each request that it wants to cover.
	lingerPerRequest = time.Millisecond
)

var writeRetry = backoff.Policy{First: 20 * time.Millisecond, Max: 500 * time.Millisecond}

// write is the storing of one state of a partition.
type write struct {
	done chan struct{}
	code int16 // set before done is closed
}

func (w *write) finish(code int16) {
	w.code = code
	close(w.done)
}

// writer stores the changed partitions of all groups, with one request under way.
type writer struct {
	holder *Holder
	wake   chan struct{}

	// These need the holder's lock.
	queue         []*partition // oldest change first
	requests      int          // that wait for the next write
	activeMembers int          // that acknowledged records in the last second
}

func (w *writer) enqueue(p *partition) {
	if p.unstored == nil {
		p.unstored = &write{done: make(chan struct{})}
		w.queue = append(w.queue, p)
		wake.One(w.wake)
	}
}

func (w *writer) noteRequest() {
	if w.requests++; w.requests == w.wantedRequests() {
		wake.One(w.wake)
	}
}

// wantedRequests is how many requests a write waits for. A few members get their responses at once. Many share entries, but
// never so many that the others would run out of work.
func (w *writer) wantedRequests() int {
	const fewMembers, most = 8, 32
	return min((w.activeMembers-fewMembers)/3, most)
}

func (w *writer) run() {
	for wake.Wait(w.holder.ctx, w.wake) == nil {
		w.linger()
		if partitions, request := w.take(); len(partitions) > 0 {
			w.settle(partitions, w.send(request))
		}
	}
}

func (w *writer) linger() {
	isFull := func() bool {
		w.holder.mu.Lock()
		defer w.holder.mu.Unlock()
		return len(w.queue) == 0 || len(w.queue) >= maxWriteRows || w.requests >= w.wantedRequests()
	}
	if isFull() {
		return
	}
	w.holder.mu.Lock()
	wait := time.Duration(w.wantedRequests()) * lingerPerRequest
	w.holder.mu.Unlock()
	ctx, cancel := context.WithTimeout(w.holder.ctx, wait)
	defer cancel()
	for wake.Wait(ctx, w.wake) == nil && !isFull() {
		continue
	}
}

// take returns the next partitions with their present states.
func (w *writer) take() ([]*partition, *ops.PutSharePartitionsRequest) {
	w.holder.mu.Lock()
	defer w.holder.mu.Unlock()
	var partitions []*partition
	request := new(ops.PutSharePartitionsRequest)
	runs := 0
	for len(w.queue) > 0 && len(partitions) < min(maxWriteRows, w.holder.config.Limits.Items) && runs < maxWriteRuns {
		p := w.queue[0]
		w.queue[0] = nil
		w.queue = w.queue[1:]
		if p.forgotten {
			continue
		}
		p.window.advance(released, storing)
		p.inFlight = p.unstored
		p.unstored = nil
		p.sequence++
		row := ops.PutSharePartition{
			SharePartition: p.key(), HolderEpoch: p.holderEpoch, LeaderEpoch: p.leaderEpoch, Sequence: p.sequence,
			StartOffset: p.window.start, Runs: p.window.stored(),
		}
		partitions = append(partitions, p)
		request.Partitions = append(request.Partitions, row)
		runs += len(row.Runs)
	}
	if len(w.queue) > 0 {
		wake.One(w.wake)
	} else {
		w.requests = 0
	}
	return partitions, request
}

// send repeats a write until its outcome is known. It returns nil if it gives up.
func (w *writer) send(request *ops.PutSharePartitionsRequest) []ops.SharePartitionResult {
	h := w.holder
	ctx, cancel := context.WithTimeout(h.ctx, writeTimeout)
	defer cancel()
	for retry := 0; ; retry++ {
		response, err := h.plane.PutSharePartitions(ctx, request)
		if err == nil {
			return response.Partitions
		}
		if writeRetry.Wait(ctx, retry) == nil {
			continue
		}
		if h.ctx.Err() == nil {
			h.config.Logger.Warn("kafka: cannot store the acknowledgements of share groups; their records are delivered again",
				"partitions", len(request.Partitions), "error", err)
		}
		return nil
	}
}

func (w *writer) settle(partitions []*partition, results []ops.SharePartitionResult) {
	w.holder.mu.Lock()
	defer w.holder.mu.Unlock()
	for i, p := range partitions {
		code := notLeader
		if results != nil {
			code = codeOf(results[i].Error)
		}
		p.inFlight.finish(code)
		p.inFlight = nil
		if code != 0 {
			p.forget()
			continue
		}
		p.startArchiving()
		p.startRests()
		p.window.advance(storing, available)
		if p.move != nil && p.move.isIdle() {
			p.move.finish()
		}
		p.offer()
	}
}
