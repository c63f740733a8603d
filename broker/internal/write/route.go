package write

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// route tracks the pending batches of one producer in one partition. They are committed in arrival order, whichever path each
// takes:
//   - an object is committed once the routes of its batches have no inline batches left;
//   - no batch enters an inline queue while an earlier one of its route is in an object, or in the other queue.
//
// So an inline buffer never waits for an object, and no producer waits for the object of another. All fields need the
// writer's mu.
type route struct {
	key       routeKey
	inObjects []*Batch     // the pending batches in objects, oldest first
	inline    int          // counts the other pending ones
	express   int          // those of the inline ones that are in express objects
	queue     *inlineQueue // of the inline batches; nil while they are being uploaded
	// held are candidates for a faster path that wait for a closed object, or for the other queue. They must wait for that anyway.
	// If they followed the earlier batches instead, a partition that is written steadily would never change its path.
	held          []*Batch
	lastCompleted uint64 // serial of the latest batch that has a result
	latestEpoch   int16  // of its producer
}

func (p *route) isIdle() bool { return p.inline == 0 && len(p.inObjects) == 0 }

func (p *route) removeFromObjects(b *Batch) {
	if p.inObjects[0] != b { // it was evicted
		p.inObjects = slices.DeleteFunc(p.inObjects, func(other *Batch) bool { return other == b })
		return
	}
	p.inObjects[0] = nil
	p.inObjects = p.inObjects[1:]
}

// routeKey identifies an idempotent producer by its id, and any other by its connection. Producers with acks=0 share one
// route, because they wait for nothing before they go on over another connection.
type routeKey struct {
	log        ops.LogRef
	producerID int64
	sender     *Sender
}

// routeKeyOf needs mu.
func (w *Writer) routeKeyOf(b *Batch) routeKey {
	shared := routeKey{log: b.Log, producerID: b.Records.ProducerID()}
	own := routeKey{log: b.Log, producerID: shared.producerID, sender: b.sender}
	if shared.producerID < 0 && (!b.Unacknowledged || b.ownRoute || w.routes[own] != nil) {
		return own
	}
	return shared
}

// dispatch sends a batch inline or into an object.
func (w *Writer) dispatch(b *Batch, now time.Time) {
	key := w.routeKeyOf(b)
	p := w.routes[key]
	if p == nil {
		p = &route{key: key, latestEpoch: b.Records.ProducerEpoch()}
		w.routes[key] = p
	}
	b.route = p
	p.latestEpoch = max(p.latestEpoch, b.Records.ProducerEpoch())
	switch q := w.inline.queueFor(b, p, now); {
	case q == nil && !w.mayOvertake(b, p):
	case q == nil && len(p.inObjects) == 0 && len(p.held) == 0:
		w.addExpress(b, p)
		return
	case len(p.inObjects) == 0 && len(p.held) == 0 && (p.inline == 0 || p.queue == q):
		if w.addInline(q, b) {
			p.inline++
			p.queue = q
			if b.forceInline && b.Latency != ops.LatencyLow && !w.mayBeOvertaken(b) {
				w.heldBack.add(b.ClientID, b.Topic, len(b.Records), now)
			}
			return
		}
	case len(p.inObjects) == 0 || p.inObjects[len(p.inObjects)-1].object != w.open:
		p.held = append(p.held, b)
		return
	}
	for _, earlier := range p.held {
		w.addToObject(earlier, p)
	}
	p.held = nil
	w.addToObject(b, p)
}

// complete notes that all batches of an object or an inline buffer have their results.
func (w *Writer) complete(o *object) {
	now := time.Now()
	for _, b := range o.batches {
		if !b.evicted {
			w.completeBatch(o, b, now)
		}
	}
	close(o.done)
	w.announceResults()
}

func (w *Writer) completeBatch(o *object, b *Batch, now time.Time) {
	w.notePending(b, -1)
	p := b.route
	p.lastCompleted = max(p.lastCompleted, b.serial)
	if o.express {
		p.express--
	}
	if o.inline {
		p.inline--
	} else {
		p.removeFromObjects(b)
		b.sender.objectBytes.Add(-int64(len(b.Records)))
	}
	if p.isIdle() {
		w.dispatchHeld(p, now)
	}
}

// announceResults wakes all that wait for batches to get their results.
func (w *Writer) announceResults() {
	w.forgetGaps()
	w.completed.Broadcast()
	w.uploader.window.changed.Wake()
}

// awaitInline returns once the earlier batches of an object's routes that went inline have their results. No further ones
// follow them while the object is pending.
func (w *Writer) awaitInline(placed []placedBatch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, b := range placed {
		for b.route.inline > 0 {
			w.completed.Wait()
		}
	}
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
	for ctx.Err() == nil && w.isPending(log, producerID, last) {
		w.completed.Wait()
	}
	return ctx.Err()
}

// isPending reports whether a batch of an idempotent producer, up to that serial, may still lack its result.
func (w *Writer) isPending(log ops.LogRef, producerID int64, serial uint64) bool {
	p := w.routes[routeKey{log: log, producerID: producerID}]
	return p != nil && p.lastCompleted < serial
}

// dispatchHeld dispatches the held batches of a route, once its earlier batches have their results.
func (w *Writer) dispatchHeld(p *route, now time.Time) {
	held := p.held
	p.held = nil
	for _, b := range held {
		w.dispatch(b, now)
	}
	if p.isIdle() {
		delete(w.routes, p.key)
	}
}

// markGap blocks the pending batches of a producer after one of them has failed.
func (w *Writer) markGap(b *Batch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.gaps[producer(b)] = w.lastSerial
}

// isBehindGap reports whether an earlier batch of the same producer was not committed.
func (w *Writer) isBehindGap(b *Batch) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return b.serial <= w.gaps[producer(b)]
}

// forgetGaps unblocks the producers whose pending batches all have their results.
func (w *Writer) forgetGaps() {
	for producer, last := range w.gaps {
		if !w.isPending(producer.log, producer.id, last) {
			delete(w.gaps, producer)
		}
	}
}
