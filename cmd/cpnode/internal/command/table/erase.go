package table

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
)

// valuesPerRequest fits the 20,000 digests of a request, since a value has up to two.
const valuesPerRequest = 10_000

// erasure is a run of table erase.
type erasure struct {
	selection
	yes            *bool
	dryRun, noWait bool

	s      *connection.Session
	table  *ops.DescribeTableResponse
	parts  []erasurePart
	result erasureResult
}

// erasurePart is one request.
type erasurePart struct {
	digests []byte
	owners  []*sought // one for each digest
}

// digestBytes is the length of a digest in a request.
const digestBytes = 16

func newErasurePart(table store.TableID, values []*sought) (part erasurePart) {
	for _, value := range values {
		digests := tables.Digests(table, []string{value.text})
		part.digests = append(part.digests, digests...)
		part.owners = append(part.owners, slices.Repeat([]*sought{value}, len(digests)/digestBytes)...)
	}
	return part
}

func eraseCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "erase TABLE", SuggestFor: []string{"forget"}, Short: "Erase rows by key or column value, such as for a GDPR request",
		Long: `Removes rows from a table and from its history, by their keys or by the values of
columns. The command counts the matching rows, asks for confirmation, and waits for
the erasure to complete. Interrupting the command does not stop the erasure. The topic
keeps its records. If the table is published to AWS Glue, the erasure completes only
when Glue has the new version.

Values are compared exactly, as text, and the command lists the values that match no
row. A key with several fields is a JSON object, and --key-format specifies binary
keys. Use --file to keep keys and values out of the shell history. Requires the
permissions read and delete on the topic.

A column covers all spellings of its name, such as Email for email. An erasure
permanently deletes the topic's dropped tables, which may have the same rows.`,
		Example: `  cpnode table erase customers --key 1042
  cpnode table erase clicks --key 1042 --key-format long
  cpnode table erase orders --column buyer.email --value ada@example.com --dry-run
  cpnode table erase orders --column buyer.email --file emails.txt --yes`,
	}
	e := &erasure{yes: guard.AddYesFlag(c)}
	e.addFlags(c)
	c.Flags().BoolVar(&e.dryRun, "dry-run", false, "only count the rows")
	c.Flags().BoolVar(&e.noWait, "no-wait", false, "return once the erasure is requested")
	c.Flags().Bool("all-spellings", false, "has no effect, because an erasure always covers all spellings")
	c.PreRunE = func(cmd *cobra.Command, _ []string) error { return e.check(cmd) }
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		e.s = s
		return e.run(ctx, args[0])
	})
}

func (e *erasure) run(ctx context.Context, name string) error {
	values, err := e.read(ctx, e.s.Cmd)
	if err != nil {
		return err
	}
	if err := e.open(ctx, name); err != nil {
		return err
	}
	if e.table.Version == 0 {
		return e.print(e.printNoCommit)
	}
	for part := range slices.Chunk(values, valuesPerRequest) {
		e.parts = append(e.parts, newErasurePart(e.table.TableID, part))
	}
	if err := e.countAllSpellings(ctx); err != nil {
		return err
	}
	e.result.noteValues(values)
	e.warnOfUncounted()
	e.warnOfUnmatched(values)
	e.warnOfNames()
	if err := e.warnOfOtherTables(ctx); err != nil {
		return err
	}
	found := e.describeCount(len(values))
	if e.dryRun {
		return e.print(func(p *output.Printer) { p.Line(found + "; " + e.describeHistory() + "; nothing was changed") })
	}
	output.Warn(e.s.Cmd, e.describeHistory())
	if err := guard.Confirm(e.s.Cmd, *e.yes, found+". Erase them? This cannot be undone."); err != nil {
		return err
	}
	if err := e.erase(ctx); err != nil {
		return err
	}
	if err := e.checkOtherSpellings(ctx); err != nil {
		return err
	}
	return cli.Verdict(len(e.result.OtherSpellings) == 0, e.print(func(p *output.Printer) { e.printOutcome(p, found) }))
}

// open finds the table. If that is about to get its first commit, it waits, because only then are the columns known.
func (e *erasure) open(ctx context.Context, name string) (err error) {
	e.table, err = findTable(ctx, e.s, name)
	if err != nil {
		return err
	}
	if e.table.PurgeAt != 0 {
		return fmt.Errorf("table %s is dropped, and all its files will be deleted; to erase only some rows, undelete it first", e.name())
	}
	wait := tableWait{
		task:     "erasure",
		isOver:   func(t *ops.DescribeTableResponse) bool { return t.Version > 0 || t.State != ops.TableActive },
		progress: func(*ops.DescribeTableResponse) string { return "waiting for the table's first commit" },
		obstacle: func(*ops.DescribeTableResponse) string {
			return "the table has no commit yet; check that a broker runs"
		},
	}
	e.table, err = wait.run(ctx, e.s, e.table)
	return err
}

func (e *erasure) name() string { return topicinfo.TableName(&e.table.TableInfo) }

// count searches the table once for each part. A row that has values of several parts counts for each.
func (e *erasure) count(ctx context.Context) error {
	progress := output.ProgressOn(e.s.Cmd.ErrOrStderr())
	defer progress("")
	for i, part := range e.parts {
		request := &api.CountTableRowsRequest{TableID: e.table.TableID, Columns: e.columns, Digests: part.digests}
		byDigest := make([]int64, len(part.owners))
		for more := true; more; more = request.After != "" {
			progress(fmt.Sprintf("searching %s: found %d", describeSize(&e.table.TableInfo), e.result.Found))
			page, err := e.s.CountTableRows(ctx, request)
			if err != nil {
				return err
			}
			e.result.add(page, i == 0)
			for n, rows := range page.RowsByDigest[:min(len(page.RowsByDigest), len(byDigest))] {
				byDigest[n] += rows
			}
			request.After = page.Next
		}
		for n, owner := range part.owners { // the two spellings of a value may match the same row
			owner.rows = max(owner.rows, byDigest[n])
		}
	}
	return nil
}

func (e *erasure) erase(ctx context.Context) error {
	before := e.table.Totals.Erased
	for i, part := range e.parts {
		err := e.request(ctx, part.digests)
		if err != nil && i > 0 {
			return guard.Unfinished(fmt.Errorf("only %d of the erasure's %d parts are requested; run the command again: %w",
				i, len(e.parts), err))
		}
		if err != nil {
			return err
		}
	}
	e.result.Erasure = e.table.Erasures
	if e.noWait {
		return nil
	}
	if err := e.await(ctx, e.result.Erasure); err != nil {
		return goesOn("erasure", e.table, err)
	}
	e.result.Ended = true
	e.result.Removed = e.table.Totals.Erased - before
	return nil
}

// request waits for room if too many erasures are ahead of it.
func (e *erasure) request(ctx context.Context, digests []byte) error {
	request := &ops.EraseTableRowsRequest{TableID: e.table.TableID, Columns: e.result.Columns, Digests: digests}
	for {
		result, err := e.s.EraseTableRows(ctx, request)
		switch {
		case err != nil:
			return err
		case result.Error == ops.None:
			return e.refresh(ctx)
		case result.Error != ops.PolicyViolation:
			return errors.New(result.Message)
		}
		if err := e.await(ctx, e.table.Erased+1); err != nil {
			return err
		}
	}
}

func (e *erasure) refresh(ctx context.Context) error {
	t, err := e.s.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: e.table.TableID})
	if err == nil {
		e.table = t
	}
	return goesOn("erasure", e.table, err)
}

// await waits until the erasure with a number has ended.
func (e *erasure) await(ctx context.Context, number int64) error {
	awaitsGlue := func(t *ops.DescribeTableResponse) bool { return t.Erased+t.Glue.WaitingErasures >= number }
	wait := tableWait{
		task:   "erasure",
		isOver: func(t *ops.DescribeTableResponse) bool { return t.Erased >= number },
		progress: func(t *ops.DescribeTableResponse) string {
			if awaitsGlue(t) {
				return "waiting for Glue"
			}
			if erasureAwaitsBacklog(t) {
				return "catching up with " + output.Counted(tables.BacklogOf(t).Records, "offset")
			}
			return "erasing from " + describeSize(&t.TableInfo)
		},
		obstacle: func(t *ops.DescribeTableResponse) string {
			if awaitsGlue(t) && t.Glue.Problem != "" {
				return "the erasure is " + glueWaitNote(&t.TableInfo)
			}
			if erasureAwaitsBacklog(t) {
				return "the erasure " + backlogNote(t)
			}
			return ""
		},
	}
	t, err := wait.run(ctx, e.s, e.table)
	if err == nil {
		e.table = t
	}
	return err
}

func isErasing(t *ops.TableInfo) bool { return t.Erased < t.Erasures && t.PurgeAt == 0 }

// erasureAwaitsBacklog reports whether the table lacks records from before its oldest erasure that has not ended.
func erasureAwaitsBacklog(t *ops.DescribeTableResponse) bool {
	backlog := tables.BacklogOf(t)
	hasEarlierRecords := backlog.Records > 0 && backlog.Since.UnixMilli() <= t.ErasureAt
	return t.State == ops.TableActive && hasEarlierRecords
}

func backlogNote(t *ops.DescribeTableResponse) string {
	if t.Finishing { // the topic's name may now belong to another topic
		return fmt.Sprintf("waits until the table has the last records of its deleted topic; `%s topic delete %s --now` drops those "+
			"records, and lets the erasure proceed", cli.Program, t.TopicID)
	}
	return fmt.Sprintf("waits until the table has the earlier records; `%s topic alter %s --config table.enable=false` pauses the "+
		"table, and lets the erasure proceed without those records", cli.Program, t.TopicName)
}
