package main

import (
	"context"
	"fmt"
	"math"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/must"
)

// The endless topic retains about this many bytes, and may have this many batches in the control plane at a time.
const (
	keptBytes   = 60 << 10
	writtenRows = 600
	boundedRows = 250
)

// writtenForEver shows why a partition can be written for years: its batches are copied to remote segments and pruned
// from the control plane, whose rows stay bounded, and the leader expires the oldest segments.
func (c *cluster) writtenForEver(ctx context.Context) {
	p := c.registerTopic(ctx, &ops.RegisterPartitionsRequest{TopicName: "events", Diskless: true,
		Config: map[string]string{"remote.storage.enable": "true", "retention.bytes": fmt.Sprint(keptBytes)}}, 1)
	most := 0
	for written := 0; written < writtenRows; written += 50 {
		p.send(ctx, 500, 10)
		most = max(most, c.rows(ctx, p.ref))
	}
	must.Hold(most <= boundedRows, "the control plane held %d batches of %d at a time", most, writtenRows)
	c.say("%d batches written; the control plane held %d of them at most", writtenRows, most)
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
