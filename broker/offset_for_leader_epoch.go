package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

type epochEnd = kmsg.OffsetForLeaderEpochResponseTopicPartition

// offsetForLeaderEpoch says where the records of a leader epoch end: all are of epoch 0, so it
// is the end of the log. A client asks when it wonders whether its position was cut off.
func (b *Broker) offsetForLeaderEpoch(ctx context.Context, c *call, r *kmsg.OffsetForLeaderEpochRequest) *kmsg.OffsetForLeaderEpochResponse {
	response := kmsg.NewPtrOffsetForLeaderEpochResponse()
	response.Topics = make([]kmsg.OffsetForLeaderEpochResponseTopic, len(r.Topics))
	var batch partitionBatch[ops.LogRef, epochEnd]
	for i := range r.Topics {
		asked, topic := &r.Topics[i], &response.Topics[i]
		topic.Topic, topic.Partitions = asked.Topic, make([]epochEnd, len(asked.Partitions))
		for j, from := range asked.Partitions {
			info, code := b.partition(ctx, c, asked.Topic, store.TopicID{}, from.Partition)
			topic.Partitions[j] = epochEnd{Partition: from.Partition, ErrorCode: code, LeaderEpoch: -1, EndOffset: -1}
			if info != nil && from.LeaderEpoch == 0 {
				batch.add(ops.LogRef{TopicID: info.TopicID, Partition: from.Partition}, &topic.Partitions[j])
			}
		}
	}
	batch.ask(b.planeLimits().Items, func(logs []ops.LogRef, results []*epochEnd) error {
		found, err := b.plane.GetLogInfo(ctx, &ops.GetLogInfoRequest{Requests: logs})
		if err != nil {
			return err
		}
		for i := range found.Responses {
			if results[i].ErrorCode = errcode.Of(found.Responses[i].Error); results[i].ErrorCode == 0 {
				results[i].LeaderEpoch, results[i].EndOffset = 0, found.Responses[i].HighWatermark
			}
		}
		return nil
	}, func(p *epochEnd, _ error) { p.ErrorCode = kerr.NotLeaderForPartition.Code })
	return response
}
