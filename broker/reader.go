package broker

import (
	"container/list"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/cpnode/cpnode/internal/quiet"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/purger/objectstore"
)

const (
	// readsAtOnce bounds the connections, or files, that reads take however many clients begin at the beginning: the
	// node needs some for itself.
	readsAtOnce = 128
	// readTimeout gives up on a store that stands still.
	readTimeout = time.Minute
)

// reader reads ranges of objects: from memory what this broker wrote or read last, else from
// the store, once however many ask at a time.
type reader struct {
	objects objectstore.Store
	limit   int64
	metrics *metrics
	flights singleflight.Group
	asking  chan struct{} // an item for each read of the store
	failed  quiet.Lines   // by object key: each client that is stuck at one asks again and again

	mu     sync.Mutex
	bytes  int64
	byAge  *list.List                 // of *span, the one used last in front
	byName map[string][]*list.Element // by object key
}

// span is a part of an object.
type span struct {
	key     string
	from    int64
	content []byte // not to be changed
}

func (s *span) holds(from, size int64) bool {
	return s.from <= from && from+size <= s.from+int64(len(s.content))
}

func newReader(objects objectstore.Store, limit int64, m *metrics) *reader {
	return &reader{objects: objects, limit: limit, metrics: m, failed: quiet.Lines{For: time.Minute},
		asking: make(chan struct{}, readsAtOnce), byAge: list.New(), byName: map[string][]*list.Element{}}
}

// row is the records of a batch that was found, which the caller must not change.
func (r *reader) row(ctx context.Context, b *ops.FoundBatch) ([]byte, error) {
	if len(b.Bytes) > 0 {
		return []byte(b.Bytes), nil
	}
	return r.read(ctx, b.ObjectKey, b.ByteOffset, b.ByteSize)
}

// read is [from, from+size) of an object, which the caller must not change.
func (r *reader) read(ctx context.Context, key string, from, size int64) ([]byte, error) {
	if b := r.cached(key, from, size); b != nil {
		r.metrics.cacheHits.Inc()
		return b, nil
	}
	r.metrics.cacheMiss.Inc()
	// The one that reads goes on for the others when its own caller leaves.
	flight := r.flights.DoChan(fmt.Sprintf("%s %d %d", key, from, size), func() (any, error) {
		return r.ask(context.WithoutCancel(ctx), key, from, size)
	})
	select {
	case done := <-flight:
		content, _ := done.Val.([]byte)
		return content, done.Err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (r *reader) ask(ctx context.Context, key string, from, size int64) ([]byte, error) {
	r.asking <- struct{}{}
	defer func() { <-r.asking }()
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	content, err := objectstore.GetRange(ctx, r.objects, key, from, size)
	if err == nil {
		r.add(&span{key, from, content})
	}
	return content, err
}

// keep takes a whole object that was just written: its readers are near the end of the log.
func (r *reader) keep(key string, content []byte) { r.add(&span{key, 0, content}) }

func (r *reader) cached(key string, from, size int64) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.byName[key] {
		if s := e.Value.(*span); s.holds(from, size) {
			r.byAge.MoveToFront(e)
			return s.content[from-s.from:][:size:size]
		}
	}
	return nil
}

func (r *reader) add(s *span) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byName[s.key] = append(r.byName[s.key], r.byAge.PushFront(s))
	r.bytes += int64(len(s.content))
	for r.bytes > r.limit {
		r.drop(r.byAge.Back())
	}
}

// drop needs mu.
func (r *reader) drop(e *list.Element) {
	s := r.byAge.Remove(e).(*span)
	r.bytes -= int64(len(s.content))
	left := slices.DeleteFunc(r.byName[s.key], func(other *list.Element) bool { return other == e })
	if r.byName[s.key] = left; len(left) == 0 {
		delete(r.byName, s.key)
	}
}
