// Package suspect passes the keys of objects that may be missing or corrupt from the code that failed to read them to the code that
// examines them. A key is only a hint: the leader downloads the object itself before it lists or repairs anything.
package suspect

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/wake"
)

const (
	// maxKeys bounds a queue, because every read fails during an outage of the store.
	maxKeys = 1000
	// repeatAfter is how long a queue ignores a key that was taken from it. A blocked consumer fails several times a second.
	repeatAfter = 15 * time.Second
)

// Queue is a bounded queue of distinct keys. It is safe for concurrent use.
type Queue struct {
	ready chan struct{}

	mu      sync.Mutex
	keys    []string
	takenAt map[string]time.Time
}

// NewQueue returns an empty queue.
func NewQueue() *Queue { return &Queue{ready: make(chan struct{}, 1), takenAt: map[string]time.Time{}} }

// Of returns the queue that the readers of an object store share. If the store has none, Of returns a new queue.
func Of(store any) *Queue {
	if s, ok := store.(interface{ Suspects() *Queue }); ok {
		return s.Suspects()
	}
	return NewQueue()
}

// Add appends a key, unless the key was taken recently. Add never blocks, and drops the key if the queue is full.
func (q *Queue) Add(key string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if time.Since(q.takenAt[key]) >= repeatAfter {
		q.push(key)
	}
}

// PutBack appends a key that was taken and could not be handled. It reports false if the queue is full.
func (q *Queue) PutBack(key string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.push(key)
}

func (q *Queue) push(key string) (isQueued bool) {
	switch {
	case slices.Contains(q.keys, key):
		return true
	case len(q.keys) == maxKeys:
		return false
	}
	q.keys = append(q.keys, key)
	q.Wake()
	return true
}

// Take removes and returns up to limit keys, the oldest first.
func (q *Queue) Take(limit int) []string {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(q.takenAt, func(_ string, at time.Time) bool { return now.Sub(at) >= repeatAfter })
	taken := slices.Clone(q.keys[:min(len(q.keys), limit)])
	q.keys = slices.Delete(q.keys, 0, len(taken))
	for _, key := range taken {
		q.takenAt[key] = now
	}
	if len(q.keys) > 0 {
		q.Wake()
	}
	return taken
}

// Ready receives a value when the queue may have keys. Only one goroutine may wait for it.
func (q *Queue) Ready() <-chan struct{} { return q.ready }

// Wake makes Ready receive a value, even if the queue is empty.
func (q *Queue) Wake() { wake.One(q.ready) }
