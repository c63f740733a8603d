package listing

import (
	"context"
	"math"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// EachBatch calls fn for each batch of all live topics, log by log in offset order. It holds one page in memory.
func EachBatch(ctx context.Context, client *api.Client, fn func(*ops.FoundBatch)) error {
	all := func(ops.TopicInfo) bool { return true }
	return EachLog(ctx, client, all, func(_ string, l *ops.LogInfo) error { return eachBatchOfLog(ctx, client, l, fn) })
}

// EachLog calls fn for each log of the live topics that wanted accepts.
func EachLog(ctx context.Context, client *api.Client, wanted func(ops.TopicInfo) bool, fn func(topic string, l *ops.LogInfo) error) error {
	topics, err := Topics(ctx, client)
	if err != nil {
		return err
	}
	for _, t := range topics.Topics {
		if t.DeletedAt >= 0 || !wanted(t) {
			continue
		}
		topic, err := client.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicID: t.TopicID})
		if err != nil {
			return err
		}
		for _, l := range topic.Logs {
			if err := fn(t.TopicName, &l); err != nil {
				return err
			}
		}
	}
	return nil
}

func eachBatchOfLog(ctx context.Context, client *api.Client, l *ops.LogInfo, fn func(*ops.FoundBatch)) error {
	inline := false // requested only if a response ends early, because the response then carries the inline records
	for next := l.LogStartOffset; next < l.HighWatermark; {
		response, err := client.FindBatches(ctx, &ops.FindBatchesRequest{FetchMaxBytes: math.MaxInt32,
			MaxBatchesPerPartition: PageRows, Inline: inline, Requests: []ops.FindBatches{
				{TopicID: l.TopicID, Partition: l.Partition, StartingOffset: next, MaxPartitionFetchBytes: math.MaxInt32}}})
		if err != nil {
			return err
		}
		batches := response.Responses[0].Batches
		if len(batches) == 0 && !inline && response.Responses[0].Error == ops.None && next < response.Responses[0].HighWatermark {
			inline = true
			continue
		}
		if len(batches) == 0 { // the log was truncated meanwhile, or ends here
			return nil
		}
		for i := range batches {
			fn(&batches[i])
			next = batches[i].LastOffset + 1
		}
	}
	return nil
}
