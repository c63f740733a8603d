package upstream

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// pollInterval is how often the state is read for batches that wait for a switch.
const pollInterval = 20 * time.Millisecond

// confirmations are the batches that the source has accepted. This broker's view of a topic may be old, so the source
// may have appended them above a seal. One linearizable read decides for all that have arrived.
type confirmations struct {
	// mu guards the fields below. No other lock of this package is taken while it is held.
	mu      sync.Mutex
	arrived []*batch
	running bool
}

// confirm queues batches that the source has accepted, and starts confirmAll unless it is running.
func (f *Forwarder) confirm(ctx context.Context, batches []*batch) {
	c := &f.accepted
	c.mu.Lock()
	defer c.mu.Unlock()
	c.arrived = append(c.arrived, batches...)
	if !c.running && len(batches) > 0 {
		c.running = true
		go f.confirmAll(ctx) // connections wait for their batches, and the broker for its connections
	}
}

// take appends the batches that have arrived.
func (c *confirmations) take(waiting []*batch) []*batch {
	c.mu.Lock()
	defer c.mu.Unlock()
	waiting = append(waiting, c.arrived...)
	c.arrived = nil
	c.running = len(waiting) > 0
	return waiting
}

// confirmAll completes the queued batches, and returns when none is left. It reads the state again for those that are undecided,
// until their deadlines.
func (f *Forwarder) confirmAll(ctx context.Context) {
	var undecided []*batch
	for batches := f.accepted.take(nil); len(batches) > 0; batches = f.accepted.take(undecided) {
		state, err := f.readState(ctx, undecided, batches)
		undecided = slices.DeleteFunc(batches, func(b *batch) bool {
			result, decided := state.decide(b)
			if err != nil || !decided {
				result = errorResult(kerr.RequestTimedOut)
				decided = ctx.Err() != nil || time.Now().After(b.Deadline)
			}
			if decided {
				f.complete(b, result)
			}
			return decided
		})
		if len(undecided) > 0 {
			sleep.For(ctx, pollInterval)
		}
	}
}

// copyState is what was read after the source had responded.
type copyState struct {
	logs       map[ops.LogRef]ops.LogInfo // only those of batches that their topic's state did not decide
	migrations map[store.TopicID]ops.Migration
}

// readState reads the logs of the undecided batches, and then the migrations of all. The order matters: if a migration is not
// abandoned in the later read, all records of the earlier one came from the source.
func (f *Forwarder) readState(ctx context.Context, undecided, all []*batch) (state copyState, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	state.logs = map[ops.LogRef]ops.LogInfo{}
	for some := range slices.Chunk(logsOf(undecided), f.config.MaxItems) {
		found, err := f.plane.GetLogInfo(ctx, &ops.GetLogInfoRequest{Requests: some})
		if err != nil {
			return state, err
		}
		for i, l := range found.Responses {
			state.logs[some[i]] = l
		}
	}
	state.migrations, err = f.readMigrations(ctx, logsOf(all))
	return state, err
}

func logsOf(batches []*batch) []ops.LogRef {
	logs := make([]ops.LogRef, len(batches))
	for i, b := range batches {
		logs[i] = b.Log
	}
	return logs
}

// readMigrations reads the migrations of the topics of some logs, linearizably.
func (f *Forwarder) readMigrations(ctx context.Context, logs []ops.LogRef) (map[store.TopicID]ops.Migration, error) {
	migrations := map[store.TopicID]ops.Migration{}
	var ids []store.TopicID
	for _, l := range logs {
		if _, seen := migrations[l.TopicID]; !seen {
			ids = append(ids, l.TopicID)
			migrations[l.TopicID] = ops.Migration{}
		}
	}
	for some := range slices.Chunk(ids, f.config.MaxItems) {
		found, err := f.plane.FindTopics(ctx, &ops.FindTopicsRequest{TopicIDs: some})
		if err != nil {
			return nil, err
		}
		for i := range found.Topics {
			migrations[found.Topics[i].TopicID] = found.Topics[i].Migration
		}
	}
	return migrations, nil
}

// decide returns a batch's result, unless that depends on a switch that is in progress.
func (s copyState) decide(b *batch) (result write.Result, decided bool) {
	m := s.migrations[b.Log.TopicID]
	switch {
	case m.State == ops.StateClassic: // any switch begins later, and copies to the source's end
		return b.result, true
	case !m.HasSource() || m.StopCause != "": // equal offsets no longer mean equal records
		return errorResult(kerr.RequestTimedOut), true
	}
	l, read := s.logs[b.Log]
	if !read || l.Error != ops.None {
		return result, false
	}
	copied := l.HighWatermark
	sealed := l.Copy.Seal != store.Absent
	if sealed {
		copied = l.Copy.Seal
	}
	if b.result.BaseOffset+int64(b.Records.LastDelta()) < copied {
		return b.result, true
	}
	return errorResult(kerr.NotEnoughReplicas), sealed && !m.Unsealed()
}
