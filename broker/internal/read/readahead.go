package read

import (
	"slices"
	"sync"
	"time"
)

const (
	// spansPerPlan are shared among the consumers that are behind, so that none queues many GETs before another's first.
	spansPerPlan, fewestSpans = 512, 4
	// holdFor is how long what was read ahead is kept for a consumer that has stopped fetching.
	holdFor = 5 * time.Second
	// A consumer's read-ahead grows by this factor with each fetch that leaves it behind.
	growth = 4
)

// readAhead is what one consumer has pinned in the cache, and how much it may.
type readAhead struct {
	reader *Reader
	ready  chan struct{} // signalled when an extent is done

	mu        sync.Mutex // held during a request, against expiry
	ahead     int64      // bytes to read beyond a response
	pinned    []*span    // by the present request
	held      []*extent  // from earlier plans
	replaying bool       // it is counted in reader.replays
	expiry    *time.Timer
}

// budget is how much a plan may still pin.
type budget struct {
	bytes int64
	spans int
}

// fairShare divides bytes of the cache among the replays. It leaves a third of their lane for the extent by which each
// crosses its share, and for consumers that arrive.
func (a *readAhead) fairShare(bytes int64) int64 {
	return replayShare(bytes) / 3 * 2 / max(a.reader.replays.Load(), 1)
}

// plan pins spans for the cursors: responseBytes of their rows, and what may be read ahead. The starved cursors get a
// part of that whatever their age.
func (a *readAhead) plan(cursors, starved []*cursor, responseBytes int64) {
	cache := a.reader.cache
	spans, earlier := cache.spansOf(cursors), a.takePins()
	a.setReplaying(slices.ContainsFunc(spans, func(s *span) bool { return !s.live }))
	window := max(min(responseBytes, a.fairShare(cache.capacity)), min(responseBytes+a.ahead, a.fairShare(cache.limit)), 1)
	replay := budget{window, max(spansPerPlan/int(max(a.reader.replays.Load(), 1)), fewestSpans)}
	tail := budget{max(responseBytes, 1), spansPerPlan}
	p := planner{readAhead: a}

	// First what is partly sent: otherwise a row that takes four responses could be read four times.
	held := make(map[*extent]bool, len(earlier))
	for _, e := range earlier {
		held[e] = true
	}
	for _, s := range spans {
		if s.head && !s.live && held[s.cached] {
			p.pin(s, &replay)
		}
	}
	turns := budget{window/4 + 1, replay.spans/4 + 1}
	before := turns
	for _, c := range starved {
		for _, r := range c.rows {
			p.pin(r.span, &turns)
		}
	}
	replay.bytes -= before.bytes - turns.bytes
	for _, s := range spans {
		if s.live {
			p.pin(s, &tail)
		} else {
			p.pin(s, &replay)
		}
	}
	cache.unpin(earlier...)
}

type planner struct {
	*readAhead
	replay, tail shortage
}

// shortage is what a plan has met in one lane.
type shortage struct {
	full   bool // a span found no memory
	queued bool // a span waits for it
}

// pin pins a span if the budget is not spent. When memory is short, one head queues for it, so every consumer advances in the
// order of arrival. From then on only heads are pinned: a consumer that waits must not hold what it cannot send.
func (p *planner) pin(s *span, b *budget) {
	if s == nil || s.extent != nil || b.bytes <= 0 || b.spans <= 0 && s.cached == nil {
		return
	}
	lane := &p.replay
	if s.live {
		lane = &p.tail
	}
	if lane.full && !s.head || lane.queued && s.cached == nil {
		return
	}
	if s.extent = p.reader.cache.pin(s, false, p.ready); s.extent == nil {
		lane.full = true
		if s.head && !lane.queued {
			lane.queued, s.extent = true, p.reader.cache.pin(s, true, p.ready)
		}
	}
	if s.extent == nil {
		return
	}
	p.pinned = append(p.pinned, s)
	b.spans--
	if s.live {
		b.bytes -= s.wanted
	} else { // the other replays probably want the rest of a wide span
		b.bytes -= max(s.wanted, (s.to-s.from)/max(p.reader.replays.Load(), 1))
	}
}

// takePins hands all pins to the caller.
func (a *readAhead) takePins() []*extent {
	all := a.held
	for _, s := range a.pinned {
		all = append(all, s.extent)
	}
	a.held, a.pinned = nil, nil
	return all
}

// settle ends a fetch that has sent so many bytes. The consumer keeps the extents with rows that are still to be sent.
func (a *readAhead) settle(sent int64, behind bool) {
	if len(a.pinned) == 0 {
		a.release()
		return
	}
	var used, unused []*extent
	for _, s := range a.pinned {
		if s.unsent > 0 {
			unused = append(unused, s.extent)
		} else {
			used = append(used, s.extent)
		}
	}
	a.reader.cache.unpin(used...)
	a.pinned, a.held = nil, a.reader.cache.retain(unused)
	a.ahead = min(growth*max(a.ahead, sent), a.fairShare(a.reader.cache.limit))
	if !behind {
		a.ahead = 0
	}
	if len(a.held) == 0 && !a.replaying {
		return
	}
	if a.expiry == nil {
		a.expiry = time.AfterFunc(holdFor, a.expire)
	}
	a.expiry.Reset(holdFor)
}

func (a *readAhead) expire() {
	if a.mu.TryLock() { // else a fetch is under way, which settles
		defer a.mu.Unlock()
		a.release()
	}
}

// release unpins everything.
func (a *readAhead) release() {
	a.reader.cache.unpin(a.takePins()...)
	a.setReplaying(false)
	a.ahead = 0
	if a.expiry != nil {
		a.expiry.Stop()
	}
}

func (a *readAhead) setReplaying(now bool) {
	switch {
	case now && !a.replaying:
		a.reader.replays.Add(1)
	case !now && a.replaying:
		a.reader.replays.Add(-1)
	}
	a.replaying = now
}
