package merge

import (
	"cmp"
	"context"
	"time"

	"github.com/cpnode/cpnode/internal/placement"
	"github.com/cpnode/cpnode/ops"
)

// span is one of so many equal ranges of the line on which package placement puts the partitions.
type span struct{ index, of int32 }

// everything is the whole line.
var everything = span{0, 1}

// narrow limits a listing to the span. Only a control plane that has named ranges is asked for one.
func (s span) narrow(r ops.FindBatchesToMergeRequest) ops.FindBatchesToMergeRequest {
	if s.of > 1 {
		r.Shard, r.Shards, r.ByPosition = s.index, s.of, true
	}
	return r
}

// spanOf is the one of so many ranges that holds a partition.
func spanOf(p *ops.PartitionToMerge, of int32) span {
	return span{int32(placement.Range(placement.Position(p.TopicID, p.Partition, p.TopicPartitions), int(of))), of}
}

// firstOwner is the first of the brokers that merge a range at level 0. With equal zones, they lead it in theirs.
func (r ring) firstOwner(s span) int { return (int(s.index)*len(r.nodes) + int(s.of) - 1) / int(s.of) }

// ownSpan is this broker's range at level 0, and the brokers with which it takes turns there.
func (r ring) ownSpan() (span, ring) {
	if r.ranges <= 1 || r.self < 0 {
		return everything, r
	}
	s := span{int32(r.self * int(r.ranges) / len(r.nodes)), r.ranges}
	from, to := r.firstOwner(s), r.firstOwner(span{s.index + 1, s.of})
	return s, ring{nodes: r.nodes[from:to], self: r.self - from}
}

// noteBusy lets every broker report the lag of all ranges, given the oldest unmerged commit of those that are busy. The
// rows of a trickle were not due before this broker saw their range busy.
func (c *cycle) noteBusy(oldest map[span]int64) {
	m, since, due := c.merger, map[span]int64{}, int64(0)
	for s, committed := range oldest {
		since[s] = cmp.Or(m.busySince[s], m.worker.Clock.Now().UnixMilli())
		at := max(committed+m.config.MinAge.Milliseconds(), since[s])
		due = min(cmp.Or(due, at), at)
	}
	m.busySince = since
	m.lag.others.Store(due)
}

// stall is since when the oldest unmerged file of another range has been the same.
type stall struct {
	file   int64
	since  time.Time
	behind bool // this broker has merged the range, and left some
}

// rescue merges a range at level 0 in which none of its brokers, nor any other that is ahead in line, has made progress.
// It reports whether it has merged anything.
func (c *cycle) rescue(ctx context.Context, oldest map[span]int64) (merged bool, err error) {
	m, stalls := c.merger, map[span]stall{}
	now := m.worker.Clock.Now()
	for s, file := range oldest {
		last := m.stalls[s]
		if last.file != file && !last.behind {
			last = stall{file: file, since: now}
		}
		if s != c.span {
			stalls[s] = last
		}
	}
	m.stalls = stalls
	for s, last := range stalls {
		n := len(c.ring.nodes)
		wait := time.Duration((c.ring.self-c.ring.firstOwner(s)+n)%n) * (patience + c.pace(m.sizes.window))
		if now.Sub(last.since) < wait {
			continue
		}
		b, err := m.listSpan(ctx, s, c.upTo, c.partitions)
		if err != nil {
			return false, err
		}
		// A trickle rightly waits, and its owners get their time once it is due.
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
