package main

import (
	"context"
	"fmt"
	"math"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// keptBytes is approximately what the endless topic retains.
	keptBytes = 60 << 10
	// writtenRows is the number of batches that are written, in steps of stepRows.
	writtenRows = 600
	stepRows    = 150
	// openSegmentRows exceeds the number of batches in one segment. The batches of the open segment cannot be pruned yet.
	openSegmentRows = 120
)

// writtenForEver shows why a partition can be written for years: its batches are copied to remote segments and pruned
// from the control plane, whose rows stay bounded, and the leader expires the oldest segments.
func (c *cluster) writtenForEver(ctx context.Context) {
	p := c.registerTopic(ctx, &ops.RegisterPartitionsRequest{TopicName: "events", Diskless: true,
		Config: map[string]string{"remote.storage.enable": "true", "retention.bytes": fmt.Sprint(keptBytes)}}, 1)
	for written := 0; written < writtenRows; written += stepRows {
		p.send(ctx, 10*stepRows, 10)
		c.until(ctx, "the batches of all rolled segments are pruned", func() {
			rows := c.rows(ctx, p.ref)
			must.Hold(rows <= openSegmentRows, "the control plane holds %d batches", rows)
		})
	}
	c.say("%d batches written; the control plane holds %d of them", writtenRows, c.rows(ctx, p.ref))
	c.until(ctx, "the oldest records have expired", func() { must.Hold(c.earliest(ctx, p.ref) > 0, "the log starts at 0") })
	for _, id := range c.live() {
		from, tiers := c.readFromEarliest(ctx, id, p.ref, p.next.Load())
		c.say("broker %d: offsets %d (EARLIEST) to %d read: %s", id, from, p.next.Load()-1, tiers)
	}
	c.deleteTopic(ctx, p.ref)
}

// rows returns the number of a partition's batches in the control plane.
func (c *cluster) rows(ctx context.Context, ref ops.LogRef) int {
	info := must.Get(c.client.GetLogInfo(ctx, &ops.GetLogInfoRequest{Requests: []ops.LogRef{ref}}))
	for start := info.Responses[0].LogStartOffset; ; {
		found := must.Get(c.client.FindBatches(ctx, &ops.FindBatchesRequest{FetchMaxBytes: math.MaxInt32, Requests: []ops.FindBatches{
			{TopicID: ref.TopicID, Partition: ref.Partition, StartingOffset: start, MaxPartitionFetchBytes: math.MaxInt32}}}))
		if answer := &found.Responses[0]; answer.Error != ops.OffsetOutOfRange {
			return len(answer.Batches)
		}
		start = found.Responses[0].LogStartOffset // it was pruned meanwhile
	}
}

func (c *cluster) earliest(ctx context.Context, ref ops.LogRef) int64 {
	const earliest = -2
	answer := must.Get(c.client.ListOffsets(ctx, &ops.ListOffsetsRequest{
		Requests: []ops.ListOffset{{TopicID: ref.TopicID, Partition: ref.Partition, Timestamp: earliest}},
	}))
	return answer.Responses[0].Offset
}
