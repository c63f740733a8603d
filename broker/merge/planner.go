package merge

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Planner is the reads with which a Merger finds its work.
type Planner interface {
	FindBatchesToMerge(context.Context, *ops.FindBatchesToMergeRequest, ...api.Option) (*ops.FindBatchesToMergeResponse, error)
	ListFiles(context.Context, *ops.ListFilesRequest, ...api.Option) (*ops.ListFilesResponse, error)
}

// statePlanner runs the operations' queries on the caller's own state.
type statePlanner struct {
	state  StateReader
	limits ops.Limits
}

func (p statePlanner) FindBatchesToMerge(
	ctx context.Context, r *ops.FindBatchesToMergeRequest, _ ...api.Option,
) (*ops.FindBatchesToMergeResponse, error) {
	return query[ops.FindBatchesToMergeResponse](ctx, p, r)
}

func (p statePlanner) ListFiles(ctx context.Context, r *ops.ListFilesRequest, _ ...api.Option) (*ops.ListFilesResponse, error) {
	return query[ops.ListFilesResponse](ctx, p, r)
}

func query[Response any](ctx context.Context, p statePlanner, q ops.Query) (response *Response, err error) {
	err = p.state(ctx, func(tx *store.ReadTx) error {
		result, err := q.Query(tx, p.limits)
		response, _ = result.(*Response)
		return err
	})
	return response, err
}

// readOptions allow a stale read that includes this merger's own swaps.
func (m *Merger) readOptions() []api.Option {
	return []api.Option{api.Stale(), api.MaxStaleness(rewrite.MaxStaleness), api.MinIndex(m.swapIndex.Load())}
}

// pages calls fn with each page of a listing, until it returns false.
func (m *Merger) pages(ctx context.Context, r ops.FindBatchesToMergeRequest, fn func(*ops.FindBatchesToMergeResponse) (bool, error)) error {
	r.KeyPrefix = m.prefix()
	for {
		page, err := m.planner.FindBatchesToMerge(ctx, &r, m.readOptions()...)
		if err != nil {
			return fmt.Errorf("looking for batches to merge: %w", err)
		}
		if more, err := fn(page); err != nil || !more || page.Next == "" {
			return err
		}
		r.After = page.Next
	}
}

// partitions calls fn with each partition of a listing.
func (m *Merger) partitions(ctx context.Context, r ops.FindBatchesToMergeRequest, fn func(*ops.PartitionToMerge)) error {
	return m.pages(ctx, r, func(page *ops.FindBatchesToMergeResponse) (bool, error) {
		for i := range page.Partitions {
			fn(&page.Partitions[i])
		}
		return true, nil
	})
}

// backlogFiles bounds how far a cycle looks ahead.
const backlogFiles = 10_000

// backlogRows bounds how many rows of a range a cycle lists, above a minimum for each partition.
const backlogRows = 4 * rewrite.JobRows

// backlog is what waits for its first merge.
type backlog struct {
	files     []sourceFile // from the oldest that has such a row, in the order of their commits
	truncated bool         // more are old enough
}

// sourceFile is an object that a broker wrote for its producers, or the part of it that lies in a range.
type sourceFile struct {
	id, size, rows int64
	committed      int64 // Unix ms; never before that of the file before it
}

// findOldest learns who shares the work, and returns the oldest file of each range that has a row to merge.
func (c *cycle) findOldest(ctx context.Context, self string) (oldest map[partitionRange]int64, err error) {
	heads := ops.FindBatchesToMergeRequest{MaxTimestamp: c.maxCommitMs, MaxBatchesPerPartition: 1}
	busy := map[partitionRange]int64{} // the oldest commit of partitions that have enough rows for a sweep
	err = c.merger.pages(ctx, heads, func(page *ops.FindBatchesToMergeResponse) (bool, error) {
		if oldest == nil {
			oldest = map[partitionRange]int64{}
			c.partitions = 0
			c.ring = newRing(page.NodeIDs, self, page.Ranges)
			c.maxItems = int(page.MaxItems)
		}
		for i := range page.Partitions {
			p := &page.Partitions[i]
			s := rangeOf(p, c.ring.ranges)
			file := p.Batches[0].FileID
			oldest[s] = min(cmp.Or(oldest[s], file), file)
			at := p.Batches[0].LogAppendTimestamp
			if p.Count >= sweepFiles && s != allPartitions {
				busy[s] = min(cmp.Or(busy[s], at), at)
			}
		}
		c.partitions += len(page.Partitions)
		return true, nil
	})
	if err == nil {
		c.updateRangeLag(busy)
	}
	return oldest, err
}

// listRange sums the size and rows that each file has in a range. partitions is the number of partitions, in all ranges,
// with unmerged rows.
func (m *Merger) listRange(ctx context.Context, s partitionRange, upTo int64, partitions int) (b backlog, err error) {
	depth := min(max(backlogRows*int(s.of)/max(partitions, 1), 2*sweepFiles), backlogFiles)
	r := s.narrow(ops.FindBatchesToMergeRequest{MaxTimestamp: upTo, MaxBatchesPerPartition: int64(depth)})
	files := map[int64]sourceFile{}
	known := int64(math.MaxInt64) // of later files, not all rows are listed
	err = m.partitions(ctx, r, func(p *ops.PartitionToMerge) {
		for i := range p.Batches {
			row := &p.Batches[i]
			f := files[row.FileID]
			files[row.FileID] = sourceFile{
				row.FileID, min(f.size+min(row.ByteSize, maxFileSize), maxFileSize), f.rows + 1, row.LogAppendTimestamp,
			}
		}
		if len(p.Batches) == depth {
			known = min(known, p.Batches[depth-1].FileID)
			b.truncated = true
		}
	})
	committed := int64(0)
	for _, id := range slices.Sorted(maps.Keys(files)) {
		f := files[id]
		if id <= known {
			committed = max(committed, f.committed)
			b.files = append(b.files, sourceFile{id, f.size, f.rows, committed})
		}
	}
	return b, err
}

// maxFileSize keeps sums from overflowing: commit-file accepts any size.
const maxFileSize = 1 << 40

// listFiles is listRange for all partitions. It reads only the rows of the files.
func (m *Merger) listFiles(ctx context.Context, oldest, upTo int64, maxItems int) (b backlog, err error) {
	r := ops.ListFilesRequest{After: strconv.FormatInt(oldest-1, 10), Limit: int64(min(maxItems, 500)), State: store.FileUploaded.String()}
	prefix := m.prefix()
	committed := int64(0)
	for seen := 0; seen < backlogFiles; seen += int(r.Limit) {
		page, err := m.planner.ListFiles(ctx, &r, m.readOptions()...)
		if err != nil {
			return b, fmt.Errorf("looking for files to merge: %w", err)
		}
		for i := range page.Files {
			f := &page.Files[i]
			if committed = max(committed, f.CommittedAt); committed > upTo {
				return b, nil
			}
			if f.Reason != store.FileReasonMerge.String() && rewrite.HoldsRecords(f.ObjectKey, prefix) {
				b.files = append(b.files, sourceFile{f.FileID, min(max(f.Size, 0), maxFileSize), f.BatchCount, committed})
			}
		}
		if r.After = page.Next; r.After == "" {
			return b, nil
		}
	}
	b.truncated = true
	return b, nil
}
