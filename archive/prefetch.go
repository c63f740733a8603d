package archive

import (
	"cmp"
	"context"
	"io"
	"sync"

	"golang.org/x/sync/semaphore"
)

// A restore reads thousands of small objects, each of which takes tens of milliseconds.
const (
	prefetchObjects = 64
	prefetchBytes   = 24 << 20
)

// wanted is an object, and a bound on its size.
type wanted struct {
	key  string
	size int64
}

func (w wanted) weight() int64 { return min(w.size, prefetchBytes) }

// fetcher reads objects ahead of their use, and returns them in order.
type fetcher struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	memory  *semaphore.Weighted
	queue   chan *fetch
}

type fetch struct {
	wanted
	done    chan struct{}
	content []byte
	err     error
}

func (b bucket) prefetch(ctx context.Context, objects []wanted) *fetcher {
	f := &fetcher{memory: semaphore.NewWeighted(prefetchBytes), queue: make(chan *fetch, prefetchObjects)}
	f.ctx, f.cancel = context.WithCancel(ctx)
	f.running.Go(func() {
		defer close(f.queue)
		for _, w := range objects {
			if f.memory.Acquire(f.ctx, w.weight()) != nil {
				return
			}
			next := &fetch{wanted: w, done: make(chan struct{})}
			f.running.Go(func() {
				defer close(next.done)
				next.content, next.err = b.getWithRetries(f.ctx, w.key, w.size)
			})
			select {
			case f.queue <- next:
			case <-f.ctx.Done():
				return
			}
		}
	})
	return f
}

// next returns the content of the next object, or io.EOF after the last.
func (f *fetcher) next() ([]byte, error) {
	next, ok := <-f.queue
	if !ok {
		return nil, cmp.Or(f.ctx.Err(), io.EOF)
	}
	<-next.done
	f.memory.Release(next.weight())
	return next.content, next.err
}

func (f *fetcher) close() {
	f.cancel()
	f.running.Wait()
}
