package objectstore

import (
	"context"
	"io"
	"sync/atomic"
)

// Lazy is a store that is opened on first use, and again on each use until that succeeds. Its user can therefore
// start while the object store is unavailable.
type Lazy struct {
	open   func(context.Context) (Store, error)
	turn   chan struct{}         // a lock that respects contexts: holds a token while free
	opened atomic.Pointer[Store] // is set by who has the turn
}

var _ Store = (*Lazy)(nil)

// NewLazy returns a store that calls open on first use.
func NewLazy(open func(context.Context) (Store, error)) *Lazy {
	l := &Lazy{open: open, turn: make(chan struct{}, 1)}
	l.turn <- struct{}{}
	return l
}

// Ready opens the store if necessary. It returns the error of opening, or that of ctx.
func (l *Lazy) Ready(ctx context.Context) error {
	_, err := l.get(ctx)
	return err
}

func (l *Lazy) get(ctx context.Context) (Store, error) {
	select {
	case <-l.turn:
		defer func() { l.turn <- struct{}{} }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if s := l.current(); s != nil {
		return s, nil
	}
	s, err := l.open(ctx)
	if err != nil {
		return nil, err
	}
	l.opened.Store(&s)
	return s, nil
}

// current returns the store without waiting: nil unless it is open.
func (l *Lazy) current() Store {
	if s := l.opened.Load(); s != nil {
		return *s
	}
	return nil
}

// List implements Store.
func (l *Lazy) List(ctx context.Context, prefix, after string, fn func(Object) bool) error {
	s, err := l.get(ctx)
	if err != nil {
		return err
	}
	return s.List(ctx, prefix, after, fn)
}

// Stat implements Store.
func (l *Lazy) Stat(ctx context.Context, key string) (Object, error) {
	s, err := l.get(ctx)
	if err != nil {
		return Object{}, err
	}
	return s.Stat(ctx, key)
}

// Get implements Store.
func (l *Lazy) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	s, err := l.get(ctx)
	if err != nil {
		return nil, err
	}
	return s.Get(ctx, key)
}

// Put implements Store.
func (l *Lazy) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	s, err := l.get(ctx)
	if err != nil {
		return err
	}
	return s.Put(ctx, key, body, size)
}

// Delete implements Store. If the store cannot be opened, every key fails.
func (l *Lazy) Delete(ctx context.Context, keys []string) []error {
	s, err := l.get(ctx)
	if err != nil {
		return failAll(len(keys), err)
	}
	return s.Delete(ctx, keys)
}

// Close implements Store.
func (l *Lazy) Close() error {
	if s := l.current(); s != nil {
		return s.Close()
	}
	return nil
}
