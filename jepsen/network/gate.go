package network

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
)

// gate is one direction of a link.
type gate struct {
	mu     sync.Mutex
	opened chan struct{} // nil while the gate is open; closed when it opens
	delay  time.Duration
	rate   int       // bytes a second that pass on all connections together, 0: as many as come
	taken  time.Time // until when the bytes that were let in keep a narrow gate busy
}

func (g *gate) shut() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.opened == nil {
		g.opened = make(chan struct{})
	}
}

// open lets everything through at once.
func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.delay, g.rate, g.taken = 0, 0, time.Time{}
	if g.opened != nil {
		close(g.opened)
		g.opened = nil
	}
}

func (g *gate) slow(by time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.delay = by
}

func (g *gate) narrow(rate int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.rate = rate
}

// atOnce is how many bytes are let through at a time. A narrow gate gives each connection its turn
// after some milliseconds.
func (g *gate) atOnce() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.rate == 0 {
		return copyBytes
	}
	return min(copyBytes, max(1, g.rate/turnsPerSecond))
}

const turnsPerSecond = 50

// takes is how long n bytes take behind those that were let in before. It is called with mu locked.
func (g *gate) takes(n int) time.Duration {
	if g.rate == 0 {
		return 0
	}
	now := time.Now()
	if g.taken.Before(now) {
		g.taken = now
	}
	g.taken = g.taken.Add(time.Duration(n) * time.Second / time.Duration(g.rate))
	return g.taken.Sub(now)
}

// pass waits until the gate is open, and has let n bytes through; false when the connection is over
// before.
func (g *gate) pass(ctx context.Context, n int) bool {
	g.mu.Lock()
	opened, delay := g.opened, g.delay+g.takes(n)
	g.mu.Unlock()
	if opened != nil && wake.Wait(ctx, opened) != nil {
		return false
	}
	return delay == 0 || sleep.For(ctx, delay) == nil
}

// copyBytes is how much is let through at a time.
const copyBytes = 32 << 10

// copy copies until the source ends, and lets its end pass the gate like its bytes.
func (g *gate) copy(ctx context.Context, to, from net.Conn) {
	buf := make([]byte, copyBytes)
	for {
		n, err := from.Read(buf[:g.atOnce()])
		if !g.pass(ctx, n) {
			return
		}
		if n > 0 {
			if _, err := to.Write(buf[:n]); err != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}
