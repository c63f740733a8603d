package tables

import (
	"context"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/convert"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// convert runs one round and commits it. Even a table without records gets a first commit, so that engines find it.
func (f *follower) convert(ctx context.Context, backlog Backlog) error {
	// Files are seldom larger than the records in the log, but those may be compressed, and wait in memory as they are.
	const slack, expansion = 2 << 20, 8
	maxBytes := min(2*backlog.Bytes+slack, f.fileBytes)
	return f.withMemory(ctx, maxBytes+min(expansion*backlog.Bytes, workBytes), func() error {
		t, err := f.current(ctx)
		if err != nil || t.State != ops.TableActive {
			return err
		}
		job := f.conversion(t)
		job.MaxBytes = maxBytes
		result, err := convert.Run(ctx, job)
		if err == nil {
			err = f.commitRound(ctx, t, job.Origin, result)
		}
		if err != nil {
			return err
		}
		f.pendingSince = job.Origin.Time // if records are left, they are due by their own age
		return result.Failure
	})
}

func (f *follower) conversion(t *ops.DescribeTableResponse) *convert.Job {
	return &convert.Job{
		Plane: f.Plane, Dial: f.Dial, Registry: f.registry(), Cores: f.cores, Table: t, Folder: f.folder, Schema: f.table.Schema(),
		Origin: iceberg.NewOrigin(t.Version+1, f.now(), f.ClusterID()),
	}
}

func (f *follower) commitRound(ctx context.Context, t *ops.DescribeTableResponse, origin iceberg.Origin, result *convert.Result) error {
	request := &ops.CommitTableRequest{Ranges: result.Ranges}
	if len(result.Entries) == 0 && t.Version > 0 {
		if len(result.Ranges) == 0 {
			return nil
		}
		return f.commit(ctx, t, nil, request) // markers and aborted records move the offsets, but need no snapshot
	}
	now := f.now()
	change := &iceberg.Change{
		Origin: origin, Operation: iceberg.Append, Schema: result.Schema, Kept: f.table.Manifests, Open: result.Entries,
		Totals: t.Totals, Now: now, ExpireBefore: now.Add(-f.SnapshotRetention),
	}
	change.Totals.Undecoded += result.Undecoded
	for _, e := range result.Entries {
		change.Totals.Files++
		change.Totals.Rows += e.File.Rows
		change.Totals.Bytes += e.File.Bytes
	}
	if err := f.commit(ctx, t, change, request); err != nil {
		return err
	}
	f.rows.Add(float64(change.Totals.Rows - t.Totals.Rows))
	f.written.Add(float64(change.Totals.Bytes - t.Totals.Bytes))
	f.undecoded.Add(float64(result.Undecoded))
	return nil
}
