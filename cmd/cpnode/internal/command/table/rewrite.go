package table

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/admin/topicadmin"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/internal/kafka/columntypes"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

func rewriteCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "rewrite TABLE", Short: "Rewrite a table, so that each field has one column",
		Long: `Makes a broker rewrite all rows of a table. A field whose values are spread over
several columns gets a single column, and each field of table.column.types gets its
declared type. The types of columns may change, and a table created by an earlier
release adopts the rules for new tables. An empty inferred column is dropped if the
table has reached its column limit, or if an erased row had a value in it; the command
lists such columns first. The table may be paused, or have lost its topic.

The command waits for the rewrite to complete. Interrupting the command does not stop
the rewrite.`,
		Example: `  cpnode table rewrite orders
  cpnode table rewrite logs --declare 'status:string,labels:map<string>'
  cpnode table rewrite kafka.orders --yes --no-wait`,
	}
	yes := guard.AddYesFlag(c)
	noWait := c.Flags().Bool("no-wait", false, "return once the rewrite is requested")
	declarations := c.Flags().StringArray("declare", nil, "first add `FIELD:TYPE` to the topic's table.column.types")
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		added, err := columntypes.Parse(strings.Join(*declarations, ","))
		if err != nil {
			return cli.Usagef("--declare: %v", err)
		}
		t, err := findTable(ctx, s, args[0])
		if err != nil {
			return err
		}
		if err := warnOfLostColumns(ctx, s, &t.TableInfo); err != nil {
			return err
		}
		if err := confirmRewrite(s, *yes, &t.TableInfo); err != nil {
			return err
		}
		if err := declare(ctx, s, &t.TableInfo, added); err != nil {
			return err
		}
		if t.Version == 0 {
			return s.Print(t, func(p *output.Printer) {
				p.Linef("table %s has no commit, so there is nothing to rewrite", topicinfo.TableName(&t.TableInfo))
			})
		}
		t, err = changeTable(ctx, s, t.TableID)(s.AlterTable(ctx, &ops.AlterTableRequest{TableID: t.TableID, Rewrite: true}))
		if err == nil && !*noWait {
			t, err = awaitRewrite(ctx, s, t)
		}
		return s.Report(t, err, func(p *output.Printer) {
			name := topicinfo.TableName(&t.TableInfo)
			if *noWait {
				p.Linef("table %s is being rewritten; `%s table describe %[1]s` shows the rewrite until it completes", name, cli.Program)
				return
			}
			p.Linef("table %s rewritten: %s", name, describeSize(&t.TableInfo))
		})
	})
}

// declare adds declarations to the config of the table's topic.
func declare(ctx context.Context, s *connection.Session, t *ops.TableInfo, added []columntypes.Declaration) error {
	if len(added) == 0 {
		return nil
	}
	if t.State == ops.TableDetached || t.Finishing || t.PurgeAt != 0 {
		return errors.New("--declare changes the config of the table's topic, but the table no longer has a topic")
	}
	types := topicconfig.TableColumnTypes
	config := map[string]string{types.Name: columntypes.Merge(types.Of(t.Config), added)}
	return topicadmin.Put(ctx, s.Client, ops.CreateTopic{TopicID: t.TopicID, TopicName: t.TopicName, Config: config})
}

func isRewriting(t *ops.TableInfo) bool { return t.Rewritten < t.Rewrites && t.PurgeAt == 0 }

func describeSize(t *ops.TableInfo) string {
	return fmt.Sprintf("%s in %s of %s",
		output.Counted(t.Totals.Rows, "row"), output.Counted(t.Totals.Files, "file"), output.Size(t.Totals.Bytes))
}

// warnOfLostColumns names the columns that the rewrite drops or rounds.
func warnOfLostColumns(ctx context.Context, s *connection.Session, t *ops.TableInfo) error {
	if t.Version == 0 || t.PurgeAt != 0 {
		return nil
	}
	preview, err := previewRewrite(ctx, s, t)
	switch {
	case ops.HasCode(err, ops.InvalidRequest), ops.HasCode(err, ops.Internal):
		output.Warn(s.Cmd, fmt.Sprintf("the rewrite may drop empty columns, which cannot be listed: %v", err))
		return nil
	case err != nil:
		return err
	}
	if len(preview.Empty) > 0 {
		output.Warn(s.Cmd, fmt.Sprintf("the rewrite drops %s without any value: %s",
			output.Counted(len(preview.Empty), "column"), strings.Join(preview.Empty, ", ")))
	}
	if len(preview.Rounded) > 0 {
		output.Warn(s.Cmd, "if the schema of one of these columns declares more than 38 digits, the rewrite makes that column "+
			"decimal(38, 18), and rounds values with more digits after the point: "+strings.Join(preview.Rounded, ", "))
	}
	return nil
}

func previewRewrite(ctx context.Context, s *connection.Session, t *ops.TableInfo) (*api.PreviewTableRewriteResponse, error) {
	request := &api.PreviewTableRewriteRequest{TableID: t.TableID}
	all, err := s.PreviewTableRewrite(ctx, request)
	for err == nil && all.Next != "" {
		request.After = all.Next
		earlier := all.Empty
		all, err = s.PreviewTableRewrite(ctx, request)
		if err == nil {
			all.Empty = slices.DeleteFunc(all.Empty, func(path string) bool { return !slices.Contains(earlier, path) })
		}
	}
	return all, err
}

func confirmRewrite(s *connection.Session, yes bool, t *ops.TableInfo) error {
	for line := range strings.Lines(t.Split) {
		output.Warn(s.Cmd, strings.TrimSpace(line))
	}
	if isRewriting(t) {
		output.Warn(s.Cmd, "a rewrite is already under way, and this requests another")
	}
	output.Warn(s.Cmd, "the table's columns and their types may change, so check its queries")
	return guard.Confirm(s.Cmd, yes, fmt.Sprintf("Rewrite table %s, with %s?", topicinfo.TableName(t), describeSize(t)))
}

// awaitRewrite waits until the rewrites that were requested so far are served.
func awaitRewrite(ctx context.Context, s *connection.Session, t *ops.DescribeTableResponse) (*ops.DescribeTableResponse, error) {
	wait := tableWait{
		task:     "rewrite",
		isOver:   func(now *ops.DescribeTableResponse) bool { return now.Rewritten >= t.Rewrites },
		progress: func(now *ops.DescribeTableResponse) string { return "rewriting " + describeSize(&now.TableInfo) },
	}
	now, err := wait.run(ctx, s, t)
	return now, goesOn("rewrite", t, err)
}
