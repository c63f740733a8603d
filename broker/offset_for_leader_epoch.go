package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

type epochEnd = kmsg.OffsetForLeaderEpochResponseTopicPartition

// offsetForLeaderEpoch says where the records of a leader epoch end. A client asks when the epoch has changed, to
// learn whether a restore has truncated the log below its position.
func (b *Broker) offsetForLeaderEpoch(
	ctx context.Context, c *call, r *kmsg.OffsetForLeaderEpochRequest,
) *kmsg.OffsetForLeaderEpochResponse {
	response := kmsg.NewPtrOffsetForLeaderEpochResponse()
	response.Topics = make([]kmsg.OffsetForLeaderEpochResponseTopic, len(r.Topics))
	var lookups []read.EpochLookup
	var results []*epochEnd
	var topics []*ops.TopicInfo // of each lookup
	for i := range r.Topics {
		asked := &r.Topics[i]
		topic := &response.Topics[i]
		topic.Topic = asked.Topic
		topic.Partitions = make([]epochEnd, len(asked.Partitions))
		for j, from := range asked.Partitions {
			info, code := b.partition(ctx, c, asked.Topic, store.TopicID{}, from.Partition)
			topic.Partitions[j] = epochEnd{Partition: from.Partition, ErrorCode: code, LeaderEpoch: -1, EndOffset: -1}
			if info != nil {
				log := ops.LogRef{TopicID: info.TopicID, Partition: from.Partition}
				lookups = append(lookups, read.EpochLookup{Log: log, Current: from.CurrentLeaderEpoch, Asked: from.LeaderEpoch})
				results = append(results, &topic.Partitions[j])
				topics = append(topics, info)
			}
		}
	}
	b.migrations.EpochEnds(ctx, topics, lookups)
	for i, l := range lookups {
		results[i].ErrorCode = l.Code
		results[i].LeaderEpoch = l.Epoch
		results[i].EndOffset = l.End
	}
	return response
}
