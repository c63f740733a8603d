package write

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// route holds the pending batches of one producer in one partition, which are committed in order of arrival. Each path preserves this order
// among the path's own batches. Two rules preserve the order across paths:
//   - a batch enters pathObject immediately, and its object is committed after the earlier batches on another path have their results;
//   - a batch enters any other path only if all earlier batches are on that path too.
//
// As a result, only pathObject ever waits for another path. Writer.mu guards all fields.
type route struct {
	key routeKey
	// batches is in order of arrival. batches[:placed] are in buffers, and the rest are waiting for a path.
	batches     []*Batch
	placed      int
	latestEpoch int16 // the highest producer epoch seen
	isChanged   bool  // the route is in Writer.changedRoutes
}

// routeKey identifies an idempotent producer by its ID, and any other producer by its connection. Producers with acks=0 share one route per
// partition, because they do not wait for responses before continuing on another connection.
type routeKey struct {
	log        ops.LogRef
	producerID int64
	sender     *Sender
}

// path returns the path of the last placed batch. At least one batch must be placed.
func (r *route) path() path { return r.batches[r.placed-1].buffer.path }

func (r *route) isOn(p path) bool { return r.placed > 0 && r.path() == p }

// hasOnlyObjects reports whether at least one batch is placed, and all placed batches are on pathObject. Checking the first batch is
// enough, because a batch enters another path only if all earlier batches are on that path too.
func (r *route) hasOnlyObjects() bool { return r.placed > 0 && r.batches[0].buffer.path == pathObject }

func (r *route) remove(b *Batch) { r.batches = without(r.batches, b) }

// canMove reports whether all placed batches are in regular objects and none is being committed, so that the route can be rerouted.
// Checking the first batch is enough, because a route's batches are committed in order.
func (r *route) canMove() bool {
	return r.hasOnlyObjects() && r.batches[0].state == stateBuffered
}

// ownRouteKey returns the key of the route that is specific to the batch's connection.
func ownRouteKey(b *Batch) routeKey {
	return routeKey{log: b.Log, producerID: b.Records.ProducerID(), sender: b.request.sender}
}

// enterRoute appends a batch to its route. The caller holds w.mu, as for all functions below except AwaitProducer.
func (w *Writer) enterRoute(b *Batch) {
	key := ownRouteKey(b)
	hasOwnRoute := w.routes[key] != nil // for example after splitRoute
	// The producer ID identifies an idempotent producer on any connection. Producers with acks=0 have no such ID, so they share a route.
	spansConnections := b.isIdempotent() || (b.Unacknowledged && !hasOwnRoute)
	if spansConnections {
		key.sender = nil
	}
	w.appendToRoute(key, b)
}

// appendToRoute appends a batch to the route with the given key, and creates the route if necessary. latestEpoch tracks the highest
// producer epoch, which can show that the producer has abandoned earlier batches.
func (w *Writer) appendToRoute(key routeKey, b *Batch) {
	r := w.routes[key]
	if r == nil {
		r = &route{key: key, latestEpoch: b.Records.ProducerEpoch()}
		w.routes[key] = r
	}
	r.batches = append(r.batches, b)
	r.latestEpoch = max(r.latestEpoch, b.Records.ProducerEpoch())
	b.route = r
}

// markChanged queues a route for the next advanceRoutes.
func (w *Writer) markChanged(r *route) {
	if !r.isChanged {
		r.isChanged = true
		w.changedRoutes = append(w.changedRoutes, r)
	}
}

// advanceRoutes places the waiting batches of the changed routes in buffers, as far as ordering allows, and deletes empty routes.
func (w *Writer) advanceRoutes(now time.Time) {
	for _, r := range w.changedRoutes {
		r.isChanged = false
		for r.placed < len(r.batches) {
			p, mayGo := w.choosePath(r, now)
			if !mayGo {
				break
			}
			b := r.batches[r.placed]
			w.setState(b, stateBuffered, w.bufferFor(b, p))
		}
		if len(r.batches) == 0 {
			delete(w.routes, r.key)
		}
	}
	clear(w.changedRoutes)
	w.changedRoutes = w.changedRoutes[:0]
}

// reroute takes all batches of a route out of their buffers, so that their paths are chosen again. The caller guarantees that none of the
// batches is committed, or ever will be from the current buffer.
func (w *Writer) reroute(r *route) {
	for _, b := range r.batches[:r.placed] {
		w.setState(b, stateWaiting, nil)
	}
}

// splitRoute moves the batches of a route that producers with acks=0 share to one route per connection. A batch that is too large to go
// inline then delays only its own connection's batches. Each new route lasts until empty. No batch of the shared route may be placed.
func (w *Writer) splitRoute(shared *route) {
	for _, b := range shared.batches {
		w.appendToRoute(ownRouteKey(b), b)
		w.markChanged(b.route)
	}
	shared.batches = nil
}

// AwaitProducer blocks until the batches that an idempotent producer currently has pending in a partition have their results. The error is
// non-nil if ctx ends first. Before the broker rejects an oversized batch, it looks up whether an earlier attempt is already stored, and
// calls AwaitProducer first, because that attempt may still be pending here. Batches that arrive during the call are not awaited.
func (w *Writer) AwaitProducer(ctx context.Context, log ops.LogRef, producerID int64) error {
	// A sync.Cond cannot wait for a context, so wake the loop below when ctx ends.
	stop := context.AfterFunc(ctx, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.completed.Broadcast()
	})
	defer stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	last := w.lastSerial
	isPending := func() bool {
		r := w.routes[routeKey{log: log, producerID: producerID}]
		return r != nil && r.batches[0].serial <= last
	}
	for ctx.Err() == nil && isPending() {
		w.completed.Wait()
	}
	return ctx.Err()
}

// routesOf returns the distinct routes of the batches.
func routesOf(batches []*Batch) (routes []*route) {
	seen := map[*route]bool{}
	for _, b := range batches {
		if !seen[b.route] {
			seen[b.route] = true
			routes = append(routes, b.route)
		}
	}
	return routes
}
