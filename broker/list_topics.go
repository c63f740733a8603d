package broker

import (
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
)

// catchUpTimeout is how long a listing waits for this node to reach the leader's index. After that, the leader lists the topics.
const catchUpTimeout = 100 * time.Millisecond

// listTopics returns the live topics, sorted by name. The caller must not modify them. If the linearizable read fails, listTopics reads
// this node's state: most responses have no field for an error, and a consumer that subscribes by a pattern would give up its partitions.
func (b *Broker) listTopics(ctx context.Context, c *call) ([]*ops.TopicInfo, error) {
	cached, seen, isComplete := b.topics.All()
	if !isComplete {
		return b.readTopics(ctx, c)
	}
	var leader api.Info
	if _, err := b.plane.ListTopics(ctx, &ops.ListTopicsRequest{Limit: 1}, api.Observe(&leader)); err != nil {
		return b.readTopics(ctx, c, api.Stale())
	}
	// The cache is as good as a linearizable read if no topic has changed between its last event and the leader's present index.
	catchingUp, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if !b.plane.IsWatchCurrent(catchingUp, seen, leader.AppliedIndex) {
		return b.readTopics(ctx, c)
	}
	c.reserve(ctx, len(cached), 0)
	return cached, nil
}

// readTopics is listTopics without the cache.
func (b *Broker) readTopics(ctx context.Context, c *call, options ...api.Option) (all []*ops.TopicInfo, err error) {
	for request := (ops.ListTopicsRequest{}); ; {
		page, err := b.plane.ListTopics(ctx, &request, options...)
		if err != nil && options == nil {
			options = []api.Option{api.Stale()}
			continue
		}
		if err != nil {
			b.logger.Warn("kafka: cannot list topics", "error", err)
			return nil, err
		}
		c.reserve(ctx, len(page.Topics), 0)
		for i := range page.Topics {
			if page.Topics[i].DeletedAt < 0 {
				all = append(all, &page.Topics[i])
			}
		}
		request.After = page.Next
		if page.Next == "" {
			slices.SortFunc(all, cluster.CompareNames)
			return all, nil
		}
	}
}

// visibleTopics yields the topics of listTopics that the client may describe, starting at a name. If the topics cannot be listed, it
// closes the connection.
func (b *Broker) visibleTopics(ctx context.Context, c *call, from string) iter.Seq[*ops.TopicInfo] {
	c.recordListing(c.api.needs.topic.Topic)
	all, err := b.listTopics(ctx, c)
	if err != nil { // the client would believe an empty list
		c.conn.Close()
	}
	first, _ := slices.BinarySearchFunc(all, from, func(t *ops.TopicInfo, name string) int { return strings.Compare(t.TopicName, name) })
	return func(yield func(*ops.TopicInfo) bool) {
		for _, t := range all[first:] {
			if c.seesTopic(t.TopicName) && !yield(t) {
				return
			}
		}
	}
}

// logsOf are all partitions of the topics.
func (c *call) logsOf(ctx context.Context, topics []*ops.TopicInfo) []ops.LogRef {
	count := 0
	for _, t := range topics {
		c.reserve(ctx, int(t.Partitions), 0)
		count += int(t.Partitions)
	}
	logs := make([]ops.LogRef, 0, count)
	for _, t := range topics {
		for p := range int32(t.Partitions) {
			logs = append(logs, ops.LogRef{TopicID: t.TopicID, Partition: p})
		}
	}
	return logs
}
