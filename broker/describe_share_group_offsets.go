package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

type (
	shareOffsetsTopic     = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	shareOffsetsPartition = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
)

// describeShareGroupOffsets reads the stored rows, so any broker serves it. As in Kafka, a group that is unknown or of another
// type has no offsets and no error.
func (b *Broker) describeShareGroupOffsets(
	ctx context.Context, c *call, r *kmsg.DescribeShareGroupOffsetsRequest,
) *kmsg.DescribeShareGroupOffsetsResponse {
	response := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	for _, asked := range distinct(r.Groups, func(g *kmsg.DescribeShareGroupOffsetsRequestGroup) string { return g.GroupID }) {
		g := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: asked.GroupID}
		rows, v := b.shareOffsets(ctx, c, asked.GroupID)
		switch {
		case v.code != 0:
			g.ErrorCode = v.code
			g.ErrorMessage = v.message
		case asked.Topics == nil:
			g.Topics = b.allShareOffsets(c, rows)
		default:
			g.Topics = b.namedShareOffsets(ctx, c, asked.Topics, rows)
		}
		response.Groups = append(response.Groups, g)
	}
	return response
}

// admitShareGroup checks what all requests about the offsets of a share group have in common.
func (b *Broker) admitShareGroup(c *call, id string) itemStatus {
	switch {
	case !c.mayGroup(id):
		return itemStatus{groupDenied, c.denialMessage()}
	case !group.ValidID(id):
		return errorStatus(kerr.InvalidGroupID, "a group ID must be at most 1024 bytes of UTF-8")
	}
	return itemStatus{}
}

func (b *Broker) shareOffsets(ctx context.Context, c *call, id string) ([]ops.ShareOffset, itemStatus) {
	if v := b.admitShareGroup(c, id); v.code != 0 {
		return nil, v
	}
	rows, err := b.groups.ShareOffsets(ctx, id)
	if err != nil {
		return nil, errorStatus(kerr.CoordinatorNotAvailable, errcode.Message(err))
	}
	c.reserve(ctx, len(rows), 0)
	return rows, itemStatus{}
}

// allShareOffsets leaves out the topics that the client may not describe.
func (b *Broker) allShareOffsets(c *call, rows []ops.ShareOffset) (topics []shareOffsetsTopic) {
	for _, row := range rows {
		if !c.seesTopic(row.TopicName) {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].TopicID != row.TopicID {
			topics = append(topics, shareOffsetsTopic{Topic: row.TopicName, TopicID: row.TopicID})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, b.describeShareOffset(row))
	}
	return topics
}

func (b *Broker) namedShareOffsets(
	ctx context.Context, c *call, asked []kmsg.DescribeShareGroupOffsetsRequestGroupTopic, rows []ops.ShareOffset,
) (topics []shareOffsetsTopic) {
	stored := make(map[ops.LogRef]ops.ShareOffset, len(rows))
	for _, row := range rows {
		stored[ops.LogRef{TopicID: row.TopicID, Partition: row.Partition}] = row
	}
	for _, each := range asked {
		t := shareOffsetsTopic{Topic: each.Topic}
		info, code := b.offsetPartition(ctx, c, each.Topic, store.TopicID{}, 0)
		if info != nil {
			t.TopicID = info.TopicID
		}
		for _, number := range each.Partitions {
			p := shareOffsetsPartition{Partition: number, StartOffset: -1, Lag: -1}
			if row, ok := stored[ops.LogRef{TopicID: t.TopicID, Partition: number}]; ok {
				p = b.describeShareOffset(row)
			} else if code == topicDenied || code == kerr.CoordinatorLoadInProgress.Code {
				p.ErrorCode = code
			}
			t.Partitions = append(t.Partitions, p)
		}
		topics = append(topics, t)
	}
	return topics
}

func (b *Broker) describeShareOffset(row ops.ShareOffset) shareOffsetsPartition {
	return shareOffsetsPartition{Partition: row.Partition, StartOffset: row.StartOffset, LeaderEpoch: b.leaderEpoch(), Lag: row.Lag}
}
