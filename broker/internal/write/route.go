package write

import (
	"time"

	"github.com/cpnode/cpnode/ops"
)

// route tracks the pending batches of one partition. They are committed in arrival order, whichever path each takes:
//   - an object is committed after the inline buffers with earlier batches of its partitions;
//   - no batch enters an inline queue while an earlier one of its partition is in an object, or in the other queue.
//
// So an inline buffer never waits for an object. All fields need the writer's mu.
type route struct {
	inline, inObjects int          // pending batches on each path
	queue             *inlineQueue // of the inline batches
	object            *object      // the last one that got a batch
	// held are inline candidates that wait for a closed object, or for the other queue. They must wait for that commit anyway.
	// If they followed the earlier batches instead, a partition that is written steadily would never change its path.
	held          []*Batch
	lastCompleted uint64 // serial of the latest batch that has a result
}

// dispatch sends a batch inline or into an object.
func (w *Writer) dispatch(b *Batch, now time.Time) {
	p := w.routes[b.Log]
	if p == nil {
		p = &route{}
		w.routes[b.Log] = p
	}
	switch q := w.inline.queueFor(b, p, now); {
	case q == nil:
	case p.inObjects == 0 && len(p.held) == 0 && (p.inline == 0 || p.queue == q):
		if w.addInline(q, b) {
			p.inline, p.queue = p.inline+1, q
			if b.forceInline && b.Latency != ops.LatencyLow {
				w.heldBack.add(b.ClientID, b.Topic, len(b.Records), now)
			}
			return
		}
	case p.inObjects == 0 || p.object != w.open:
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
		p := w.routes[b.Log]
		p.lastCompleted = b.serial
		if o.inline {
			p.inline--
		} else {
			p.inObjects--
		}
		if p.inline+p.inObjects == 0 {
			w.dispatchHeld(b.Log, p, now)
		}
	}
	w.forgetGaps()
	close(o.done)
	w.completed.Broadcast()
}

// dispatchHeld dispatches the held batches of a partition, once its earlier batches have their results.
func (w *Writer) dispatchHeld(log ops.LogRef, p *route, now time.Time) {
	held := p.held
	p.held, p.object = nil, nil
	for _, b := range held {
		w.dispatch(b, now)
	}
	if p.inline+p.inObjects == 0 {
		delete(w.routes, log)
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
		if p := w.routes[producer.log]; p == nil || last <= p.lastCompleted {
			delete(w.gaps, producer)
		}
	}
}
