package cluster

import (
	"context"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// leaderLookups is how many topics of one request are read from the leader. The others are read from this node's
// state, once it has caught up with those reads: that is as linearizable, and costs no round trip.
const leaderLookups = 8

// Lookup resolves the topics of one request, each at most once. Its zero value is ready, for one goroutine at a time.
type Lookup struct {
	// Request is optional. If the cache lacks one of its topics, all of them are looked up in one call.
	Request TopicNamer

	known map[topicRef]*ops.TopicInfo // nil: there is no such topic
	index uint64                      // applied index of the leader's latest response
	err   error                       // after a failure the rest of the request fails without waiting again
}

// topicRef has a name or else an id.
type topicRef struct {
	name string
	id   store.TopicID
}

// Find is [Topics.Find].
func (l *Lookup) Find(ctx context.Context, c *Topics, name string, id store.TopicID, partition int32) (*ops.TopicInfo, error) {
	if t := c.cached(name, id, partition); t != nil {
		return t, nil
	}
	if c.lazy && l.Request != nil {
		l.preload(ctx, c)
		return l.Find(ctx, c, name, id, partition)
	}
	if _, known := l.known[refOf(name, id)]; c.lazy && !known && l.err == nil && isValidTopicRef(name, id) {
		var t *ops.TopicInfo
		if t, l.err = c.load(ctx, name, id, partition); t != nil {
			return t, nil
		}
	}
	return l.Current(ctx, c, name, id)
}

func refOf(name string, id store.TopicID) topicRef {
	if name != "" {
		return topicRef{name: name}
	}
	return topicRef{id: id}
}

// Current is [Topics.Current]: it sees everything that was committed before the request arrived.
func (l *Lookup) Current(ctx context.Context, c *Topics, name string, id store.TopicID) (*ops.TopicInfo, error) {
	ref := refOf(name, id)
	if t, ok := l.known[ref]; ok || !isValidTopicRef(name, id) {
		return t, nil
	}
	if l.err != nil {
		return nil, l.err
	}
	var read api.Info
	options := []api.Option{api.Observe(&read)}
	if len(l.known) >= leaderLookups && l.index > 0 {
		options = append(options, api.Stale(), api.MinIndex(l.index))
	}
	t, err := c.describe(ctx, name, id, options...)
	l.err = err
	if err != nil {
		return nil, err
	}
	if l.known == nil {
		l.known = map[topicRef]*ops.TopicInfo{}
	}
	l.index = max(l.index, read.AppliedIndex)
	l.known[ref] = t
	return t, nil
}

// LoadCurrent reads many topics in few calls, so that Current needs no call for each of them. After an error, Current fails.
func (l *Lookup) LoadCurrent(ctx context.Context, c *Topics, names []string) {
	if len(names) <= leaderLookups {
		return
	}
	if l.known == nil {
		l.known = make(map[topicRef]*ops.TopicInfo, len(names))
	}
	// A batch is small enough for the limit of a request's size, even if all names have the maximum length.
	const batchSize = 1000
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return ops.CheckTopicName(name) != nil })
	for batch := range slices.Chunk(names, min(max(c.plane.Settings().Limits.Items, 1), batchSize)) {
		found, err := c.plane.FindTopics(ctx, &ops.FindTopicsRequest{TopicNames: batch})
		if err != nil {
			l.err = err
			return
		}
		for _, name := range batch {
			l.known[topicRef{name: name}] = nil
		}
		for i := range found.Topics {
			l.known[topicRef{name: found.Topics[i].TopicName}] = &found.Topics[i]
		}
	}
}

// isValidTopicRef reports whether a topic can have that name or, without one, that id.
func isValidTopicRef(name string, id store.TopicID) bool {
	if name == "" {
		return !id.IsZero()
	}
	return ops.CheckTopicName(name) == nil
}
