package kafka

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// quietPlacement counts a sample of the quiet topics' records by where their brokers have put them.
type quietPlacement struct{ all, besideBulk, inline int64 }

// watchPlacement takes samples in the counted period. It skips one that fails, as it may while the leader changes.
func (c *companyRun) watchPlacement(ctx, running context.Context) error {
	for sleep.For(running, c.minute/2) == nil {
		if !c.clock.isCounting.Load() {
			continue
		}
		if found, err := c.newBatches(ctx); err == nil {
			c.placement.add(found, c.bulk.name)
		}
	}
	return nil
}

// newBatches returns the batches of the bulk and the quiet topics that are committed in the next second, long before they are merged.
// Each of the two requests reads one state, so the result has all of an object's batches in those topics, or none.
func (c *companyRun) newBatches(ctx context.Context) (found []ops.FoundBatch, _ error) {
	request := &ops.FindBatchesRequest{FetchMaxBytes: math.MaxInt32, Inline: true}
	for _, t := range slices.Concat([]*companyTopic{c.bulk}, c.quietTopics) {
		for partition := range int32(t.partitions) {
			// The response to an offset beyond the end has the high watermark.
			request.Requests = append(request.Requests,
				ops.FindBatches{TopicID: t.id, Partition: partition, StartingOffset: math.MaxInt64, MaxPartitionFetchBytes: math.MaxInt32})
		}
	}
	ends, err := c.plane.FindBatches(ctx, request)
	if err != nil {
		return nil, err
	}
	for i, end := range ends.Responses {
		request.Requests[i].StartingOffset = end.HighWatermark
	}
	if err := sleep.For(ctx, time.Second); err != nil {
		return nil, err
	}
	added, err := c.plane.FindBatches(ctx, request)
	if err != nil {
		return nil, err
	}
	for _, partition := range added.Responses {
		found = append(found, partition.Batches...)
	}
	return found, nil
}

func (p *quietPlacement) add(found []ops.FoundBatch, bulkTopic string) {
	hasBulk := map[string]bool{}
	for _, b := range found {
		if b.TopicName == bulkTopic {
			hasBulk[b.ObjectKey] = true
		}
	}
	for _, b := range found {
		if b.TopicName == bulkTopic {
			continue
		}
		records := b.LastOffset - b.BaseOffset + 1
		p.all += records
		switch {
		case len(b.Bytes) > 0:
			p.inline += records
		case hasBulk[b.ObjectKey]:
			p.besideBulk += records
		}
	}
}
