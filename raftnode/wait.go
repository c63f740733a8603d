package raftnode

import (
	"context"
	"sync"
)

// await waits for fn, which calls raft, or until ctx ends: raft leaves some of its
// futures without an answer when it is shut down.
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

// inParallel calls ask for all items at the same time, and returns the answers in their order.
func inParallel[T, A any](items []T, ask func(T) A) []A {
	answers := make([]A, len(items))
	var asking sync.WaitGroup
	for i, item := range items {
		asking.Go(func() { answers[i] = ask(item) })
	}
	asking.Wait()
	return answers
}
