package kafka

import (
	"context"
	"sync"
	"time"
)

// abandonTimeout bounds the wait for clients whose cluster may not answer any more.
const abandonTimeout = 30 * time.Second

// closers end the clients that run in the background.
type closers struct {
	mu  sync.Mutex
	all []func()
}

// add registers a function for Abandon. It returns that function for the client's regular end; it runs only once.
func (c *closers) add(closer func()) func() {
	c.mu.Lock()
	defer c.mu.Unlock()
	closer = sync.OnceFunc(closer)
	c.all = append(c.all, closer)
	return closer
}

// Abandon ends the writers, members and loads that still run, so that what they have in flight is recorded as unknown.
// An operation enters the history when it ends. Without this, the history of a run that fails midway has records that
// were read and that nobody sent, which the checker reports as violations.
func (c *Clients) Abandon() {
	var closing sync.WaitGroup
	c.closers.mu.Lock()
	for _, closer := range c.closers.all {
		closing.Go(closer)
	}
	c.closers.mu.Unlock()
	ctx, closed := context.WithTimeout(context.Background(), abandonTimeout)
	go func() {
		defer closed()
		closing.Wait()
	}()
	<-ctx.Done()
}
