package broker

import (
	"cmp"
	"context"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// listTopics returns the live topics, sorted by name. If the linearizable read fails, it reads this node's state: most
// responses have no field for an error, and a consumer that subscribes by a pattern would give up its partitions.
func (b *Broker) listTopics(ctx context.Context, c *call) (all []ops.TopicInfo, err error) {
	var options []api.Option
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
		all = append(all, slices.DeleteFunc(page.Topics, func(t ops.TopicInfo) bool { return t.DeletedAt >= 0 })...)
		request.After = page.Next
		if page.Next == "" {
			slices.SortFunc(all, func(x, y ops.TopicInfo) int { return cmp.Compare(x.TopicName, y.TopicName) })
			return all, nil
		}
	}
}

// visibleTopics returns those of listTopics that the client may describe. If they cannot be listed, it closes the connection.
func (b *Broker) visibleTopics(ctx context.Context, c *call) []ops.TopicInfo {
	c.recordListing(c.api.needs.topic.Topic)
	all, err := b.listTopics(ctx, c)
	if err != nil { // the client would believe an empty list
		c.conn.Close()
	}
	return slices.DeleteFunc(all, func(t ops.TopicInfo) bool { return !c.seesTopic(t.TopicName) })
}

// logsOf are all partitions of the topics.
func (c *call) logsOf(ctx context.Context, topics []ops.TopicInfo) (logs []ops.LogRef) {
	for i := range topics {
		c.reserve(ctx, int(topics[i].Partitions), 0)
		for p := range int32(topics[i].Partitions) {
			logs = append(logs, ops.LogRef{TopicID: topics[i].TopicID, Partition: p})
		}
	}
	return logs
}
