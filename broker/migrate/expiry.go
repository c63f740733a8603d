package migrate

import (
	"context"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Retention waits until a migration is finished. Then it deletes at once what the source had kept in its segments.

// describeExpiry adds to the status of switched topics what finish would cost them. status has the order of topics.
func (c *Controller) describeExpiry(ctx context.Context, topics []*ops.TopicInfo, status []api.MigratingTopic) error {
	if slices.ContainsFunc(status, func(t api.MigratingTopic) bool { return t.Switching || t.Reverting }) {
		return nil // a command is polling
	}
	logs, err := c.logsOf(ctx, filter(topics, hasLeftSource)...)
	if err != nil {
		return err
	}
	starts := map[ops.LogRef]int64{}
	for i, t := range topics {
		for _, l := range logs[t.TopicName] {
			start, err := c.retainedStart(ctx, t.Config, &l)
			if err != nil {
				return err
			}
			if start > l.LogStartOffset {
				starts[ops.LogRef{TopicID: t.TopicID, Partition: l.Partition}] = start
				status[i].Expiring += start - l.LogStartOffset
			}
		}
	}
	if len(starts) == 0 {
		return nil
	}
	behind, err := c.groupsBehind(ctx, starts)
	for i, t := range topics {
		status[i].ExpiringUnread = enumerate(slices.Compact(behind[t.TopicID]), ", ")
	}
	return err
}

// retainedStart estimates where retention would let a log begin. It takes records to be of equal size.
func (c *Controller) retainedStart(ctx context.Context, config map[string]string, l *ops.LogInfo) (int64, error) {
	start := l.LogStartOffset
	if !ops.HasCleanupPolicy(config, "delete") {
		return start, nil
	}
	if limit := topicconfig.RetentionBytes.Of(config); limit >= 0 && l.ByteSize > limit {
		start += int64(float64(l.HighWatermark-start) * float64(l.ByteSize-limit) / float64(l.ByteSize))
	}
	now := c.config.Now().UnixMilli()
	if ms := topicconfig.RetentionMs.Of(config); ms >= 0 && ms < now {
		young, err := c.firstOffsetSince(ctx, l, now-ms)
		return max(start, young), err
	}
	return start, nil
}

// firstOffsetSince returns the end of the log if no record is that late.
func (c *Controller) firstOffsetSince(ctx context.Context, l *ops.LogInfo, timestamp int64) (int64, error) {
	offset, err := c.offsetAt(ctx, l, timestamp, false)
	if offset < 0 {
		offset = l.HighWatermark
	}
	return offset, err
}

// groupsBehind returns, by topic, the groups whose next record would be deleted.
func (c *Controller) groupsBehind(ctx context.Context, starts map[ops.LogRef]int64) (map[store.TopicID][]string, error) {
	behind := map[store.TopicID][]string{}
	for request := (&ops.ListGroupsRequest{BrokerID: -1, Limit: 1000}); ; {
		page, err := c.plane.ListGroups(ctx, request, api.Stale())
		if err != nil {
			return nil, err
		}
		for _, g := range page.Groups {
			positions, err := c.positionsOf(ctx, g)
			if err != nil {
				return nil, err
			}
			for log, offset := range positions {
				if offset >= 0 && offset < starts[log] {
					behind[log.TopicID] = append(behind[log.TopicID], safetext.Name(g.GroupID))
				}
			}
			request.After = g.GroupID
		}
		if !page.More {
			return behind, nil
		}
	}
}

// positionsOf returns the committed offsets of a group, or the start offsets of a share group.
func (c *Controller) positionsOf(ctx context.Context, g ops.GroupInfo) (map[ops.LogRef]int64, error) {
	positions := map[ops.LogRef]int64{}
	if g.Type != ops.ShareGroupType {
		response, err := c.plane.GetOffsets(ctx, &ops.GetOffsetsRequest{Groups: []ops.GroupPartitions{{GroupID: g.GroupID}}}, api.Stale())
		if err != nil {
			return nil, err
		}
		for _, o := range response.Groups[0].Offsets {
			positions[ops.LogRef{TopicID: o.TopicID, Partition: o.Partition}] = o.Offset
		}
		return positions, nil
	}
	for request := (&ops.ListSharePartitionsRequest{GroupID: g.GroupID, Limit: 1000}); ; {
		page, err := c.plane.ListSharePartitions(ctx, request, api.Stale())
		if err != nil {
			return nil, err
		}
		for _, p := range page.Partitions {
			positions[ops.LogRef{TopicID: p.TopicID, Partition: p.Partition}] = p.StartOffset
		}
		if page.Next == "" {
			return positions, nil
		}
		request.After = page.Next
	}
}
