package tables

import (
	"context"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/convert"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/maintain"
)

// rewrite runs one pass of a requested rewrite. The first pass adds the joined columns, and starts to recount the missed rows. The progress
// is kept in the table's metadata (Tasks). Rewriting is the number of the last request that this rewrite serves, and becomes Rewritten at
// the end.
func (f *follower) rewrite(ctx context.Context, t *ops.DescribeTableResponse) (err error) {
	job := f.conversion(t)
	tasks := f.table.Tasks
	ledger := f.table.Missed
	// No rewrite is running, so begin a rewrite, which must process all existing files. These files have sequence numbers below RedoBelow.
	if tasks.RedoBelow == 0 {
		ledger.BeginRecount()
		tasks.RedoBelow = f.table.Current().SequenceNumber + 1
		tasks.Rewriting = t.Rewrites
		// This rewrite drops the columns that the erasures so far have emptied, so restart the list of such columns.
		tasks.Emptied = &iceberg.Emptied{Through: tasks.Erased}
		job.Schema, err = convert.BeginRewrite(ctx, job)
		if err != nil {
			return err
		}
	}
	pass := f.maintenance(t, job.Origin)
	pass.RedoBelow = tasks.RedoBelow
	var rewritten *convert.Result
	result, err := maintain.Redo(ctx, pass, func(ctx context.Context, old []iceberg.Entry, areLast bool) (_ []iceberg.Entry, err error) {
		rewritten, err = convert.Rewrite(ctx, job, old, areLast)
		if err != nil {
			return nil, err
		}
		return rewritten.Entries, nil
	})
	if err != nil {
		return f.confirmDamage(ctx, t, err)
	}
	// Count the rows that will still be missed after the rewrite.
	ledger.Recount.Add(rewritten.Missed.Lasting)
	if !result.More {
		ledger.EndRecount()
		tasks.RedoBelow = 0
		if len(rewritten.Schema.Splits(false)) == 0 { // otherwise new records have split a field, and another rewrite follows
			tasks.Rewritten = tasks.Rewriting
		}
	}
	if rewritten.ChangesRows {
		result.Change.Operation = iceberg.Overwrite
	}
	result.Change.Schema = rewritten.Schema
	result.Change.Tasks = &tasks
	result.Change.Missed = &ledger
	result.Change.Totals.Undecoded += rewritten.Undecoded
	return f.commit(ctx, t, result.Change, &ops.CommitTableRequest{})
}
