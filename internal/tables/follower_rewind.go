package tables

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/internal/tables/iceberg"
	"github.com/cpnode/cpnode/ops"
)

// A table whose current version cannot be read goes back to the newest one that is whole, and converts the records since then again.
// The leader allows that only while the topic has them all, so no row is lost by it.

const (
	// maxRewindChecks bounds the versions that one attempt compares with the folder.
	maxRewindChecks = 16
	// rewindPause is the time between attempts, since each reads all manifests.
	rewindPause = 10 * time.Minute
)

// failedRewind is why the last attempt found no way back.
type failedRewind struct {
	at     time.Time
	reason error
}

// offsetsAfter returns the table's offset in each partition after a commit.
func offsetsAfter(t *ops.DescribeTableResponse, r *ops.CommitTableRequest) []int64 {
	offsets := make([]int64, len(t.Partitions))
	for i, p := range t.Partitions {
		offsets[i] = p.Offset
	}
	for _, moved := range r.Ranges {
		offsets[moved.Partition] = moved.To
		if r.Rewinds {
			offsets[moved.Partition] = moved.From
		}
	}
	return offsets
}

// rewindAfter rewinds the table if it has failed to load because of damage. It returns what still keeps the table from going on.
func (f *follower) rewindAfter(ctx context.Context, t *ops.DescribeTableResponse, failure error) error {
	_, isDamage := errors.AsType[*iceberg.Damage](failure)
	if !isDamage || t.Location != f.folder.URL || t.State != ops.TableActive {
		return failure
	}
	if f.now().Sub(f.failedRewind.at) >= rewindPause {
		err := f.rewind(ctx, t)
		if err == nil {
			f.logger.Warn("a table has gone back to an earlier version, and converts the later records again", "cause", failure)
		}
		if !errors.Is(err, errNoWayBack) {
			return err
		}
		f.failedRewind = failedRewind{f.now(), err}
	}
	return fmt.Errorf("restore the lost files from a copy of the bucket: %w: %w", f.failedRewind.reason, failure)
}

var errNoWayBack = errors.New("the table cannot go back to an earlier version")

func (f *follower) rewind(ctx context.Context, t *ops.DescribeTableResponse) error {
	earlier, err := f.newestWhole(ctx, t)
	if err != nil {
		return err
	}
	request := &ops.CommitTableRequest{Rewinds: true}
	for i, p := range t.Partitions {
		if from := earlier.Progress.OffsetOf(i); from != p.Offset {
			request.Ranges = append(request.Ranges, ops.TableRange{Partition: p.Partition, From: from, To: p.Offset})
		}
	}
	// The earlier snapshots go, so that an engine that follows the table notices the break instead of getting rows twice.
	now := f.now()
	change := &iceberg.Change{
		Origin: iceberg.NewOrigin(t.Version+1, now, f.ClusterID()), Operation: iceberg.Replace, Schema: earlier.Schema(),
		Kept: earlier.Manifests, Totals: earlier.Progress.Totals, Now: now, ExpireBefore: now.Add(f.SnapshotRetention),
	}
	f.table = earlier
	if err := f.commit(ctx, t, change, request); err != nil {
		f.table = nil
		return f.explainRewind(ctx, t, err)
	}
	_, _ = f.Plane.ReportTable(ctx, &ops.ReportTableRequest{TableID: f.id, IsDamage: true}) // the leader's next check clears it too
	return nil
}

// explainRewind tells a rejection for missing records from one because another broker was faster.
func (f *follower) explainRewind(ctx context.Context, t *ops.DescribeTableResponse, failure error) error {
	if !errors.Is(failure, errOvertaken) {
		return failure
	}
	current, err := f.Plane.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: f.id})
	if err != nil || current.Version != t.Version || current.State != ops.TableActive {
		return failure
	}
	return fmt.Errorf("%w, since the topic no longer has all later records", errNoWayBack)
}

// newestWhole returns the newest earlier version that lacks no file.
func (f *follower) newestWhole(ctx context.Context, t *ops.DescribeTableResponse) (*iceberg.Table, error) {
	paths, err := f.folder.EarlierVersions(ctx, t.Metadata)
	if err != nil {
		return nil, err
	}
	for _, path := range paths[:min(len(paths), maxRewindChecks)] {
		damaged, err := Check(ctx, f.folder, &ops.TableInfo{Location: t.Location, Metadata: path})
		if err != nil {
			return nil, err
		}
		if len(damaged) > 0 {
			continue
		}
		earlier, err := f.folder.Load(ctx, path)
		if err != nil || (earlier.Location == t.Location && isBehind(earlier.Progress, t)) {
			return earlier, err
		}
	}
	return nil, fmt.Errorf("%w, since none is whole", errNoWayBack)
}

// isBehind is false for a version that was never committed, and has records that the table has not reached.
func isBehind(earlier *iceberg.Progress, t *ops.DescribeTableResponse) bool {
	if earlier == nil || len(earlier.Offsets) > len(t.Partitions) {
		return false
	}
	for i, offset := range earlier.Offsets {
		if offset > t.Partitions[i].Offset {
			return false
		}
	}
	return true
}
