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
	memory := maxBytes + min(expansion*backlog.Bytes, workBytes)
	if f.table.Schema().IsKeyed { // its records wait as they are, beside the file and the searches
		maxBytes = min(expansion*backlog.Bytes+slack, f.fileBytes/2)
		memory = 2*maxBytes + workBytes/4
	}
	return f.withMemory(ctx, memory, func() error {
		t, err := f.current(ctx)
		if err != nil || t.State != ops.TableActive {
			return err
		}
		job := f.conversion(t)
		job.MaxBytes = maxBytes
		if job.ErasureEnds, err = f.erasureEnds(ctx, t); err != nil {
			return err
		}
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
		Base: f.table, MaxKeys: convert.MaxKeys, Origin: iceberg.NewOrigin(t.Version+1, f.now(), f.ClusterID()),
	}
}

func (f *follower) commitRound(ctx context.Context, t *ops.DescribeTableResponse, origin iceberg.Origin, result *convert.Result) error {
	request := &ops.CommitTableRequest{Ranges: result.Ranges}
	change := result.Change(f.table, t.Totals)
	switch {
	case result.ChangesRows() || t.Version == 0:
		change.Origin = origin
		change.Now = f.now()
		change.ExpireBefore = change.Now.Add(-f.SnapshotRetention)
	case len(result.Ranges) == 0:
		return nil
	default: // markers, aborted records and those without a key move the offsets, but need no snapshot
		request.Totals = change.Totals
		change = nil
	}
	if err := f.commit(ctx, t, change, request); err != nil {
		return err
	}
	for _, e := range result.Entries {
		f.rows.Add(float64(e.File.Rows))
		f.written.Add(float64(e.File.Bytes))
	}
	f.undecoded.Add(float64(result.Undecoded))
	f.keyless.Add(float64(result.Keyless))
	return nil
}
