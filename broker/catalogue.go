package broker

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// catalogue is the topics by name and id, as this node's state has them. That may lag: what it
// lacks is asked of the whole cluster, and what it has of a deleted topic, the state refuses.
type catalogue struct {
	plane ControlPlane

	mu     sync.RWMutex
	byName map[string]*ops.TopicInfo
	byID   map[store.TopicID]*ops.TopicInfo
	index  int64    // of the log entry that was heard of last
	moved  wake.All // when that changes
}

func newCatalogue(plane ControlPlane) *catalogue {
	return &catalogue{plane: plane, byName: map[string]*ops.TopicInfo{}, byID: map[store.TopicID]*ops.TopicInfo{}}
}

func (c *catalogue) note(e *ops.WatchEvent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.Kind == ops.WatchReset {
		clear(c.byName)
		clear(c.byID)
	}
	for _, id := range e.DeletedTopics {
		c.drop(id)
	}
	for _, t := range e.Topics {
		c.put(t)
	}
	if e.Kind == ops.WatchChange || e.Kind == ops.WatchResetEnd {
		c.index = e.Index
		c.moved.Wake()
	}
}

// awaitTimeout is how long who changed a topic waits to see it: the change is made anyway.
const awaitTimeout = 5 * time.Second

// await returns when the catalogue has the change of a topic that a log entry made, so that who
// asked for it finds it.
func (c *catalogue) await(ctx context.Context, change api.Info) {
	ctx, cancel := context.WithTimeout(ctx, awaitTimeout)
	defer cancel()
	for {
		c.mu.RLock()
		there, moved := c.index >= int64(change.Index), c.moved.Next()
		c.mu.RUnlock()
		if there || wake.Wait(ctx, moved) != nil {
			return
		}
	}
}

// put and drop need mu.
func (c *catalogue) put(t ops.TopicInfo) {
	if t.DeletedAt >= 0 {
		c.drop(t.TopicID)
		return
	}
	c.byName[t.TopicName], c.byID[t.TopicID] = &t, &t
}

func (c *catalogue) drop(id store.TopicID) {
	if t := c.byID[id]; t != nil {
		delete(c.byID, id)
		if c.byName[t.TopicName] == t {
			delete(c.byName, t.TopicName)
		}
	}
}

// find is a topic by its name or, where that is empty, its id; nil: there is none. One without
// the partition is asked for anew: partitions may have been added.
func (c *catalogue) find(ctx context.Context, name string, id store.TopicID, partition int32) (*ops.TopicInfo, error) {
	c.mu.RLock()
	t := c.byID[id]
	if name != "" {
		t = c.byName[name]
	}
	c.mu.RUnlock()
	if t != nil && int64(partition) < int64(t.Partitions) {
		return t, nil
	}
	return c.current(ctx, name, id)
}

// current is find as the whole cluster sees it, for who changes topics: a name may stand for another one
// by now.
func (c *catalogue) current(ctx context.Context, name string, id store.TopicID) (*ops.TopicInfo, error) {
	r := &ops.DescribeTopicRequest{TopicID: id}
	if name != "" {
		r = &ops.DescribeTopicRequest{TopicName: name}
	} else if id.IsZero() {
		return nil, nil
	}
	found, err := c.plane.DescribeTopic(ctx, r)
	if err != nil || found.Error != ops.None || found.DeletedAt >= 0 {
		return nil, err
	}
	return &found.TopicInfo, nil // the watch will bring it, in the order of the log
}

// refused forgets a topic that the control plane does not have any more, when that is what it says: its
// name may stand for another one, of which this node has not heard yet.
func (c *catalogue) refused(id store.TopicID, code int16) {
	if code == kerr.UnknownTopicOrPartition.Code {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.drop(id)
	}
}

// topic is find for a client, and kerr.TopicAuthorizationFailed where that lacks the right which its request needs.
// A name is judged before it is looked up, so a refusal does not tell whether the topic exists.
func (b *Broker) topic(ctx context.Context, c *call, name string, id store.TopicID, partition int32) (*ops.TopicInfo, error) {
	if name != "" && !c.mayTopic(name) {
		return nil, kerr.TopicAuthorizationFailed
	}
	t, err := b.catalogue.find(ctx, name, id, partition)
	if name == "" && t != nil && !c.mayTopic(t.TopicName) {
		return nil, kerr.TopicAuthorizationFailed
	}
	return t, err
}

// partition is the topic of a partition that a client names, or what to tell the client.
func (b *Broker) partition(ctx context.Context, c *call, name string, id store.TopicID, partition int32) (*ops.TopicInfo, int16) {
	t, err := b.topic(ctx, c, name, id, partition)
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return nil, topicRefused
	case err != nil:
		return nil, kerr.NotLeaderForPartition.Code // which has the client look, and try again
	case t == nil && name == "":
		return nil, kerr.UnknownTopicID.Code
	case t == nil || partition < 0 || int64(partition) >= t.Partitions:
		return nil, kerr.UnknownTopicOrPartition.Code
	}
	return t, 0
}
