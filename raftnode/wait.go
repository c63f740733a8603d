package raftnode

import (
	"context"
	"sync"
)

// await runs fn in a goroutine, and waits for its result or until ctx is done. It is for calls that wait on a raft
// future, some of which never complete after a shutdown. For the same reason, Close does not wait for that goroutine.
func await(ctx context.Context, fn func() error) error {
	done := make(chan error, 1)
	go func() { done <- fn() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// inParallel calls fn concurrently for all items, and returns the results in the order of the items.
func inParallel[T, A any](items []T, fn func(T) A) []A {
	results := make([]A, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { results[i] = fn(item) })
	}
	wg.Wait()
	return results
}
