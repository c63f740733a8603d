package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

type deletedRecords = kmsg.DeleteRecordsResponseTopicPartition

// deleteRecords moves log starts forward.
func (b *Broker) deleteRecords(ctx context.Context, c *call, r *kmsg.DeleteRecordsRequest) *kmsg.DeleteRecordsResponse {
	response := kmsg.NewPtrDeleteRecordsResponse()
	response.Topics = make([]kmsg.DeleteRecordsResponseTopic, len(r.Topics))
	var batch partitionBatch[ops.DeleteRecords, deletedRecords]
	for i := range r.Topics {
		asked := &r.Topics[i]
		topic := &response.Topics[i]
		topic.Topic = asked.Topic
		topic.Partitions = make([]deletedRecords, len(asked.Partitions))
		for j, from := range asked.Partitions {
			info, code := b.partition(ctx, c, asked.Topic, store.TopicID{}, from.Partition)
			p := &topic.Partitions[j]
			p.Partition = from.Partition
			p.LowWatermark = -1
			p.ErrorCode = code
			switch {
			case info == nil:
			case info.OffsetsFeed:
				p.ErrorCode = kerr.InvalidTopicException.Code
			case topicconfig.CleanupPolicy.Text(info.Config) == topicconfig.PolicyCompact:
				// As in Kafka: such a topic keeps the last record of each key.
				p.ErrorCode = kerr.PolicyViolation.Code
			case !info.Migration.AcceptsWrites():
				p.ErrorCode = rejectMigrating().code
			default:
				batch.add(ops.DeleteRecords{TopicID: info.TopicID, Partition: from.Partition, Offset: from.Offset}, p)
			}
		}
	}
	batch.run(b.planeLimits().Items, func(logs []ops.DeleteRecords, results []*deletedRecords) error {
		deleted, err := b.plane.DeleteRecords(ctx, &ops.DeleteRecordsRequest{Requests: logs})
		if err != nil {
			return err
		}
		for i, d := range deleted.Responses {
			results[i].ErrorCode = errcode.Of(d.Error)
			results[i].LowWatermark = d.LogStartOffset
		}
		return nil
	}, func(p *deletedRecords, err error) { p.ErrorCode = planeErrorCode(err) })
	for i, topic := range response.Topics {
		for j, p := range topic.Partitions {
			c.audit(p.ErrorCode, ops.ResourceTopic, topic.Topic,
				"topic %q, partition %d, before offset %d", topic.Topic, p.Partition, r.Topics[i].Partitions[j].Offset)
		}
	}
	return response
}
