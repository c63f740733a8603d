package broker

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// maxDescribedPartitions bounds one response, like Kafka's max.request.partition.size.limit.
const maxDescribedPartitions = 2000

// describeTopicPartitions is Metadata in pages. An empty list of topics means all.
func (b *Broker) describeTopicPartitions(
	ctx context.Context, c *call, r *kmsg.DescribeTopicPartitionsRequest,
) *kmsg.DescribeTopicPartitionsResponse {
	response := kmsg.NewPtrDescribeTopicPartitionsResponse()
	if !hasValidCursor(r) {
		for _, asked := range r.Topics {
			t := kmsg.NewDescribeTopicPartitionsResponseTopic()
			t.Topic = &asked.Topic
			t.ErrorCode = kerr.InvalidRequest.Code
			response.Topics = append(response.Topics, t)
		}
		return response
	}
	page := describedPage{call: c, response: response, view: b.viewOf(ctx, c), epoch: b.leaderEpoch()}
	page.left = min(max(int(r.ResponsePartitionLimit), 1), maxDescribedPartitions)
	c.reserve(ctx, page.left, 0)
	begin := kmsg.NewDescribeTopicPartitionsRequestCursor()
	if r.Cursor != nil {
		begin = *r.Cursor
	}
	if len(r.Topics) == 0 {
		for info := range b.visibleTopics(ctx, c, begin.Topic) {
			if !page.add(info, begin) {
				break
			}
		}
		return response
	}
	slices.SortFunc(r.Topics, func(x, y kmsg.DescribeTopicPartitionsRequestTopic) int { return cmp.Compare(x.Topic, y.Topic) })
	for i := range r.Topics {
		name := r.Topics[i].Topic
		if name < begin.Topic || (i > 0 && name == r.Topics[i-1].Topic) {
			continue
		}
		if page.endsBefore(name, 0) {
			break
		}
		info, err := b.topic(ctx, c, name, store.TopicID{}, 0)
		if err != nil || info == nil {
			t := kmsg.NewDescribeTopicPartitionsResponseTopic()
			t.Topic = &name
			t.ErrorCode = kerr.UnknownTopicOrPartition.Code
			if errors.Is(err, kerr.TopicAuthorizationFailed) {
				t.ErrorCode = topicDenied
			} else if err != nil {
				t.ErrorCode = kerr.LeaderNotAvailable.Code
			} else if ops.CheckTopicName(name) != nil {
				t.ErrorCode = kerr.InvalidTopicException.Code
			}
			response.Topics = append(response.Topics, t)
		} else if !page.add(info, begin) {
			break
		}
	}
	return response
}

// hasValidCursor is false for a cursor that no response to this request can have had.
func hasValidCursor(r *kmsg.DescribeTopicPartitionsRequest) bool {
	if r.Cursor == nil {
		return true
	}
	named := slices.ContainsFunc(r.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) bool { return t.Topic == r.Cursor.Topic })
	return r.Cursor.Partition >= 0 && (named || len(r.Topics) == 0)
}

// describedPage is a response that is being filled.
type describedPage struct {
	call     *call
	response *kmsg.DescribeTopicPartitionsResponse
	view     *cluster.View
	epoch    int32 // leader epoch
	left     int   // partitions
}

// endsBefore reports whether the page is full, and then makes a partition the beginning of the next one.
func (d *describedPage) endsBefore(topic string, partition int32) bool {
	if d.left == 0 {
		d.response.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: topic, Partition: partition}
	}
	return d.left == 0
}

// add adds a topic's partitions, and reports whether there may be room for more.
func (d *describedPage) add(info *ops.TopicInfo, begin kmsg.DescribeTopicPartitionsRequestCursor) bool {
	known := topicMetadata(d.view, d.epoch, info)
	t := kmsg.NewDescribeTopicPartitionsResponseTopic()
	t.Topic = known.Topic
	t.TopicID = known.TopicID
	t.IsInternal = known.IsInternal
	t.AuthorizedOperations = d.call.authorizedOperations(ops.ResourceTopic, info.TopicName)
	for i := range known.Partitions {
		from := &known.Partitions[i]
		if info.TopicName == begin.Topic && from.Partition < begin.Partition {
			continue
		}
		if d.endsBefore(info.TopicName, from.Partition) {
			break
		}
		d.left--
		p := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
		p.Partition = from.Partition
		p.ErrorCode = from.ErrorCode
		p.LeaderID = from.Leader
		p.LeaderEpoch = from.LeaderEpoch
		p.Replicas = from.Replicas
		p.ISR = from.ISR
		// the Java client rejects null
		p.EligibleLeaderReplicas = []int32{}
		p.LastKnownELR = []int32{}
		t.Partitions = append(t.Partitions, p)
	}
	if len(t.Partitions) > 0 || d.response.NextCursor == nil {
		d.response.Topics = append(d.response.Topics, t)
	}
	return d.response.NextCursor == nil
}
