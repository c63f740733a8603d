package api

import (
	"context"
	"iter"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Watch follows the topics, brokers and partition registrations in this node's state. It yields every change with an index above from,
// once and in the order of the log. If those changes are no longer retained, it begins with a reset and the current rows. Another reset
// follows if the state is replaced, or if the consumer falls behind the retained history.
//
// Nothing but a position is kept between two events, so a consumer may take its time. The sequence ends with an error: that of ctx, or
// an *ops.Error if the node stops.
func (e *Embedded) Watch(ctx context.Context, from uint64) iter.Seq2[ops.WatchEvent, error] {
	return func(yield func(ops.WatchEvent, error) bool) {
		w := e.newWatcher(from)
		defer w.close()
		for {
			events, err := w.next(ctx)
			for _, event := range events {
				if !yield(event, nil) {
					return
				}
			}
			if err == nil {
				err = w.wait(ctx)
			}
			if err != nil {
				yield(ops.WatchEvent{}, err)
				return
			}
		}
	}
}

// IsWatchCurrent reports whether a consumer of Watch whose last event had the index seen knows all changes up to the log index upTo. It
// waits until this node has applied upTo, and returns false if ctx ends first.
func (e *Embedded) IsWatchCurrent(ctx context.Context, seen, upTo uint64) bool {
	hasUnseen := false
	_, err := e.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale, MinIndex: upTo}, func(tx *store.ReadTx) error {
		hasUnseen = ops.WatchFrom(seen).Lost(tx)
		return tx.Events(seen, func(*store.Event) bool {
			hasUnseen = true
			return false
		})
	})
	return err == nil && !hasUnseen
}

// watcher is the position of one subscriber. Each of its read transactions is short and bounded, and ends before the events are
// delivered, so a slow subscriber cannot hold one open.
type watcher struct {
	embedded *Embedded
	cursor   *ops.WatchCursor
	// more means that the last read left events unread.
	more bool
	// behind counts the unread events that have arrived since the first read.
	behind uint64
}

func (e *Embedded) newWatcher(from uint64) *watcher {
	e.watches.subscribers.Inc()
	return &watcher{embedded: e, cursor: ops.WatchFrom(from), more: true}
}

func (w *watcher) close() { w.embedded.watches.subscribers.Dec() }

// next returns the next events in the current state, if there are any. It does not wait.
func (w *watcher) next(ctx context.Context) (events []ops.WatchEvent, err error) {
	_, err = w.embedded.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
		w.behind = w.cursor.Behind(tx)
		events, w.more, err = w.cursor.Read(tx)
		return err
	})
	w.embedded.watches.count(events)
	return events, err
}

// wait blocks until next may return something.
func (w *watcher) wait(ctx context.Context) error {
	if w.more {
		return ctx.Err()
	}
	return w.embedded.node.AwaitEvents(ctx, w.cursor.Seq())
}

// watchMetrics count the watches of this node.
type watchMetrics struct {
	subscribers prometheus.Gauge
	feeds       prometheus.Gauge
	events      *prometheus.CounterVec
	closed      prometheus.Counter
	requests    requestMetrics
}

// newWatchMetrics creates the metrics of watches and feeds, and registers them with r. Each kind of event starts with a series at 0.
func newWatchMetrics(m *metrics, r prometheus.Registerer) *watchMetrics {
	w := &watchMetrics{
		subscribers: promauto.With(r).NewGauge(prometheus.GaugeOpts{Name: "cpnode_watch_subscribers",
			Help: "Watches that this node serves, over HTTP and in process."}),
		feeds: promauto.With(r).NewGauge(prometheus.GaugeOpts{Name: "cpnode_watch_broker_feeds",
			Help: "Stateless brokers that this node streams changes to."}),
		events: promauto.With(r).NewCounterVec(prometheus.CounterOpts{Name: "cpnode_watch_events_total",
			Help: "Events read for watches, by kind: change, reset, rows or reset-end."}, []string{"kind"}),
		closed: promauto.With(r).NewCounter(prometheus.CounterOpts{Name: "cpnode_watch_closed_behind_total",
			Help: "Watches closed because their client lagged too far."}),
		requests: m.forOperation(protocol.WatchName),
	}
	for _, kind := range []string{ops.WatchChange, ops.WatchReset, ops.WatchRows, ops.WatchResetEnd} {
		w.events.WithLabelValues(kind)
	}
	return w
}

func (m *watchMetrics) count(events []ops.WatchEvent) {
	for i := range events {
		m.events.WithLabelValues(events[i].Kind).Inc()
	}
}
