package merge

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/cpnode/cpnode/api"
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

func newStatePlanner(plane ControlPlane, state StateReader) statePlanner {
	if node, ok := plane.(interface{ Settings() ops.Settings }); ok {
		return statePlanner{state, node.Settings().Limits}
	}
	return statePlanner{state, ops.DefaultLimits()}
}

func (p statePlanner) FindBatchesToMerge(ctx context.Context, r *ops.FindBatchesToMergeRequest, _ ...api.Option) (*ops.FindBatchesToMergeResponse, error) {
	return query[ops.FindBatchesToMergeResponse](ctx, p, r)
}

func (p statePlanner) ListFiles(ctx context.Context, r *ops.ListFilesRequest, _ ...api.Option) (*ops.ListFilesResponse, error) {
	return query[ops.ListFilesResponse](ctx, p, r)
}

func query[Response any](ctx context.Context, p statePlanner, q ops.Query) (response *Response, err error) {
	err = p.state(ctx, func(tx *store.ReadTx) error {
		answer, err := q.Query(tx, p.limits)
		response, _ = answer.(*Response)
		return err
	})
	return response, err
}

// maxStaleness keeps a node that is cut off from copying what others have merged long ago.
const maxStaleness = 10 * time.Second

// readOptions let any node answer, the leader of an earlier release being one that cannot,
// from a state that has this merger's own swaps.
func (m *Merger) readOptions() []api.Option {
	return []api.Option{api.Stale(), api.MaxStaleness(maxStaleness), api.MinIndex(m.swapIndex.Load())}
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

// backlog is what waits for its first merge, and who is there to do it.
type backlog struct {
	files     []sourceFile // from the oldest that has such a row, in the order of their commits
	truncated bool         // more are old enough
	nodes     []string
	maxItems  int
}

// sourceFile is an object that a broker wrote for its producers.
type sourceFile struct {
	id, size, rows int64
	committed      int64 // Unix ms; never before that of the file before it
}

// findBacklog looks at the files that were committed up to a time.
func (m *Merger) findBacklog(ctx context.Context, upTo int64) (b backlog, err error) {
	oldest := int64(0)
	heads := ops.FindBatchesToMergeRequest{MaxTimestamp: upTo, MaxBatchesPerPartition: 1}
	err = m.pages(ctx, heads, func(page *ops.FindBatchesToMergeResponse) (bool, error) {
		b.nodes, b.maxItems = page.NodeIDs, int(page.MaxItems)
		for _, f := range page.Files {
			if oldest == 0 || f.FileID < oldest {
				oldest = f.FileID
			}
		}
		return true, nil
	})
	if err != nil || oldest == 0 {
		return b, err
	}
	return b, m.listFiles(ctx, &b, oldest, upTo)
}

func (m *Merger) listFiles(ctx context.Context, b *backlog, oldest, upTo int64) error {
	r := ops.ListFilesRequest{After: strconv.FormatInt(oldest-1, 10), Limit: int64(min(b.maxItems, 500)), State: store.FileUploaded.String()}
	prefix, committed := m.prefix(), int64(0)
	for seen := 0; seen < backlogFiles; seen += int(r.Limit) {
		page, err := m.planner.ListFiles(ctx, &r, m.readOptions()...)
		if err != nil {
			return fmt.Errorf("looking for files to merge: %w", err)
		}
		for i := range page.Files {
			f := &page.Files[i]
			if committed = max(committed, f.CommittedAt); committed > upTo {
				return nil
			}
			if f.Reason != store.FileReasonMerge.String() && holdsRecords(f.ObjectKey, prefix) {
				size := min(max(f.Size, 0), 1<<40) // commit-file accepts any size, and sums must not overflow
				b.files = append(b.files, sourceFile{f.FileID, size, f.BatchCount, committed})
			}
		}
		if r.After = page.Next; r.After == "" {
			return nil
		}
	}
	b.truncated = true
	return nil
}
