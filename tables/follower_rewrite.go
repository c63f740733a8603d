package tables

import (
	"context"
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/convert"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/maintain"
)

// reportSplits keeps the table's description in line with its schema and its configs.
func (f *follower) reportSplits(ctx context.Context, t *ops.DescribeTableResponse) {
	if !f.hasLevel10() || f.table == nil || f.table.Path != t.Metadata {
		return
	}
	var text string
	if f.checkMode(t) == nil { // otherwise no rewrite can mend the table
		text = describeSplits(f.table.Schema().Splits(convert.PlainKind(t.Config) == 0))
	}
	if text != t.Split {
		_, _ = f.Plane.ReportTable(ctx, &ops.ReportTableRequest{TableID: f.id, IsSplit: true, Text: text}) // the next step repeats it
	}
}

func describeSplits(all []string) string {
	const maxLineBytes = 300
	var lines []string
	for _, line := range all[:min(len(all), maxNamed)] {
		lines = append(lines, strings.ToValidUTF8(line[:min(len(line), maxLineBytes)], ""))
	}
	if len(all) > maxNamed {
		lines = append(lines, fmt.Sprintf("%d more fields are split", len(all)-maxNamed))
	}
	return strings.Join(lines, "\n")
}

// rewrite runs one pass of a rewrite that a user has asked for.
func (f *follower) rewrite(ctx context.Context, t *ops.DescribeTableResponse) (err error) {
	job := f.conversion(t)
	tasks := f.table.Tasks
	if tasks.RedoBelow == 0 {
		tasks.RedoBelow = f.table.Current().SequenceNumber + 1
		tasks.Rewriting = t.Rewrites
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
	if !result.More {
		tasks.RedoBelow = 0
		if len(rewritten.Schema.Splits(false)) == 0 { // otherwise records have split a field meanwhile, and another rewrite follows
			tasks.Rewritten = tasks.Rewriting
		}
	}
	result.Change.Schema = rewritten.Schema
	result.Change.Tasks = &tasks
	result.Change.Totals.Undecoded += rewritten.Undecoded
	return f.commit(ctx, t, result.Change, &ops.CommitTableRequest{})
}
