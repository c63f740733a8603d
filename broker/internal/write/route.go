package write

import (
	"time"

	"github.com/cpnode/cpnode/ops"
)

// route is how the batches of one partition travel that have no result yet. They are committed in the order in
// which they came, whichever way each takes:
//   - an object is committed after the inline buffers with earlier batches of its partitions;
//   - no batch enters a lane while an earlier one of its partition is in an object, or in the other lane.
//
// So an inline buffer never waits for an object. All of it needs the writer's mu.
type route struct {
	inline, inObjects int     // batches
	lane              *lane   // of the inline ones
	object            *object // that took one last
	// held are batches for a lane behind an object that takes no more, or behind the other lane. They must wait for that
	// commit anyway. If they followed it, a partition that is written steadily would never change its way.
	held    []*Batch
	settled uint64 // the latest ticket that has a result
}

// dispatch sends a batch inline or into an object.
func (w *Writer) dispatch(b *Batch, now time.Time) {
	p := w.routes[b.Log]
	if p == nil {
		p = &route{}
		w.routes[b.Log] = p
	}
	switch l := w.inline.laneFor(b, p, now); {
	case l == nil:
	case p.inObjects == 0 && len(p.held) == 0 && (p.inline == 0 || p.lane == l):
		if w.addInline(l, b) {
			p.inline, p.lane = p.inline+1, l
			if b.claimsLog && b.Latency != ops.LatencyLow {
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
		p.settled = b.ticket
		if o.inline {
			p.inline--
		} else {
			p.inObjects--
		}
		if p.inline+p.inObjects == 0 {
			w.release(b.Log, p, now)
		}
	}
	w.forgetGaps()
	close(o.done)
	w.idle.Broadcast()
}

// release lets go what was held behind the other batches of a partition.
func (w *Writer) release(log ops.LogRef, p *route, now time.Time) {
	held := p.held
	p.held, p.object = nil, nil
	for _, b := range held {
		w.dispatch(b, now)
	}
	if p.inline+p.inObjects == 0 {
		delete(w.routes, log)
	}
}

// markGap keeps what a batch's producer has sent after it from being committed.
func (w *Writer) markGap(b *Batch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.gaps[producer(b)] = w.ticket
}

// isBehindGap says whether an earlier batch of the same producer was not committed.
func (w *Writer) isBehindGap(b *Batch) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return b.ticket <= w.gaps[producer(b)]
}

// forgetGaps lets go of broken producers when all that they had in flight is settled.
func (w *Writer) forgetGaps() {
	for producer, last := range w.gaps {
		if p := w.routes[producer.log]; p == nil || last <= p.settled {
			delete(w.gaps, producer)
		}
	}
}
