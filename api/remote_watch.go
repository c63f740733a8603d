package api

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/ops"
)

// Watch follows the brokers in service, and the changes of topics from now on, whatever the index. It begins with a
// reset whose rows are those brokers and no topic; so it does again after a reconnection, or when the consumer has fallen
// far behind. The sequence ends with the error of ctx.
func (r *Remote) Watch(ctx context.Context, _ uint64) iter.Seq2[ops.WatchEvent, error] {
	return func(yield func(ops.WatchEvent, error) bool) {
		for position := uint64(0); ; {
			events, more := r.watchers.since(&position)
			for _, event := range events {
				if !yield(event, nil) {
					return
				}
			}
			if err := wake.Wait(ctx, more); err != nil {
				yield(ops.WatchEvent{}, err)
				return
			}
		}
	}
}

// keptEvents is how far a consumer of Remote.Watch may fall behind.
const keptEvents = 256

// remoteWatchers holds what the consumers of Remote.Watch read.
type remoteWatchers struct {
	mu      sync.Mutex
	brokers map[int32]ops.WatchedBroker // in service; nil before the first feed
	index   int64
	events  []ops.WatchEvent // the latest, never changed in place
	next    uint64           // the position after them
	grown   wake.All
}

// add takes the events of a frame. With reset, the first one has all brokers.
func (w *remoteWatchers) add(events []ops.WatchEvent, reset bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if reset || w.brokers == nil {
		w.brokers = map[int32]ops.WatchedBroker{}
	}
	for _, event := range events {
		for _, b := range event.Brokers {
			w.brokers[b.BrokerID] = b
			if b.Fenced && (b.Transient || b.NodeID == "") { // a node keeps its id
				delete(w.brokers, b.BrokerID)
			}
		}
		event.Kind = ops.WatchChange
		w.events = append(w.events, event)
		w.index = event.Index
		w.next = w.next + 1
	}
	w.events = w.events[max(len(w.events)-keptEvents, 0):]
	if reset {
		w.events = nil // so every consumer has missed something
	}
	w.grown.Wake()
}

// since returns the events after a position, which it advances; more is closed when there are others.
func (w *remoteWatchers) since(position *uint64) (events []ops.WatchEvent, more <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	missed := w.next - *position
	*position = w.next
	if missed <= uint64(len(w.events)) {
		return w.events[len(w.events)-int(missed):], w.grown.Next()
	}
	return []ops.WatchEvent{
		{Kind: ops.WatchReset, Index: w.index},
		{Kind: ops.WatchRows, Index: w.index, Brokers: slices.Collect(maps.Values(w.brokers))},
		{Kind: ops.WatchResetEnd, Index: w.index},
	}, w.grown.Next()
}
