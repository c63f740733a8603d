package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	switchover "github.com/cpnode/cpnode/switch"
	"github.com/cpnode/cpnode/test/framework/must"
)

// readFromEarliest is readBetween for a log whose oldest records expire, and returns its first offset. Like a Kafka
// consumer, it resets to the earliest offset if retention overtakes it.
func (c *cluster) readFromEarliest(ctx context.Context, broker int32, ref ops.LogRef, end int64) (from int64, tiers string) {
	for {
		from = c.earliest(ctx, ref)
		if err := must.Try(func() { tiers = c.readBetween(ctx, broker, ref, from, end) }); !errors.Is(err, errExpired) {
			must.Do(err)
			return from, tiers
		}
	}
}

// readBetween consumes a partition on one broker from an offset to end, and counts the records by tier. Each record
// must appear once, at its offset, unchanged.
func (c *cluster) readBetween(ctx context.Context, broker int32, ref ops.LogRef, offset, end int64) string {
	tiers := map[switchover.Tier]int{}
	for offset < end {
		answer := c.consume(ctx, broker, ref, offset)
		for i, record := range answer.Records {
			want := value(offset + int64(i))
			must.Hold(record == want, "broker %d, offset %d: %q from %s storage, not %q",
				broker, offset+int64(i), record, answer.Tier, want)
		}
		offset += int64(len(answer.Records))
		tiers[answer.Tier] += len(answer.Records)
	}
	var parts []string
	for tier, n := range tiers {
		parts = append(parts, fmt.Sprintf("%d %s", n, tier))
	}
	slices.Sort(parts)
	return strings.Join(parts, ", ")
}

// consume reads some records, and retries until there are any.
func (c *cluster) consume(ctx context.Context, broker int32, ref ops.LogRef, offset int64) consumeAnswer {
	for {
		answer, err := call[consumeAnswer](ctx, c.addr(broker), verbConsume, consumeRequest{ref, offset})
		if !errors.Is(err, errAgain) {
			must.Do(err)
		}
		if len(answer.Records) > 0 {
			return answer
		}
		c.checkAlive()
		must.Hold(sleep.For(ctx, retryPause) == nil, "broker %d, offset %d: no record: %w",
			broker, offset, errors.Join(context.Cause(ctx), err))
	}
}

// readWholeEverywhere consumes the partition on each running broker.
func (c *cluster) readWholeEverywhere(ctx context.Context, ref ops.LogRef, end int64) {
	for _, id := range c.live() {
		tiers := c.readBetween(ctx, id, ref, 0, end)
		c.say("broker %d: offsets 0 to %d read: %s", id, end-1, tiers)
	}
}
