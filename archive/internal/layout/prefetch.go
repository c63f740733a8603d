package layout

import (
	"cmp"
	"context"
	"io"
	"sync"

	"golang.org/x/sync/semaphore"
)

// These constants limit prefetching. A restore reads thousands of small objects, and each takes tens of milliseconds.
const (
	prefetchObjects = 64
	prefetchBytes   = 24 << 20
)

// Wanted identifies an object to download, with an upper limit on the size.
type Wanted struct {
	Key  string
	Size int64
}

// weight returns how much of the prefetch memory a download reserves. An object larger than prefetchBytes reserves all of the memory,
// because a larger reservation would never be granted.
func (w Wanted) weight() int64 { return min(w.Size, prefetchBytes) }

// Fetcher reads objects ahead of their use, and returns them in order.
type Fetcher struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	memory  *semaphore.Weighted
	queue   chan *fetch
}

type fetch struct {
	Wanted
	done    chan struct{}
	content []byte
	err     error
}

// Prefetch starts downloading objects in the background. The downloads run ahead of the caller by up to prefetchObjects objects and
// prefetchBytes of memory, and Next returns the objects in order. The caller must close the result.
func (b Bucket) Prefetch(ctx context.Context, objects []Wanted) *Fetcher {
	f := &Fetcher{memory: semaphore.NewWeighted(prefetchBytes), queue: make(chan *fetch, prefetchObjects)}
	f.ctx, f.cancel = context.WithCancel(ctx)
	f.running.Go(func() {
		defer close(f.queue)
		for _, w := range objects {
			if f.memory.Acquire(f.ctx, w.weight()) != nil {
				return
			}
			next := &fetch{Wanted: w, done: make(chan struct{})}
			f.running.Go(func() {
				defer close(next.done)
				next.content, next.err = b.GetWithRetries(f.ctx, w.Key, w.Size)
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

// Next returns the content of the next object, or io.EOF after the last.
func (f *Fetcher) Next() ([]byte, error) {
	next, ok := <-f.queue
	if !ok {
		return nil, cmp.Or(f.ctx.Err(), io.EOF)
	}
	<-next.done
	f.memory.Release(next.weight())
	return next.content, next.err
}

// Close cancels the downloads, and waits until they have stopped.
func (f *Fetcher) Close() {
	f.cancel()
	f.running.Wait()
}
