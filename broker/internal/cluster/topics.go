package cluster

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/singleflight"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// TopicPlane is what Topics needs of the control plane.
type TopicPlane interface {
	DescribeTopic(context.Context, *ops.DescribeTopicRequest, ...api.Option) (*ops.DescribeTopicResponse, error)
	FindTopics(context.Context, *ops.FindTopicsRequest, ...api.Option) (*ops.FindTopicsResponse, error)
	Settings() ops.Settings
}

// Topics caches the topics of this node's state by name and id. That state may lag, which is safe: a miss is looked up
// linearizably, and the control plane rejects operations on a topic that is deleted but still cached.
type Topics struct {
	plane TopicPlane
	// lazy is set if the watch does not begin with all topics. The cache then holds only those that were requested.
	lazy  bool
	loads singleflight.Group

	// mu guards the fields below. It is not held during a call to the control plane.
	mu     sync.RWMutex
	byName map[string]*ops.TopicInfo
	byID   map[store.TopicID]*ops.TopicInfo
	// invalid has the topics that Find must look up again. They stay in the maps, so that All omits no topic.
	invalid map[store.TopicID]bool
	// sorted returns the result of All. It is nil after a change.
	sorted      func() []*ops.TopicInfo
	isResetting bool
	index       int64    // of the last event applied
	moved       wake.All // woken when index changes
}

// NewTopics returns an empty cache, which Apply fills. A lazy one holds only the topics that were asked for, and loads
// those of a request in one call.
func NewTopics(plane TopicPlane, lazy bool) *Topics {
	return &Topics{
		plane: plane, lazy: lazy,
		byName: map[string]*ops.TopicInfo{}, byID: map[store.TopicID]*ops.TopicInfo{}, invalid: map[store.TopicID]bool{},
	}
}

// Apply updates the cache from an event of the watch.
func (c *Topics) Apply(e *ops.WatchEvent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.Kind == ops.WatchReset || (e.Kind == ops.WatchResetEnd && c.lazy) { // a topic loaded during the reset may have missed changes
		clear(c.byName)
		clear(c.byID)
		clear(c.invalid)
		c.sorted = nil
	}
	c.isResetting = e.Kind == ops.WatchReset || e.Kind == ops.WatchRows
	for _, id := range e.DeletedTopics {
		c.drop(id)
	}
	for _, t := range e.Topics {
		if !c.lazy || c.byID[t.TopicID] != nil || c.byName[t.TopicName] != nil {
			c.put(t)
		}
	}
	if e.Kind == ops.WatchChange || e.Kind == ops.WatchResetEnd {
		c.index = e.Index
		c.moved.Wake()
	}
}

// All returns the live topics as of the event with the returned index, sorted by name. Callers share the result, and must not modify it.
// ok is false if the cache does not hold all topics.
func (c *Topics) All() (topics []*ops.TopicInfo, index uint64, ok bool) {
	c.mu.Lock()
	if c.lazy || c.isResetting {
		c.mu.Unlock()
		return nil, 0, false
	}
	if c.sorted == nil {
		unsorted := slices.AppendSeq(make([]*ops.TopicInfo, 0, len(c.byName)), maps.Values(c.byName))
		c.sorted = sync.OnceValue(func() []*ops.TopicInfo {
			slices.SortFunc(unsorted, CompareNames)
			return unsorted
		})
	}
	sorted := c.sorted
	index = uint64(c.index)
	c.mu.Unlock()
	return sorted(), index, true // sorts without the lock, which every Produce and Fetch request needs
}

// CompareNames orders topics by name.
func CompareNames(x, y *ops.TopicInfo) int { return strings.Compare(x.TopicName, y.TopicName) }

// awaitTimeout bounds the wait for a committed change to reach this node's state.
const awaitTimeout = 5 * time.Second

// Await returns when the cache has a change, so that the client that made it reads its own write.
func (c *Topics) Await(ctx context.Context, change api.Info) {
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	for {
		c.mu.RLock()
		moved := c.moved.Next()
		there := c.index >= int64(change.Index)
		c.mu.RUnlock()
		if there || wake.Wait(ctx, moved) != nil {
			return
		}
	}
}

// put and drop need mu.
func (c *Topics) put(t ops.TopicInfo) {
	if t.DeletedAt >= 0 {
		c.drop(t.TopicID)
		return
	}
	c.byName[t.TopicName] = &t
	c.byID[t.TopicID] = &t
	delete(c.invalid, t.TopicID)
	c.sorted = nil
}

func (c *Topics) drop(id store.TopicID) {
	if t := c.byID[id]; t != nil {
		delete(c.byID, id)
		delete(c.invalid, id)
		c.sorted = nil
		if c.byName[t.TopicName] == t {
			delete(c.byName, t.TopicName)
		}
	}
}

// Find returns a topic by name or, if that is empty, by id; nil if there is none. A cached topic without
// the partition is looked up again, since partitions may have been added.
func (c *Topics) Find(ctx context.Context, name string, id store.TopicID, partition int32) (*ops.TopicInfo, error) {
	return new(Lookup).Find(ctx, c, name, id, partition)
}

// load reads a topic into a lazy cache with a stale read, which concurrent callers share. It returns nil if that state lacks
// the topic or the partition.
func (c *Topics) load(ctx context.Context, name string, id store.TopicID, partition int32) (*ops.TopicInfo, error) {
	loaded, err, _ := c.loads.Do(name+"/"+string(id[:]), func() (any, error) {
		if t := c.cached(name, id, 0); t != nil {
			return t, nil
		}
		var read api.Info
		t, err := c.describe(ctx, name, id, api.Stale(), api.Observe(&read))
		c.mu.Lock()
		defer c.mu.Unlock()
		if t != nil && int64(read.AppliedIndex) >= c.index { // otherwise the watch may have skipped a newer change
			c.put(*t)
		}
		return t, err
	})
	if t := loaded.(*ops.TopicInfo); t != nil && int64(partition) < t.Partitions {
		return t, nil
	}
	return nil, err
}

func (c *Topics) cached(name string, id store.TopicID, partition int32) *ops.TopicInfo {
	c.mu.RLock()
	defer c.mu.RUnlock()
	t := c.byID[id]
	if name != "" {
		t = c.byName[name]
	}
	if t == nil || c.invalid[t.TopicID] || int64(partition) >= t.Partitions {
		return nil
	}
	return t
}

// Current is a linearizable Find, for requests that change a topic: its name may belong to a new topic by now.
func (c *Topics) Current(ctx context.Context, name string, id store.TopicID) (*ops.TopicInfo, error) {
	if !isValidTopicRef(name, id) {
		return nil, nil
	}
	return c.describe(ctx, name, id)
}

func (c *Topics) describe(ctx context.Context, name string, id store.TopicID, options ...api.Option) (*ops.TopicInfo, error) {
	r := &ops.DescribeTopicRequest{TopicID: id}
	if name != "" {
		r = &ops.DescribeTopicRequest{TopicName: name}
	}
	found, err := c.plane.DescribeTopic(ctx, r, options...)
	if err != nil || found.Error != ops.None || found.DeletedAt >= 0 {
		return nil, err
	}
	return new(found.TopicInfo), nil // not cached here: the watch delivers it in log order
}

// Invalidate makes Find look up a topic again if code reports that the topic no longer exists. Its name may belong to a new topic that
// this node has not seen yet.
func (c *Topics) Invalidate(id store.TopicID, code int16) {
	if code != kerr.UnknownTopicOrPartition.Code {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lazy {
		c.drop(id)
	} else if c.byID[id] != nil {
		c.invalid[id] = true
	}
}
