package tables

import (
	"context"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/convert"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// isAuditDue reports whether the table needs an audit, which adds to the ledger the missed rows that no round will count. Such rows either
// predate feature level 12 (IsAudited is false), or are in gaps: offsets that the topic deleted before the table had the records. A round
// counts new gaps, but no round runs if a gap covers all new records. A paused table's gaps are counted once the table is resumed.
func (f *follower) isAuditDue(v *view) bool {
	// An audit needs an intact, committed version that is still current.
	if f.table.Path == "" || f.table.Path != v.Metadata || v.Damage != "" {
		return false
	}
	hasUnseenGaps := v.State == ops.TableActive && !v.isWaiting() && convert.HasNewGaps(v.DescribeTableResponse, &f.table.Missed.Absent)
	isBusy := f.table.RedoBelow != 0 // a rewrite is recounting the rows
	isUnaudited := !f.table.Missed.IsAudited || (v.HasLevel13 && len(convert.UnauditedForms(f.table)) > 0)
	return hasUnseenGaps || (isUnaudited && !isBusy)
}

// runAudit counts the missed rows that the ledger does not cover yet, and then pauses the auditing task. The commit changes only the
// ledger.
func (f *follower) runAudit(ctx context.Context, v *view) {
	err := f.withMemory(ctx, min(v.Totals.Bytes, workBytes), func() error { return f.audit(ctx) })
	f.pause(auditing, min(passPause, v.maxLag))
	if isFailure(ctx, err) {
		f.failures.Inc()
		f.lines.Say("audit", func() { f.logger.Warn("the missed rows of a table cannot be counted", "error", err) })
	}
}

// audit counts the missed rows that the ledger does not cover yet, and commits the updated ledger with unchanged data files.
func (f *follower) audit(ctx context.Context) error {
	t, err := f.current(ctx)
	if err != nil {
		return err
	}
	job := f.conversion(t)
	ledger, err := convert.Audit(ctx, job)
	if err != nil {
		return f.confirmDamage(ctx, t, err)
	}
	now := f.now()
	return f.commit(ctx, t, &iceberg.Change{
		Origin: job.Origin, Operation: iceberg.Replace, Schema: job.Schema, Kept: f.table.Manifests, Totals: t.Totals, Missed: &ledger,
		Now: now, ExpireBefore: now.Add(-f.SnapshotRetention),
	}, &ops.CommitTableRequest{})
}
