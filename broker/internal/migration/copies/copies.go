// Package copies keeps the topics whose migration is not finished, current from the control plane's watch.
package copies

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Set holds the copies as the watch has them. The zero value is empty, and safe for concurrent use.
type Set struct {
	// mu guards byID. Only the lock of changed is taken while it is held.
	mu      sync.RWMutex
	byID    map[store.TopicID]watchedCopy
	changed wake.All
}

type watchedCopy struct {
	ops.TopicInfo
	since time.Time // when its state was first seen
}

// Apply follows an event of the watch.
func (c *Set) Apply(e *ops.WatchEvent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := len(c.byID)
	updated := false
	if e.Kind == ops.WatchReset || c.byID == nil {
		c.byID = map[store.TopicID]watchedCopy{}
	}
	for _, id := range e.DeletedTopics {
		delete(c.byID, id)
	}
	for _, t := range e.Topics {
		if t.Migration.Active() && t.DeletedAt < 0 {
			c.put(t)
			updated = true
		} else {
			delete(c.byID, t.TopicID)
		}
	}
	if updated || len(c.byID) != before {
		c.changed.Wake()
	}
}

func (c *Set) put(t ops.TopicInfo) {
	known := c.byID[t.TopicID]
	if known.Migration.State != t.Migration.State {
		known.since = time.Now()
	}
	c.byID[t.TopicID] = watchedCopy{t, known.since}
}

// TopicLister lists topics page by page.
type TopicLister interface {
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
}

// loadTimeout bounds the listing of all topics.
const loadTimeout = 5 * time.Second

// Load lists all topics. Call it after the reset of a watch that does not begin with them.
func (c *Set) Load(ctx context.Context, plane TopicLister) error {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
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
func (c *Set) All() []ops.TopicInfo {
	c.mu.RLock()
	defer c.mu.RUnlock()
	all := make([]ops.TopicInfo, 0, len(c.byID))
	for _, t := range c.byID {
		all = append(all, t.TopicInfo)
	}
	slices.SortFunc(all, func(a, b ops.TopicInfo) int { return a.TopicID.Compare(b.TopicID) })
	return all
}

// switchPause is how long a switch normally takes at most.
const switchPause = 5 * time.Second

// AwaitSwitch returns a topic once its switch is no longer pending, so that producers with few retries get no error. A
// switch that takes longer than switchPause holds up nobody: their other topics wait behind it.
func (c *Set) AwaitSwitch(ctx context.Context, topic *ops.TopicInfo) *ops.TopicInfo {
	for topic.Migration.State == ops.StateSwitchPending {
		changed := c.Changed()
		c.mu.RLock()
		current, known := c.byID[topic.TopicID]
		c.mu.RUnlock()
		switch {
		case !known:
			return topic
		case current.Migration.Version > topic.Migration.Version:
			topic = &current.TopicInfo
			continue
		}
		select {
		case <-changed:
		case <-time.After(time.Until(current.since.Add(switchPause))):
			return topic
		case <-ctx.Done():
			return topic
		}
	}
	return topic
}

// StateAge returns for how long a copy has been seen in its present state; zero and false if the watch has not brought it.
func (c *Set) StateAge(id store.TopicID) (time.Duration, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if t, known := c.byID[id]; known {
		return time.Since(t.since), true
	}
	return 0, false
}

// Any reports whether a migration is in progress.
func (c *Set) Any() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.byID) > 0
}

// Changed is closed at the next change. Call it before All.
func (c *Set) Changed() <-chan struct{} { return c.changed.Next() }
