package merge

import (
	"cmp"
	"context"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/placement"
	"github.com/cpnode/cpnode/ops"
)

// partitionRange is one of several equal ranges of the line on which package placement puts the partitions.
type partitionRange struct{ index, of int32 }

// allPartitions is the whole line.
var allPartitions = partitionRange{0, 1}

// narrow limits a listing to the range.
func (s partitionRange) narrow(r ops.FindBatchesToMergeRequest) ops.FindBatchesToMergeRequest {
	if s.of > 1 {
		r.Shard = s.index
		r.Shards = s.of
		r.ByPosition = true
	}
	return r
}

// rangeOf returns the range that holds a partition, given the number of ranges.
func rangeOf(p *ops.PartitionToMerge, of int32) partitionRange {
	return partitionRange{int32(placement.Range(placement.Position(p.TopicID, p.Partition, p.TopicPartitions), int(of))), of}
}

// firstOwner is the first of the brokers that merge a range at level 0. With equal zones, they lead it in theirs.
func (r ring) firstOwner(s partitionRange) int {
	return (int(s.index)*len(r.nodes) + int(s.of) - 1) / int(s.of)
}

// ownRange is this broker's range at level 0, and the brokers with which it takes turns there.
func (r ring) ownRange() (partitionRange, ring) {
	if r.ranges <= 1 || r.self < 0 {
		return allPartitions, r
	}
	s := partitionRange{int32(r.self * int(r.ranges) / len(r.nodes)), r.ranges}
	from := r.firstOwner(s)
	to := r.firstOwner(partitionRange{s.index + 1, s.of})
	return s, ring{nodes: r.nodes[from:to], self: r.self - from}
}

// updateRangeLag lets every broker report the lag of all ranges, given the oldest unmerged commit of the busy ones. The rows
// of a quiet range were not due before this broker saw it become busy.
func (c *cycle) updateRangeLag(oldest map[partitionRange]int64) {
	m := c.merger
	since := map[partitionRange]int64{}
	due := int64(0)
	for s, committed := range oldest {
		since[s] = cmp.Or(m.busySince[s], m.worker.Clock.Now().UnixMilli())
		at := max(committed+m.config.MinAge.Milliseconds(), since[s])
		due = min(cmp.Or(due, at), at)
	}
	m.busySince = since
	m.lag.others.Store(due)
}

// stall records how long the oldest unmerged file of another range has been the same.
type stall struct {
	file   int64
	since  time.Time
	behind bool // this broker has merged the range, and left some
}

// takeOverRange merges a range at level 0 in which none of its brokers, nor any other that is ahead in line, has made progress.
// It reports whether it has merged anything.
func (c *cycle) takeOverRange(ctx context.Context, oldest map[partitionRange]int64) (merged bool, err error) {
	m := c.merger
	stalls := map[partitionRange]stall{}
	now := m.worker.Clock.Now()
	for s, file := range oldest {
		last := m.stalls[s]
		if last.file != file && !last.behind {
			last = stall{file: file, since: now}
		}
		if s != c.ownRange {
			stalls[s] = last
		}
	}
	m.stalls = stalls
	for s, last := range stalls {
		n := len(c.ring.nodes)
		wait := time.Duration((c.ring.self-c.ring.firstOwner(s)+n)%n) * (takeoverDelay + c.minDuration(m.sizes.window))
		if now.Sub(last.since) < wait {
			continue
		}
		b, err := m.listRange(ctx, s, c.maxCommitMs, c.partitions)
		if err != nil {
			return false, err
		}
		// A quiet range is expected to wait. Its owners' time starts once it is due.
		if due := m.dueSince(b.files); due.IsZero() || now.Sub(due) < wait {
			stalls[s] = stall{file: oldest[s], since: now}
			continue
		}
		before := c.swapped
		_, err = c.sweepNow(ctx, s, b.files)
		stalls[s] = stall{file: oldest[s], since: now}
		if b.truncated && c.swapped > before {
			stalls[s] = stall{since: last.since, behind: true}
		}
		return c.swapped > before, err
	}
	return false, nil
}
