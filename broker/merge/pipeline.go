package merge

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

const (
	putsAtOnce = 8
	// swapsBehind is how many jobs may be stored and still wait for their swaps.
	swapsBehind = 4
)

// pipeline carries out jobs in order. While one is read, the one before is put, and earlier ones
// are swapped. Successive jobs fill the buffer from opposite ends.
type pipeline struct {
	cycle      *cycle
	ctx        context.Context
	deferSwaps bool // keep the objects for the caller to swap

	fromEnd   bool
	lastBytes int64         // of the buffer that the last job takes
	lastPut   chan struct{} // closed when it needs them no more
	stored    chan []*object
	ended     chan struct{}

	held []*object // the caller's once ended is closed
	// mu guards err. No other lock of this package is taken while it is held.
	mu  sync.Mutex
	err error // the first
}

func (c *cycle) newPipeline(ctx context.Context, hold bool) *pipeline {
	p := &pipeline{cycle: c, ctx: ctx, deferSwaps: hold, lastPut: make(chan struct{}),
		stored: make(chan []*object, swapsBehind), ended: make(chan struct{})}
	close(p.lastPut)
	go func() {
		defer close(p.ended)
		for objects := range p.stored {
			if p.deferSwaps || p.recordError(nil) != nil {
				p.held = append(p.held, objects...)
			} else {
				_ = p.recordError(c.swapAll(ctx, objects)) // add and finish return it
			}
		}
	}()
	return p
}

// recordError notes an error, if any, and returns the first.
func (p *pipeline) recordError(err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = cmp.Or(p.err, err)
	return p.err
}

// add returns when the job is read and its puts have begun.
func (p *pipeline) add(j *job) error {
	if err := p.recordError(nil); err != nil || len(j.runs) == 0 {
		return err
	}
	m := p.cycle.merger
	began := m.worker.Clock.Now()
	bytes, err := p.read(j)
	<-p.lastPut
	if err := cmp.Or(p.recordError(nil), err); err != nil {
		return err
	}
	objects := m.layOut(j, p.cycle.maxItems)
	put := make(chan struct{})
	p.fromEnd = !p.fromEnd
	p.lastBytes = bytes
	p.lastPut = put
	go func() {
		defer close(put)
		_ = p.recordError(m.putAll(p.ctx, objects)) // the next add, or finish, returns it
		p.stored <- objects
	}()
	return p.cycle.throttle(p.ctx, j.bytes, began)
}

// throttle waits until a job of the given size has lasted its minDuration.
func (c *cycle) throttle(ctx context.Context, bytes int64, began time.Time) error {
	clock := c.merger.worker.Clock
	if rest := c.minDuration(bytes) - clock.Since(began); rest > 0 {
		return sleep.By(ctx, clock, rest)
	}
	return nil
}

// read returns how much of the buffer the job takes.
func (p *pipeline) read(j *job) (bytes int64, err error) {
	m := p.cycle.merger
	memory, err := m.buffer.get(m.sizes.buffer, m.worker.Clock.Now())
	if err != nil {
		return 0, err
	}
	gets := m.transfer.NewGets(p.ctx)
	for _, e := range j.extents(m.sizes.buffer) {
		at := bytes
		bytes += e.Size()
		if p.fromEnd {
			at = m.sizes.buffer - bytes
		}
		if bytes+p.lastBytes > m.sizes.buffer {
			<-p.lastPut
		}
		if !gets.Start(&e, memory[at:at+e.Size()]) {
			break
		}
	}
	if err := gets.Wait(); err != nil {
		return 0, fmt.Errorf("reading records to merge: %w", err)
	}
	return bytes, nil
}

// finish waits for all puts and swaps. err is the caller's error, and does not stop the swaps of stored objects. It returns
// the objects whose swaps were deferred, or deletes them after an error.
func (p *pipeline) finish(err error) ([]*object, error) {
	<-p.lastPut
	close(p.stored)
	<-p.ended
	if err = p.recordError(err); err != nil {
		p.cycle.merger.discardAll(p.ctx, p.held)
		return nil, err
	}
	return p.held, nil
}

func (m *Merger) putAll(ctx context.Context, objects []*object) error {
	var puts errgroup.Group
	puts.SetLimit(putsAtOnce)
	for _, o := range objects {
		if o.request.FileSize > 0 {
			puts.Go(func() error { return m.transfer.Put(ctx, o.request.ObjectKey, &o.body, o.request.FileSize) })
		}
	}
	return puts.Wait()
}

// swapAll commits objects in order, and deletes those that the control plane rejects.
func (c *cycle) swapAll(ctx context.Context, objects []*object) error {
	m := c.merger
	for i, o := range objects {
		var info api.Info
		response, err := m.swapper.Commit(ctx, &o.request, api.Observe(&info))
		if err != nil {
			m.discardAll(ctx, objects[i:])
			return err
		}
		m.swapIndex.Store(max(m.swapIndex.Load(), info.Index))
		if !c.recordSwap(o, response) {
			m.discardAll(ctx, objects[i:i+1])
		}
	}
	return nil
}

func (m *Merger) discardAll(ctx context.Context, objects []*object) {
	var discards errgroup.Group
	discards.SetLimit(rewrite.GetsAtOnce)
	for _, o := range objects {
		if o.request.FileSize > 0 {
			discards.Go(func() error {
				m.swapper.Discard(ctx, o.request.ObjectKey)
				return nil
			})
		}
	}
	_ = discards.Wait() // each has logged its own failure
}

// recordSwap counts the result of a swap, and reports whether any row is in the object now. Damage counts only if its row
// still existed: an object is also missing when another broker has merged it.
func (c *cycle) recordSwap(o *object, response *ops.MergeBatchesResponse) (used bool) {
	m := c.merger
	t := Totals{}
	for i, b := range o.request.Batches {
		if response.Batches[i].Error != ops.None {
			t.Refused++
			continue
		}
		c.swapped++
		if b.ByteOffset != rewrite.None {
			t.Merged++
			t.Replaced += b.Replaced
			t.Objects = 1
			t.Bytes = o.request.FileSize
		} else if damage := o.damage[i]; damage != nil {
			t.Damaged++
			m.logLimiter.Say("damage", func() {
				m.worker.Logger.Warn("a batch is corrupt or missing; it is left in place and the others are merged around it",
					"error", damage)
			})
		}
	}
	m.metrics.add(t)
	c.totals.add(t)
	return t.Objects > 0
}
