package main

import (
	"context"
	"math"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// eachBatch calls fn for each batch of all live topics, log by log in the order of offsets. It holds a page at a time.
func eachBatch(ctx context.Context, client *api.Client, fn func(*ops.FoundBatch)) error {
	all := func(ops.TopicInfo) bool { return true }
	return eachLog(ctx, client, all, func(_ string, l *ops.LogInfo) error { return eachBatchOfLog(ctx, client, l, fn) })
}

// eachLog calls fn for each log of the live topics that are wanted.
func eachLog(ctx context.Context, client *api.Client, wanted func(ops.TopicInfo) bool, fn func(topic string, l *ops.LogInfo) error) error {
	topics, err := listTopics(ctx, client)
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
	inline := false // asked for only where an answer ends early: earlier releases refuse the field
	for next := l.LogStartOffset; next < l.HighWatermark; {
		answer, err := client.FindBatches(ctx, &ops.FindBatchesRequest{FetchMaxBytes: math.MaxInt32, MaxBatchesPerPartition: pageRows, Inline: inline, Requests: []ops.FindBatches{
			{TopicID: l.TopicID, Partition: l.Partition, StartingOffset: next, MaxPartitionFetchBytes: math.MaxInt32}}})
		if err != nil {
			return err
		}
		batches := answer.Responses[0].Batches
		if len(batches) == 0 && !inline && answer.Responses[0].Error == ops.None && next < answer.Responses[0].HighWatermark {
			inline = true
			continue
		}
		if len(batches) == 0 { // it was cut meanwhile, or ends here
			return nil
		}
		for i := range batches {
			fn(&batches[i])
			next = batches[i].LastOffset + 1
		}
	}
	return nil
}
