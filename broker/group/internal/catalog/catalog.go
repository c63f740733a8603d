// Package catalog caches the existing topics for a group coordinator, so that heartbeats need not query the control plane.
//
// A [Catalog] is empty until first used. The catalog then lists the topics once, and follows the watch, which is the control plane's stream
// of changes. The watch may lag behind what an earlier coordinator knew, so call [Catalog.Current] before revoking a partition.
package catalog

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group/internal/partition"
	"github.com/cpnode/cpnode/internal/base/longlock"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Plane is the part of the control plane that a catalog needs.
type Plane interface {
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
	DescribeTopic(context.Context, *ops.DescribeTopicRequest, ...api.Option) (*ops.DescribeTopicResponse, error)
}

// Entry is a topic with its partition count. Topic is nil if the topic does not exist.
type Entry struct {
	*partition.Topic
	Partitions int32
	// Migrating is set for a copy of another cluster's topic. The flag may stay set after the migration.
	Migrating bool
}

// Catalog is a cache of topics. A Catalog is safe for concurrent use.
type Catalog struct {
	plane Plane
	// loading is held while the topics are listed, so that concurrent callers share one listing. loading is taken before mu.
	loading longlock.Mutex
	changes chan struct{}

	// mu guards the fields below and the content of the table. mu is not held during a call to the control plane.
	mu      sync.Mutex
	table   *table // nil until needed
	changed map[string]bool
	unknown bool // any topic may have changed
}

// table holds the topics of one listing, plus the changes since then.
type table struct {
	byName map[string]Entry
	names  map[store.TopicID]string
	all    []Entry // a cached list of the entries; nil after a change
	// touched holds the topics that the watch has updated during the listing, which must not overwrite them. The map is nil afterwards.
	touched map[store.TopicID]bool
}

// maxChanged is the maximum number of topic names that are remembered for Changes.
const maxChanged = 10_000

// New returns an empty catalog.
func New(plane Plane) *Catalog {
	return &Catalog{plane: plane, changes: make(chan struct{}, 1), changed: map[string]bool{}}
}

// Apply updates the catalog with an event from the watch.
func (c *Catalog) Apply(e *ops.WatchEvent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.table == nil:
		return
	// The watch may have missed changes, so the next read lists the topics again.
	case e.Kind == ops.WatchReset || e.Kind == ops.WatchResetEnd:
		c.table = nil
		c.unknown = true
	default:
		for _, id := range e.DeletedTopics {
			// DeletedAt is 0 here, and any non-negative value marks a topic as deleted.
			c.apply(&ops.TopicInfo{TopicID: id, TopicName: c.table.names[id]})
		}
		for i := range e.Topics {
			c.apply(&e.Topics[i])
		}
	}
	if c.unknown || len(c.changed) > 0 {
		wake.One(c.changes)
	}
}

// apply updates the table with one topic from the watch. If the topic was created, deleted or expanded, apply also records the name for
// Changes. After too many names, c.unknown reports that any topic may have changed. The caller must hold c.mu.
func (c *Catalog) apply(info *ops.TopicInfo) {
	t := c.table
	if t.touched != nil {
		// A listing is in progress, and must not overwrite this newer information.
		t.touched[info.TopicID] = true
	}
	name := t.names[info.TopicID]
	// A group may hold partitions of a topic that was never in the table, so every deletion counts as a change.
	if e := entryOf(info); e.Topic == nil || name != e.Name || t.byName[name].Partitions != e.Partitions {
		t.put(info.TopicID, e)
		if c.unknown = c.unknown || len(c.changed) >= maxChanged; !c.unknown {
			c.changed[name] = true
			c.changed[info.TopicName] = true
		}
	}
}

func entryOf(t *ops.TopicInfo) Entry {
	if t.DeletedAt >= 0 {
		return Entry{}
	}
	return Entry{&partition.Topic{ID: t.TopicID, Name: t.TopicName}, int32(t.Partitions), t.Migration.Active()}
}

// put replaces the entry of a topic id, and evicts any other topic with the same name. An empty entry deletes the topic.
func (t *table) put(id store.TopicID, e Entry) {
	delete(t.byName, t.names[id])
	delete(t.names, id)
	t.all = nil
	if e.Topic == nil {
		return
	}
	if other, ok := t.byName[e.Name]; ok {
		delete(t.names, other.ID)
	}
	t.byName[e.Name] = e
	t.names[id] = e.Name
}

// Changed returns a channel that is signalled when Changes has something to return.
func (c *Catalog) Changed() <-chan struct{} { return c.changes }

// Changes returns the names of the topics that were created, deleted or expanded since the last call. If unknown is true, any topic may
// have changed.
func (c *Catalog) Changes() (names []string, unknown bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// apply records a topic's old and new names, and one of the names is empty for a new or deleted topic.
	delete(c.changed, "")
	names = slices.Collect(maps.Keys(c.changed))
	unknown = c.unknown
	c.unknown = false
	clear(c.changed)
	return names, unknown
}

// Named returns the entries of the named topics that exist.
func (c *Catalog) Named(ctx context.Context, names []string) (found []Entry, err error) {
	err = c.read(ctx, func(t *table) {
		for _, name := range names {
			if e, ok := t.byName[name]; ok {
				found = append(found, e)
			}
		}
	})
	return found, err
}

// All returns every topic, in any order. The list is built under the catalog's lock, and is shared by all callers until a topic changes, so
// the caller must not change the list.
func (c *Catalog) All(ctx context.Context) (all []Entry, err error) {
	err = c.read(ctx, func(t *table) {
		if t.all == nil {
			t.all = slices.Collect(maps.Values(t.byName))
		}
		all = t.all
	})
	return all, err
}

// Current reads one topic from the control plane, by name, or by id if name is empty. The read is linearizable and bypasses the cache,
// which may lag. The entry is empty if the topic does not exist, or if no topic could have the name or id.
func (c *Catalog) Current(ctx context.Context, name string, id store.TopicID) (Entry, error) {
	if (name != "" && ops.CheckTopicName(name) != nil) || (name == "" && id.IsZero()) {
		return Entry{}, nil
	}
	found, err := c.plane.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: name, TopicID: id})
	if err != nil || found.Error != ops.None {
		return Entry{}, err
	}
	return entryOf(&found.TopicInfo), nil
}

// read loads the table if necessary, and calls do with the table under the lock.
func (c *Catalog) read(ctx context.Context, do func(*table)) error {
	t, err := c.load(ctx)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.table != t {
		return errors.New("the topic watch was reset")
	}
	do(t)
	return nil
}

// load returns the table, and first lists the topics if the table is missing or incomplete.
func (c *Catalog) load(ctx context.Context) (*table, error) {
	c.loading.Lock()
	defer c.loading.Unlock()
	c.mu.Lock()
	t := c.table
	// touched is nil once a listing has completed.
	if t != nil && t.touched == nil {
		c.mu.Unlock()
		return t, nil
	}
	t = &table{byName: map[string]Entry{}, names: map[store.TopicID]string{}, touched: map[store.TopicID]bool{}}
	c.table = t
	c.mu.Unlock()
	for request := new(ops.ListTopicsRequest); ; {
		page, err := c.plane.ListTopics(ctx, request)
		if err != nil {
			return nil, err
		}
		c.add(t, page)
		request.After = page.Next
		if page.Next == "" {
			return t, nil
		}
	}
}

// add adds one page of the topic listing to a table. Topics that the watch has updated since the listing began (touched) are skipped. The
// last page marks the table as complete.
func (c *Catalog) add(t *table, page *ops.ListTopicsResponse) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range page.Topics {
		if info := &page.Topics[i]; !t.touched[info.TopicID] {
			t.put(info.TopicID, entryOf(info))
		}
	}
	if page.Next == "" {
		t.touched = nil
	}
}
