package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/broker/internal/upstream"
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
	// The current epoch of an unsealed copy ends where its source does.
	pending := offsetLookups{broker: b}
	sourceEnds := map[ops.LogRef]*read.Lookup{}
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
				if info.Migration.Unsealed() && from.LeaderEpoch == b.leaderEpoch() && sourceEnds[log] == nil {
					sourceEnds[log] = pending.add(info, from.Partition, upstream.Latest)
				}
			}
		}
	}
	b.reader.EpochEnds(ctx, lookups)
	pending.resolve(ctx, 0)
	for i, l := range lookups {
		if end := sourceEnds[l.Log]; end != nil && l.Code == 0 && l.Asked == b.leaderEpoch() {
			l.Code = end.Code
			l.End = max(l.End, end.Offset)
		}
		results[i].ErrorCode = l.Code
		results[i].LeaderEpoch = l.Epoch
		results[i].EndOffset = l.End
	}
	return response
}
