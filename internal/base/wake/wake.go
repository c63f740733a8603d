// Package wake tells goroutines that there is something new to look at.
package wake

import (
	"context"
	"sync"
)

// One wakes the goroutine that reads ch, a channel of one element, now or when it next waits. It never blocks.
func One(ch chan<- struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// Wait returns nil once ch has something or is closed, or the error of ctx if that ends before.
func Wait[T any](ctx context.Context, ch <-chan T) error {
	select {
	case <-ch:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// All wakes any number of goroutines. Its zero value is ready.
type All struct {
	mu   sync.Mutex
	next chan struct{} // nil while nobody waits
}

// Next is closed by the next Wake. Call it before looking, so that no change is missed.
func (a *All) Next() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.next == nil {
		a.next = make(chan struct{})
	}
	return a.next
}

// Wake wakes those who wait.
func (a *All) Wake() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.next != nil {
		close(a.next)
		a.next = nil
	}
}
