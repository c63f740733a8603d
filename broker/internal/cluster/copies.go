package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Copies holds the topics whose migration is not finished, as the watch has them. The zero value is empty.
type Copies struct {
	mu      sync.RWMutex
	byID    map[store.TopicID]ops.TopicInfo
	changed wake.All
}

// Apply follows an event of the watch.
func (c *Copies) Apply(e *ops.WatchEvent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, updated := len(c.byID), false
	if e.Kind == ops.WatchReset || c.byID == nil {
		c.byID = map[store.TopicID]ops.TopicInfo{}
	}
	for _, id := range e.DeletedTopics {
		delete(c.byID, id)
	}
	for _, t := range e.Topics {
		if t.Migration.Active() && t.DeletedAt < 0 {
			c.byID[t.TopicID], updated = t, true
		} else {
			delete(c.byID, t.TopicID)
		}
	}
	if updated || len(c.byID) != before {
		c.changed.Wake()
	}
}

// TopicLister lists topics page by page.
type TopicLister interface {
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
}

// Load follows a reset of a watch that does not begin with all topics.
func (c *Copies) Load(ctx context.Context, plane TopicLister) error {
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	for request := (&ops.ListTopicsRequest{Limit: 1000}); ; {
		page, err := plane.ListTopics(ctx, request, api.Stale())
		if err != nil {
			return err
		}
		c.Apply(&ops.WatchEvent{Kind: ops.WatchRows, Topics: page.Topics})
		if page.Next == "" {
			return nil
		}
		request.After = page.Next
	}
}

// All returns the copies in order of id.
func (c *Copies) All() []ops.TopicInfo {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.SortedFunc(maps.Values(c.byID), func(a, b ops.TopicInfo) int { return a.TopicID.Compare(b.TopicID) })
}

// Find returns one copy.
func (c *Copies) Find(id store.TopicID) (ops.TopicInfo, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	t, ok := c.byID[id]
	return t, ok
}

// Any reports whether a migration is under way.
func (c *Copies) Any() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.byID) > 0
}

// Changed is closed at the next change. Call it before All.
func (c *Copies) Changed() <-chan struct{} { return c.changed.Next() }
