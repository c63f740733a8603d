package cluster

import (
	"context"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// TopicNamer lists the topics that a request names, each by its name or else by its id.
type TopicNamer interface {
	EachTopic(func(name string, id store.TopicID))
}

// preload reads all topics of the request that a lazy cache lacks in one call, to save a round trip for each. After an error
// the remaining topics are looked up one by one.
func (l *Lookup) preload(ctx context.Context, c *Topics) {
	request := l.Request
	l.Request = nil // once is enough
	var missing []topicRef
	listed := map[topicRef]bool{}
	request.EachTopic(func(name string, id store.TopicID) {
		if ref := refOf(name, id); !listed[ref] && isValidTopicRef(name, id) && c.cached(name, id, 0) == nil {
			missing = append(missing, ref)
			listed[ref] = true
		}
	})
	if len(missing) < 2 {
		return
	}
	for some := range slices.Chunk(missing, max(c.plane.Settings().Limits.Items, 1)) {
		if l.loadAll(ctx, c, some) != nil {
			return
		}
	}
}

// loadAll tries a stale read first, which needs no leader. Only the leader can confirm that a topic does not exist.
func (l *Lookup) loadAll(ctx context.Context, c *Topics, refs []topicRef) error {
	if _, err := c.findAll(ctx, refs, api.Stale()); err != nil {
		return err
	}
	refs = slices.DeleteFunc(refs, func(ref topicRef) bool { return c.cached(ref.name, ref.id, 0) != nil })
	if len(refs) == 0 {
		return nil
	}
	found, err := c.findAll(ctx, refs)
	if err != nil {
		return err
	}
	if l.known == nil {
		l.known = map[topicRef]*ops.TopicInfo{}
	}
	for _, ref := range refs {
		l.known[ref] = found[ref]
	}
	return nil
}

// findAll returns the topics that exist. It caches them unless the watch is ahead of the read, which may then be outdated.
func (c *Topics) findAll(ctx context.Context, refs []topicRef, options ...api.Option) (map[topicRef]*ops.TopicInfo, error) {
	request := &ops.FindTopicsRequest{}
	for _, ref := range refs {
		if ref.name != "" {
			request.TopicNames = append(request.TopicNames, ref.name)
		} else {
			request.TopicIDs = append(request.TopicIDs, ref.id)
		}
	}
	var read api.Info
	response, err := c.plane.FindTopics(ctx, request, append(options, api.Observe(&read))...)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	found := map[topicRef]*ops.TopicInfo{}
	for _, t := range response.Topics {
		found[topicRef{name: t.TopicName}] = &t
		found[topicRef{id: t.TopicID}] = &t
		if int64(read.AppliedIndex) >= c.index {
			c.put(t)
		}
	}
	return found, nil
}
