package api

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

// Watch follows the brokers in service, and the changes of topics from now on. It ignores the index. It begins with a reset, whose rows
// are those brokers and no topics. Another reset follows a reconnection, or when the consumer has fallen far behind. The sequence ends
// with the error of ctx.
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

// remoteWatchers buffers the feed's events for the consumers of Remote.Watch. Each consumer has its own position, so a slow one delays
// nobody.
type remoteWatchers struct {
	// mu guards all fields.
	mu sync.Mutex
	// brokers are those in service. The map is nil before the first feed.
	brokers map[int32]ops.WatchedBroker
	index   int64
	// events are the latest ones. They are never changed in place, because consumers read them without the lock.
	events []ops.WatchEvent
	// next is the position after the last event.
	next  uint64
	grown wake.All
}

// add appends the events of a frame. With reset, the first event lists all brokers.
func (w *remoteWatchers) add(events []ops.WatchEvent, reset bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if reset || w.brokers == nil {
		w.brokers = map[int32]ops.WatchedBroker{}
	}
	for _, event := range events {
		for _, b := range event.Brokers {
			w.brokers[b.BrokerID] = b
			// A fenced broker is forgotten, unless it belongs to a node and will thus return with the same id.
			if b.Fenced && (b.Transient || b.NodeID == "") {
				delete(w.brokers, b.BrokerID)
			}
		}
		event.Kind = ops.WatchChange
		w.events = append(w.events, event)
		w.index = event.Index
		w.next++
	}
	w.events = w.events[max(len(w.events)-keptEvents, 0):]
	if reset {
		// Every consumer now finds that it has missed events, and gets a reset.
		w.events = nil
	}
	w.grown.Wake()
}

// since returns the events after a position, and advances that. If some are no longer buffered, it returns a reset instead. more is
// closed when there are further events.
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
