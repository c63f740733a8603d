package storestall

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

type progressKey struct{}

// Progress is when bytes of a response last arrived. The nil Progress ignores them.
type Progress struct{ at atomic.Pointer[time.Time] }

// ProgressOf is nil unless the context derives from one of WithIdleTimeout.
func ProgressOf(ctx context.Context) *Progress {
	p, _ := ctx.Value(progressKey{}).(*Progress)
	return p
}

// Note records that bytes have just arrived.
func (p *Progress) Note() {
	if p != nil {
		p.at.Store(new(time.Now()))
	}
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

// WithIdleTimeout is like context.WithTimeout, but the limit counts from the last bytes of a response. It calls extended each time
// that this saves the request. With a store that reports no progress, it is a plain time-out.
func WithIdleTimeout(ctx context.Context, limit time.Duration, extended func()) (context.Context, context.CancelFunc) {
	progress := new(Progress)
	progress.Note()
	c := &idleContext{Context: context.WithValue(ctx, progressKey{}, progress), done: make(chan struct{})}
	go func() {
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
				extended()
				timer.Reset(left)
			}
		}
	}()
	return c, func() { c.end(context.Canceled) }
}
