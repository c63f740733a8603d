package broker

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/store"
)

// earliestPendingUpload asks for the first offset that tiered storage lacks. There is no tiering, so there is none.
const earliestPendingUpload = -6

// specialTimestamps has the version of ListOffsets from which each may be asked for.
var specialTimestamps = map[int64]int16{-1: 0, -2: 0, read.MaxTimestamp: 7, -4: 8, -5: 9, earliestPendingUpload: 11}

// listOffsets finds offsets by time, or the ends of logs.
func (b *Broker) listOffsets(ctx context.Context, c *call, r *kmsg.ListOffsetsRequest) *kmsg.ListOffsetsResponse {
	response := kmsg.NewPtrListOffsetsResponse()
	response.Topics = make([]kmsg.ListOffsetsResponseTopic, len(r.Topics))
	pending := b.migrations.NewLookups()
	var lookups []*read.Lookup
	var results []*kmsg.ListOffsetsResponseTopicPartition
	repeated := repeatedPartitions(r)
	epoch := b.leaderEpoch()
	for i := range r.Topics {
		asked := &r.Topics[i]
		topic := &response.Topics[i]
		topic.Topic = asked.Topic
		topic.Partitions = make([]kmsg.ListOffsetsResponseTopicPartition, len(asked.Partitions))
		info, code := b.partition(ctx, c, asked.Topic, store.TopicID{}, 0)
		if info != nil && len(asked.Partitions) > 0 { // partitions may have been added just now
			last := slices.MaxFunc(asked.Partitions, func(x, y kmsg.ListOffsetsRequestTopicPartition) int {
				return cmp.Compare(x.Partition, y.Partition)
			})
			if newer, _ := b.partition(ctx, c, asked.Topic, store.TopicID{}, last.Partition); newer != nil {
				info = newer
			}
		}
		for j, p := range asked.Partitions {
			result := &topic.Partitions[j]
			*result = kmsg.NewListOffsetsResponseTopicPartition()
			result.Partition = p.Partition
			result.Offset = -1
			result.Timestamp = -1
			result.LeaderEpoch = -1
			switch since, known := specialTimestamps[p.Timestamp]; {
			case code == topicDenied:
				result.ErrorCode = code
			case repeated[namedPartition{asked.Topic, p.Partition}]:
				result.ErrorCode = kerr.InvalidRequest.Code
			case p.Timestamp < 0 && (!known || r.Version < since):
				result.ErrorCode = kerr.UnsupportedVersion.Code
			case info == nil:
				result.ErrorCode = code
			case p.Partition < 0 || int64(p.Partition) >= info.Partitions:
				result.ErrorCode = kerr.UnknownTopicOrPartition.Code
			case read.Fence(p.CurrentLeaderEpoch, epoch) != 0:
				result.ErrorCode = read.Fence(p.CurrentLeaderEpoch, epoch)
			case p.Timestamp != earliestPendingUpload:
				lookups = append(lookups, pending.Add(info, p.Partition, p.Timestamp))
				results = append(results, result)
			}
		}
	}
	pending.Resolve(ctx, r.IsolationLevel)
	for i, l := range lookups {
		b.topics.Invalidate(l.Log.TopicID, l.Code)
		results[i].Offset = l.Offset
		results[i].Timestamp = l.Timestamp
		results[i].ErrorCode = l.Code
		if l.Offset >= 0 {
			results[i].LeaderEpoch = l.LeaderEpoch
		}
	}
	return response
}

type namedPartition struct {
	topic string
	index int32
}

// repeatedPartitions is true for those that a request names more than once.
func repeatedPartitions(r *kmsg.ListOffsetsRequest) map[namedPartition]bool {
	repeated := map[namedPartition]bool{}
	for i := range r.Topics {
		for _, p := range r.Topics[i].Partitions {
			key := namedPartition{r.Topics[i].Topic, p.Partition}
			_, seen := repeated[key]
			repeated[key] = seen
		}
	}
	return repeated
}
