package broker

import (
	"time"

	"github.com/cpnode/cpnode/ops"
)

// way is how the batches of one partition travel that have no answer yet. They are committed in the order in
// which they came, whichever way each takes:
//   - an object is committed after the inline buffers with earlier batches of its partitions;
//   - no batch goes inline while an earlier one of its partition is in an object.
//
// So an inline buffer never waits for an object. All of it needs the writer's mu.
type way struct {
	inline, inObjects int     // batches
	object            *object // that took one last
	// held are small batches behind an object that takes no more. They must wait for its commit anyway. If they
	// began the next object, a partition that is written steadily would never come back from the bucket.
	held    []*waiting
	settled uint64 // the latest ticket that has an answer
}

// route sends a batch on its way.
func (w *writer) route(b *waiting, now time.Time) {
	p := w.ways[b.log]
	if p == nil {
		p = &way{}
		w.ways[b.log] = p
	}
	if w.inline.suits(b) && w.inline.isOpen(now) {
		if p.inObjects == 0 && w.addInline(b) {
			p.inline++
			return
		}
		if p.inObjects > 0 && p.object != w.open {
			p.held = append(p.held, b)
			return
		}
	}
	for _, earlier := range p.held {
		w.addToObject(earlier, p)
	}
	p.held = nil
	w.addToObject(b, p)
}

// arrived notes that all batches of an object or an inline buffer have their answers.
func (w *writer) arrived(o *object) {
	now := time.Now()
	for _, b := range o.batches {
		p := w.ways[b.log]
		if p.settled = b.ticket; o.inline {
			p.inline--
		} else {
			p.inObjects--
		}
		if p.inObjects == 0 {
			w.release(b.log, p, now)
		}
	}
	w.forgetBroken()
	close(o.over)
	w.idle.Broadcast()
}

// release lets go what was held behind the objects of a partition.
func (w *writer) release(log ops.LogRef, p *way, now time.Time) {
	held := p.held
	p.held, p.object = nil, nil
	for _, b := range held {
		w.route(b, now)
	}
	if p.inline+p.inObjects == 0 {
		delete(w.ways, log)
	}
}

// breakAt keeps what a batch's producer has sent after it from being committed.
func (w *writer) breakAt(b *waiting) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.broken[producer(b)] = w.ticket
}

// isBehindGap says whether an earlier batch of the same producer was not committed.
func (w *writer) isBehindGap(b *waiting) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return b.ticket <= w.broken[producer(b)]
}

// forgetBroken lets go of broken producers when all that they had under way is settled.
func (w *writer) forgetBroken() {
	for producer, last := range w.broken {
		if p := w.ways[producer.log]; p == nil || last <= p.settled {
			delete(w.broken, producer)
		}
	}
}
