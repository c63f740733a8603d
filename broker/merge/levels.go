package merge

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/ops"
)

const (
	// A sweep of level 1 merges minDepth to maxDepth rows of each partition. Memory divided by the
	// depth is the size of a GET, so the depth is low where the windows of level 0 were full.
	minDepth, maxDepth = 6, 32
	// A partition with drainRows in a level is merged by itself, and those with half as many with it:
	// they then stay in step, and share their GETs.
	drainRows = ops.MaxReplaced
	// Level 2 is copied once more only where a partition's rows are smaller than smallRow on
	// average, or more than maxLogRows.
	smallRow, maxLogRows = 256 << 10, 50_000
	// upperBudget is how long a cycle starts jobs at the upper levels: others may be waiting for its turn at level 0.
	upperBudget = takeoverDelay / 4
)

// levelSummary is what a shard holds at one level.
type levelSummary struct {
	// Of the partitions whose oldest row is worth copying:
	layerBytes int64                // the size of one row of each
	rows       [drainRows + 1]int64 // their rows, by how many a partition has
	// Of those that are worth draining:
	longest  int64 // most rows
	draining int64 // how many have half of drainRows
}

// settledLevels is the last look at the upper levels that found nothing to merge.
type settledLevels struct {
	shardPeriod int64                    // numbers the times for which a broker keeps its shard
	oldest      map[partitionRange]int64 // the files that were next at level 0
}

// mergeUpperUnlessSettled saves the two scans of all logs while level 0 stands still, since that is where the rows come from. Rows that
// arrive in another way, or become old enough, wait until the shards move on.
func (c *cycle) mergeUpperUnlessSettled(ctx context.Context, oldest map[partitionRange]int64) (again bool, err error) {
	last := &c.merger.settled
	period := c.turn() / shardTurns
	if c.swapped == 0 && period == last.shardPeriod && maps.Equal(oldest, last.oldest) {
		return false, nil
	}
	*last = settledLevels{}
	if again, err = c.mergeUpper(ctx); err == nil && !again {
		*last = settledLevels{period, oldest}
	}
	return again, err
}

// mergeUpper merges rows of this broker's shard again, and reports whether it merged any or left any.
func (c *cycle) mergeUpper(ctx context.Context) (again bool, err error) {
	m := c.merger
	shard, shards := c.ring.shard(c.turn())
	deadline := m.worker.Clock.Now().Add(upperBudget)
	before := c.swapped
	for level := int32(1); level <= 2; level++ {
		r := ops.FindBatchesToMergeRequest{
			Level: level, Shard: shard, Shards: shards, ByPosition: true, MaxTimestamp: c.maxCommitMs,
		}
		if complete, err := c.mergeLevel(ctx, r, deadline); err != nil || !complete {
			return true, err
		}
	}
	if c.swapped == before {
		m.lag.upper.Store(0)
	}
	return c.swapped > before, nil
}

func (c *cycle) mergeLevel(ctx context.Context, r ops.FindBatchesToMergeRequest, deadline time.Time) (complete bool, err error) {
	r, s, err := c.planLevel(ctx, r)
	if err != nil || s == nil {
		return true, err
	}
	c.merger.lag.upper.CompareAndSwap(0, c.merger.worker.Clock.Now().UnixMilli())
	s.deadline = deadline
	p := c.newPipeline(ctx, false)
	complete, err = c.addJobs(ctx, p, r, *s)
	_, err = p.finish(err)
	return complete, err
}

// planLevel narrows a listing to what is due. Without a selection nothing is.
func (c *cycle) planLevel(ctx context.Context, r ops.FindBatchesToMergeRequest) (ops.FindBatchesToMergeRequest, *selection, error) {
	summary, err := c.summarize(ctx, r)
	if err != nil {
		return r, nil, err
	}
	sharing := max(r.Shards/c.ring.ranges, 1) // shards that read one window of level 0
	if depth := summary.sweepDepth(c.merger.sizes.window, sharing); r.Level == 1 && depth > 0 {
		cut, err := c.findCut(ctx, r, depth)
		if err != nil || cut > 0 {
			r.MaxTimestamp = cut
			r.MaxBatchesPerPartition = drainRows
			return r, &selection{}, err
		}
	}
	if summary.longest < drainRows {
		return r, nil, nil
	}
	// One run of each partition, so that a job spans many and its GETs are large. More where they are few.
	r.MinCount = drainRows / 2
	r.MaxBytesPerPartition = max(rewrite.RowBytes, c.merger.sizes.window/summary.draining)
	r.MaxBatchesPerPartition = max(drainRows, rewrite.JobRows/summary.draining)
	return r, &selection{fullRuns: true, wants: func(p *ops.PartitionToMerge) bool { return worthDraining(r.Level, p) }}, nil
}

func (c *cycle) summarize(ctx context.Context, r ops.FindBatchesToMergeRequest) (s levelSummary, err error) {
	// Two rows, since a marker says nothing about the size of the others.
	r.MaxBatchesPerPartition = 2
	if r.Level == 2 {
		r.MinCount = drainRows / 2
		r.MaxBatchesPerPartition = 1
	}
	err = c.merger.partitions(ctx, r, func(p *ops.PartitionToMerge) {
		if size := p.Batches[0].ByteSize; size < largeRow && !expiresTooSoon(p) {
			s.layerBytes += max(size, min(p.Batches[len(p.Batches)-1].ByteSize, largeRow))
			s.rows[min(p.Count, drainRows)] += p.Count
		}
		if p.Count >= drainRows/2 && worthDraining(r.Level, p) {
			s.longest = max(s.longest, p.Count)
			s.draining++
		}
	})
	return s, err
}

func worthDraining(level int32, p *ops.PartitionToMerge) bool {
	return level == 1 || p.LogBatches > maxLogRows || p.LogBytes/p.LogBatches < smallRow
}

// sweepDepth is how many rows of each partition a sweep merges, or 0 while most rows are in
// partitions that have fewer.
func (s *levelSummary) sweepDepth(window int64, shards int32) int64 {
	if s.layerBytes == 0 {
		return 0
	}
	// Rows between markers rise from level 0 in place, a minute's at once. This sweep makes up for the pass that they missed.
	if deep := min(window/s.layerBytes, drainRows); deep > maxDepth && s.mostHave(deep) {
		return deep
	}
	if depth := min(max(minDepth*window/(s.layerBytes*int64(shards)), minDepth), maxDepth); s.mostHave(depth) {
		return depth
	}
	return 0
}

// mostHave reports whether most rows are in partitions that have at least so many.
func (s *levelSummary) mostHave(depth int64) bool {
	balance := int64(0)
	for count, rows := range s.rows {
		if int64(count) < depth {
			rows = -rows
		}
		balance += rows
	}
	return balance >= 0
}

// findCut is the time up to which a typical partition has depth rows, or 0 if those are too young.
// All partitions are cut at that one time, so that each object is read in one sweep only.
func (c *cycle) findCut(ctx context.Context, r ops.FindBatchesToMergeRequest, depth int64) (int64, error) {
	r.MinCount = depth
	r.MaxBatchesPerPartition = depth
	var times []int64
	sampled := 0
	err := c.merger.pages(ctx, r, func(page *ops.FindBatchesToMergeResponse) (bool, error) {
		for _, p := range page.Partitions {
			if p.Batches[0].ByteSize >= largeRow || expiresTooSoon(&p) {
				continue
			}
			sampled++
			if int64(len(p.Batches)) == depth {
				times = append(times, p.Batches[depth-1].LogAppendTimestamp)
			}
		}
		return sampled == 0, nil
	})
	if err != nil || len(times) <= sampled/2 {
		return 0, err
	}
	slices.Sort(times)
	return times[sampled/2], nil
}
