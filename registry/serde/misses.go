package serde

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/cpnode/cpnode/internal/base/longlock"
)

const (
	// missBurst lookups may fail in a row, and after them one in each missInterval.
	missBurst    = 100
	missInterval = 100 * time.Millisecond
)

var errNotListed = errors.New("not looked up: many schema ids of these records are unknown to the registry, which does not list this id")

// misses bounds the lookups that fail. Binary records that begin with a zero byte may each name another id, and a
// request for each would slow a reader down to the registry's pace. Beyond the bound, the ids that the registry lists
// are still looked up, so that real schemas among false ones are found.
type misses struct {
	mu       longlock.Mutex
	paidAt   time.Time // when the failures so far no longer count
	listed   map[int]bool
	listedAt time.Time
}

func (m *misses) add(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.paidAt.Before(now) {
		m.paidAt = now
	}
	m.paidAt = m.paidAt.Add(missInterval)
}

// mayLookUp holds the lock while it lists, so that concurrent callers share one list.
func (c *Client) mayLookUp(ctx context.Context, key schemaKey) bool {
	m, now := &c.misses, c.cache.now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.paidAt.Sub(now) <= (missBurst-1)*missInterval {
		return true
	}
	if now.Sub(m.listedAt) >= retryAfter {
		all, _ := c.AllSchemas(sr.WithParams(ctx, sr.ShowDeleted)) // without a list, only the bound applies
		m.listed, m.listedAt = map[int]bool{}, now
		for _, schema := range all {
			m.listed[schema.ID] = true
		}
	}
	return m.listed[key.id]
}
