package write

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// route is the pending batches of one producer in one partition, which are committed in the order of their arrival. Each path keeps
// that order by itself. Across paths, two rules keep it:
//   - a batch enters pathObject at once, and its object is committed when the earlier batches on another path have their results;
//   - a batch enters any other path only if all earlier ones are on that path too.
//
// So only pathObject ever waits for another path. All fields need the writer's mu.
type route struct {
	key routeKey
	// batches are in the order of arrival. The first placed of them are in buffers, and the others wait.
	batches     []*Batch
	placed      int
	latestEpoch int16 // of its producer
	isChanged   bool  // it is in Writer.changedRoutes
}

// routeKey identifies an idempotent producer by its id, and any other by its connection. Producers with acks=0 share one route, because
// they wait for nothing before they go on over another connection.
type routeKey struct {
	log        ops.LogRef
	producerID int64
	sender     *Sender
}

// path returns that of the last placed batch, of which there must be one.
func (r *route) path() path { return r.batches[r.placed-1].buffer.path }

func (r *route) isOn(p path) bool { return r.placed > 0 && r.path() == p }

// hasOnlyObjects reports whether some batches are placed, and all of them on pathObject.
func (r *route) hasOnlyObjects() bool { return r.placed > 0 && r.batches[0].buffer.path == pathObject }

func (r *route) remove(b *Batch) { r.batches = without(r.batches, b) }

// canMove reports whether the placed batches are in objects of the usual kind, and can all be taken out.
func (r *route) canMove() bool {
	return r.hasOnlyObjects() && r.batches[0].state == stateBuffered
}

// ownRouteKey is that of a batch's connection.
func ownRouteKey(b *Batch) routeKey {
	return routeKey{log: b.Log, producerID: b.Records.ProducerID(), sender: b.request.sender}
}

// enterRoute needs mu, as all functions below but AwaitProducer do.
func (w *Writer) enterRoute(b *Batch) {
	key := ownRouteKey(b)
	hasOwnRoute := w.routes[key] != nil // as after splitRoute
	// Its id names an idempotent producer on any connection, and those with acks=0 have nothing that would.
	spansConnections := b.isIdempotent() || (b.Unacknowledged && !hasOwnRoute)
	if spansConnections {
		key.sender = nil
	}
	w.appendToRoute(key, b)
}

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

// markChanged has advanceRoutes look at a route.
func (w *Writer) markChanged(r *route) {
	if !r.isChanged {
		r.isChanged = true
		w.changedRoutes = append(w.changedRoutes, r)
	}
}

// advanceRoutes puts the waiting batches of the changed routes into buffers, as far as they may go on, and forgets the empty routes.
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

// reroute takes all batches of a route out of their buffers, so that their path is chosen again. The caller knows that none of them is
// committed, or ever will be from its present buffer.
func (w *Writer) reroute(r *route) {
	for _, b := range r.batches[:r.placed] {
		w.setState(b, stateWaiting, nil)
	}
}

// splitRoute gives each connection of a shared route its own, until that is empty. No batch may be placed.
func (w *Writer) splitRoute(shared *route) {
	for _, b := range shared.batches {
		w.appendToRoute(ownRouteKey(b), b)
		w.markChanged(b.route)
	}
	shared.batches = nil
}

// AwaitProducer returns once the batches that an idempotent producer has pending in a partition have their results. It fails if
// ctx ends first.
func (w *Writer) AwaitProducer(ctx context.Context, log ops.LogRef, producerID int64) error {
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

// routesOf returns the routes of some batches, each once.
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
