package share

import (
	"context"

	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

const (
	// maxBufferBytes is read ahead for one partition: a default window of 1 KiB records.
	maxBufferBytes = 2 << 20
	// firstBufferBytes is read before members have taken any records.
	firstBufferBytes = 64 << 10
	// maxRoundBytes bounds what the feed copies before the members get any of it.
	maxRoundBytes = 8 << 20
)

// feed is the goroutine that fills the buffers of a group. It runs from the first claim until the group is dropped.
type feed struct {
	moved map[ops.LogRef]struct{} // partitions with a new position, or forgotten ones
	wake  chan struct{}
	stop  context.CancelFunc // nil before it runs
}

func (h *Holder) isOverBudget() bool { return h.buffered >= h.config.BufferBytes }

// bufferShare is what each partition may buffer.
func (h *Holder) bufferShare() int64 {
	return max(min(maxBufferBytes, h.config.BufferBytes/max(h.partitions, 1)), 2)
}

// bufferLimit grows with what members take. Otherwise the first partition of a group would be far ahead of the others from
// the start, and the objects that they share would be read twice.
func (p *partition) bufferLimit() int64 {
	return min(p.group.holder.bufferShare(), max(p.buffer.drained, firstBufferBytes))
}

// mayBuffer is false while memory is short, unless a fetch would take the records at once.
func (p *partition) mayBuffer() bool {
	if !p.group.holder.isOverBudget() {
		return true
	}
	for range p.waitingFetches() {
		return p.isLoading() && !p.hasRecords()
	}
	return false
}

// readsAhead reports whether the feed adds to a buffer that has records.
func (p *partition) readsAhead() bool { return p.buffer.bytes < p.bufferLimit()/2 && p.mayBuffer() }

// seek tells the feed where to read: at the lowest available offset that is not buffered, if that is needed next or the buffer
// is half empty.
func (p *partition) seek() {
	if !p.held || p.code != 0 {
		return
	}
	missing := p.buffer.firstMissing(&p.window)
	share := p.bufferLimit()
	to := read.Position{Log: p.log, Offset: missing.first, Limit: missing.next, Report: p.logEnd == unknownOffset}
	if to.Limit != noLimit { // scattered redeliveries are read together
		to.Limit = p.window.end
	}
	isNext := p.buffer.at(p.window.nextAvailable(p.window.start).first) == nil
	if (isNext && p.mayBuffer()) || p.readsAhead() {
		to.MaxBytes = int(max(share-p.buffer.bytes, share/2))
	}
	before := p.position
	if before.Log == to.Log && before.Report == to.Report && (to.MaxBytes == 0) == (before.MaxBytes == 0) &&
		(to.MaxBytes == 0 || (before.Offset == to.Offset && before.Limit >= to.Limit)) {
		return
	}
	p.position = to
	p.group.moveCursor(p.log)
}

func (g *shareGroup) moveCursor(log ops.LogRef) {
	if g.feed.stop == nil {
		ctx, stop := context.WithCancel(g.holder.ctx)
		g.feed = feed{map[ops.LogRef]struct{}{}, make(chan struct{}, 1), stop}
		g.holder.running.Go(func() { g.runFeed(ctx) })
	}
	g.feed.moved[log] = struct{}{}
	wake.One(g.feed.wake)
}

func (g *shareGroup) runFeed(ctx context.Context) {
	h := g.holder
	cursors := h.reader.NewFeed(g.feed.wake)
	defer cursors.Close()
	var portions []read.Portion
	for committed := false; ctx.Err() == nil; {
		h.mu.Lock()
		for i := range portions {
			g.receive(&portions[i], committed)
		}
		committed = g.settings.ReadCommitted
		positions, removed := g.takeMoves()
		room := min(h.config.BufferBytes-h.buffered, maxRoundBytes)
		h.mu.Unlock()
		for _, log := range removed {
			cursors.Remove(log)
		}
		for _, to := range positions {
			cursors.Seek(to)
		}
		portions = cursors.Read(ctx, committed, max(room, 1))
	}
}

func (g *shareGroup) takeMoves() (positions []read.Position, removed []ops.LogRef) {
	for log := range g.feed.moved {
		if p := g.partitions[log]; p != nil && p.position.Log == log {
			positions = append(positions, p.position)
		} else {
			removed = append(removed, log)
		}
	}
	clear(g.feed.moved)
	select {
	case <-g.feed.wake:
	default:
	}
	return positions, removed
}

// receive buffers what the feed has read under an isolation level.
func (g *shareGroup) receive(portion *read.Portion, committed bool) {
	p := g.partitions[portion.Log]
	if p == nil || !p.held {
		return
	}
	if len(portion.Batches) > 0 || portion.Code != 0 { // the feed has paused
		p.position.MaxBytes = 0
	}
	switch {
	case committed != g.settings.ReadCommitted:
		p.position.Report = false // so that seek asks again
	case portion.Code != 0:
		p.position.Report = false
		p.fail(portion.Code)
	default:
		p.logEnd = portion.LogEnd
		p.followLogStart(portion.LogStart)
		if len(portion.Batches) > 0 && p.mayBuffer() {
			p.buffer.put(portion.Batches)
			p.buffer.prune(&p.window)
		}
	}
	p.offer()
}
