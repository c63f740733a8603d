package tables

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/convert"
	"github.com/cpnode/cpnode/worker"
)

// errTableChanged means that a commit was rejected, or a task was abandoned, because the table has changed meanwhile.
var errTableChanged = errors.New("the table has changed during the round")

// isFailure reports whether err is a real failure. A cancelled context, errTableChanged and an unavailable control plane are expected.
func isFailure(ctx context.Context, err error) bool {
	isExpected := ctx.Err() != nil || errors.Is(err, errTableChanged) || worker.Unavailable(err)
	return err != nil && !isExpected
}

// report keeps the Split and Problem fields of a loaded table up to date in the state, even while the table needs no round. Split lists the
// split fields, and Problem holds the error that operators see.
func (f *follower) report(ctx context.Context, v *view) {
	if f.state != loaded {
		return
	}
	if f.nextRequest(v.DescribeTableResponse) == nil && !f.holdsRows(v) { // another broker may have completed the request
		f.upkeep.requestFailure = nil
	}
	f.reportSplits(ctx, v.DescribeTableResponse)
	if !v.isWaiting() || f.holdsRows(v) {
		f.reportOutcome(ctx, v.DescribeTableResponse, nil)
	}
}

// reportOutcome logs a failed load or round. After repeated failures the error is stored in the table's Problem field, and a success clears
// the error. After a success, the field still reports a failed rewrite or erasure, or an upsert table that was written as append-only
// (checkMode).
func (f *follower) reportOutcome(ctx context.Context, t *ops.DescribeTableResponse, err error) {
	switch {
	case err == nil:
		f.failed = 0
		err = cmp.Or(f.upkeep.requestFailure, f.checkMode(t))
	case !isFailure(ctx, err):
		return
	default:
		f.failed++
		f.failures.Inc()
		f.lines.Say("convert", func() { f.logger.Warn("cannot load a table or append to it", "error", err) })
		if f.failed < 2 {
			return
		}
	}
	var problem string
	if err != nil {
		reason := strings.ToValidUTF8(fmt.Sprintf(": %.480s", err), "")
		// Brokers that fail for the same reason must not keep overwriting each other's message.
		if strings.HasSuffix(t.Problem, reason) {
			return
		}
		problem = "broker " + f.Broker + reason
	}
	if problem != t.Problem {
		_, _ = f.Plane.ReportTable(ctx, &ops.ReportTableRequest{TableID: f.id, Text: problem}) // on failure, the next step retries
	}
}

// checkMode returns an error for an upsert table that a 0.5.0 broker has created. That release has no table modes, and stores no key
// hashes, without which no later broker can replace a row.
func (f *follower) checkMode(t *ops.DescribeTableResponse) error {
	isAppendOnly := f.state == loaded && !f.table.Schema().IsKeyed
	if !isAppendOnly || !isKeyed(&t.TableInfo) {
		return nil
	}
	return fmt.Errorf("a broker of release 0.5.0 has written this upsert table as append-only, so it keeps replaced and deleted rows: "+
		"run cpnode table drop %s, and set table.enable=true again, which converts the records that the topic still has", t.TopicName)
}

// reportSplits updates the table's Split field, which lists the split fields, to match the table's schema and configs.
func (f *follower) reportSplits(ctx context.Context, t *ops.DescribeTableResponse) {
	if f.table.Path != t.Metadata {
		return
	}
	var text string
	if f.checkMode(t) == nil { // otherwise no rewrite can fix the table
		// PlainKind is 0 if values without a schema are now decoded into columns, which earlier rows may not have.
		text = describeSplits(f.table.Schema().Splits(convert.PlainKind(t.Config) == 0))
	}
	if text != t.Split {
		// On failure, the next step retries.
		_, _ = f.Plane.ReportTable(ctx, &ops.ReportTableRequest{TableID: f.id, IsSplit: true, Text: text})
	}
}

// describeSplits formats the messages about split fields for a table's Split field. The number and the length of the lines are limited.
func describeSplits(all []string) string {
	const maxLineBytes = 300
	var lines []string
	for _, line := range all[:min(len(all), maxListed)] {
		lines = append(lines, strings.ToValidUTF8(line[:min(len(line), maxLineBytes)], ""))
	}
	if len(all) > maxListed {
		lines = append(lines, fmt.Sprintf("%d more fields are split", len(all)-maxListed))
	}
	return strings.Join(lines, "\n")
}
