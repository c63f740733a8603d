// Package memory bounds what the requests of Kafka's clients hold in memory together.
//
// A request has a [Lease], which grows as its bytes arrive, as it is decoded, and as its response is built. A lease
// that finds no room waits, and its connection is not read meanwhile. Three rules keep clients from stopping each other:
//
//   - Requests are in classes with bounds of their own, so producers that wait for the object store, and large
//     requests, leave room for the others. Small writes, which need no object store, have a sixteenth on top.
//   - Each connection has a small [Allowance] outside the pool, so heartbeats and idle fetches never wait.
//   - One lease of each class may exceed the bounds. Otherwise requests that each hold a part of what they need could
//     wait for each other for ever, and one that is larger than the pool would never run.
package memory

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
)

type class int

const (
	produce class = iota
	large
	small
	reserve // for small Produce requests that would wait; it has no queue
	classes
)

const (
	// smallBytes is the largest lease of the class small.
	smallBytes = 128 << 10
	// AllowanceBytes is what the requests of one connection may hold without the pool.
	AllowanceBytes = 8 << 10
)

// Pool is the memory of all requests. Its methods may be called from any goroutine.
type Pool struct {
	limit int64

	// mu guards the fields below, and what each lease holds by class. No other lock of this package is taken while it is held.
	mu        sync.Mutex
	held      [classes]int64
	queues    [classes][]*waiter // first come, first served
	overdrawn [classes]*Lease
}

type waiter struct {
	lease   *Lease
	bytes   int64
	granted chan struct{}
}

// NewPool returns a pool of limit bytes.
func NewPool(limit int64) *Pool { return &Pool{limit: limit} }

// Held is how many bytes are leased from the pool.
func (p *Pool) Held() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.total()
}

// Contended reports whether any request waits for memory.
func (p *Pool) Contended() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queues[produce])+len(p.queues[large])+len(p.queues[small]) > 0
}

func (p *Pool) total() int64 {
	return p.held[produce] + p.held[large] + p.held[small] + p.held[reserve]
}

// fits gives Produce up to three quarters, large requests up to half, and both together all but an eighth.
func (p *Pool) fits(c class, bytes int64) bool {
	eighth := p.limit / 8
	if c == small {
		return p.held[small]+bytes <= eighth || p.total()+bytes <= p.limit
	}
	own := [classes]int64{produce: 6 * eighth, large: 4 * eighth}[c]
	return p.held[c]+bytes <= own && p.held[produce]+p.held[large]+bytes <= 7*eighth && p.total()+bytes <= p.limit
}

// grant gives a lease more bytes if they fit, or if it can be the one of its class that exceeds the bounds.
func (p *Pool) grant(l *Lease, c class, bytes int64) bool {
	if p.overdrawn[c] != l && !p.fits(c, bytes) {
		if p.overdrawn[c] != nil {
			return false
		}
		p.overdrawn[c] = l
	}
	p.held[c] += bytes
	l.held[c] += bytes
	return true
}

func (p *Pool) wake() {
	for c := range classes {
		for len(p.queues[c]) > 0 && p.grant(p.queues[c][0].lease, c, p.queues[c][0].bytes) {
			close(p.queues[c][0].granted)
			p.queues[c][0] = nil
			p.queues[c] = p.queues[c][1:]
		}
	}
}

// Allowance counts what one connection holds outside the pool. Its zero value is ready.
type Allowance struct{ used atomic.Int64 }

// Lease is the memory of one request. One goroutine at a time may grow it. A nil Lease is unlimited.
type Lease struct {
	pool          *Pool
	allowance     *Allowance
	produce       bool
	mayUseReserve bool           // it may use the reserve
	allowed       int64          // bytes from the allowance
	pooled        int64          // bytes from the pool
	held          [classes]int64 // the same by class, under the pool's lock
	holds         atomic.Int32   // calls of Hold that no Release has matched
}

// Lease returns an empty lease for a request of a connection.
func (p *Pool) Lease(allowance *Allowance, isProduce bool) *Lease {
	return &Lease{pool: p, allowance: allowance, produce: isProduce}
}

// SmallWrite lets a Produce request use the reserve, and so overtake those that wait for memory.
func (l *Lease) SmallWrite() { l.mayUseReserve = l.produce }

// Pooled reports whether the lease holds memory that others may wait for.
func (l *Lease) Pooled() bool { return l != nil && l.pooled > 0 }

func (l *Lease) class(more int64) class {
	switch {
	case l.produce:
		return produce
	case l.pooled+more > smallBytes:
		return large
	}
	return small
}

// Grow adds bytes to the lease, and waits until they are available. Its error is that of ctx. Only the goroutine that reads a
// connection may call it: the one that writes would deadlock on memory that only its own progress frees.
func (l *Lease) Grow(ctx context.Context, bytes int64) error {
	if l == nil {
		return nil
	}
	if l.allowance.used.Load()+bytes <= AllowanceBytes {
		l.allowance.used.Add(bytes)
		l.allowed += bytes
		return nil
	}
	c := l.class(bytes)
	p := l.pool
	l.pooled += bytes
	p.mu.Lock()
	if (len(p.queues[c]) == 0 || p.overdrawn[c] == l) && p.grant(l, c, bytes) {
		p.mu.Unlock()
		return nil
	}
	if l.mayUseReserve && p.held[reserve]+bytes <= p.limit/16 {
		p.held[reserve] += bytes
		l.held[reserve] += bytes
		p.mu.Unlock()
		return nil
	}
	w := &waiter{l, bytes, make(chan struct{})}
	p.queues[c] = append(p.queues[c], w)
	p.mu.Unlock()
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queues[c] = slices.DeleteFunc(p.queues[c], func(other *waiter) bool { return other == w })
	p.wake()
	return ctx.Err()
}

// GrowIfIdle adds bytes speculatively, without waiting. It succeeds only while the pool stays at most half full.
func (l *Lease) GrowIfIdle(bytes int64) bool {
	c := l.class(bytes)
	p := l.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.total()+bytes > p.limit/2 || len(p.queues[c]) > 0 || !p.fits(c, bytes) {
		return false
	}
	l.pooled += bytes
	return p.grant(l, c, bytes)
}

// Hold makes the lease outlast one more Release, for a holder that keeps the request's bytes. Any goroutine may call it while the lease
// is held.
func (l *Lease) Hold() {
	if l != nil {
		l.holds.Add(1)
	}
}

// Release gives back all that the lease holds, unless it has another holder. It may grow again afterwards.
func (l *Lease) Release() {
	if l == nil || l.holds.Add(-1) >= 0 {
		return
	}
	l.holds.Store(0)
	l.allowance.used.Add(-l.allowed)
	l.allowed = 0
	if l.pooled == 0 {
		return
	}
	p := l.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range classes {
		p.held[c] -= l.held[c]
		if p.overdrawn[c] == l {
			p.overdrawn[c] = nil
		}
	}
	l.pooled = 0
	l.held = [classes]int64{}
	p.wake()
}
