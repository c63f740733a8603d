package storestall

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

type progressKey struct{}

// maxTransferTime bounds a transfer that makes progress.
const maxTransferTime = 3 * time.Minute

// Progress is when bytes of a transfer last moved. The nil Progress ignores them.
type Progress struct {
	at    atomic.Pointer[time.Time]
	outer *Progress // of the context that this one's derives from
}

// WithProgress returns a context whose requests note their progress in p too.
func WithProgress(ctx context.Context, p *Progress) context.Context {
	p.outer = ProgressOf(ctx)
	return context.WithValue(ctx, progressKey{}, p)
}

// ProgressOf is nil unless the context derives from one of WithProgress or WithIdleTimeout.
func ProgressOf(ctx context.Context) *Progress {
	p, _ := ctx.Value(progressKey{}).(*Progress)
	return p
}

// Note records that bytes have just moved.
func (p *Progress) Note() {
	for ; p != nil; p = p.outer {
		p.at.Store(new(time.Now()))
	}
}

// Within reports whether bytes have moved in the last period.
func (p *Progress) Within(period time.Duration) bool {
	at := p.at.Load()
	return at != nil && time.Since(*at) < period
}

// idleContext has a done channel of its own, so that the contexts derived from it get its error too. A canceled one would not
// do, because a request that was canceled does not count as a failure of the store.
type idleContext struct {
	context.Context
	done chan struct{}
	once sync.Once
	err  error // set before done is closed
}

func (c *idleContext) Done() <-chan struct{} { return c.done }

func (c *idleContext) Err() error {
	select {
	case <-c.done:
		return c.err
	default:
		return nil
	}
}

func (c *idleContext) end(err error) {
	c.once.Do(func() {
		c.err = err
		close(c.done)
	})
}

// WithIdleTimeout is like context.WithTimeout, but the limit counts from the last bytes that moved, for up to three
// minutes in all. With a store that reports no progress, it is a plain time-out.
func WithIdleTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	progress := new(Progress)
	progress.Note()
	ctx, cancel := context.WithTimeout(ctx, maxTransferTime)
	c := &idleContext{Context: WithProgress(ctx, progress), done: make(chan struct{})}
	go func() {
		defer cancel()
		timer := time.NewTimer(limit)
		defer timer.Stop()
		for {
			select {
			case <-c.done:
				return
			case <-ctx.Done():
				c.end(ctx.Err())
			case <-timer.C:
				left := limit - time.Since(*progress.at.Load())
				if left <= 0 {
					c.end(context.DeadlineExceeded)
					return
				}
				timer.Reset(left)
			}
		}
	}()
	return c, func() { c.end(context.Canceled) }
}
