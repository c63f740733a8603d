package table

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

func glueName(t *ops.TableInfo) string { return t.Glue.Database + "." + t.Glue.Name }

func printGlue(p *output.Printer, t *ops.TableInfo) {
	g := &t.Glue
	switch {
	case g.Version == 0 && !topicconfig.TableGlueEnable.Of(t.Config):
		p.Line("glue      not published, because table.glue.enable is false")
	case g.Version == 0 && t.PurgeAt != 0: // a dropped table will not be published
	case g.Name != "":
		p.Linef("glue      %s in %s, %s", glueName(t), g.Catalog, describeGlueLag(t))
	}
	if g.Problem != "" {
		p.Linef("glue      %s", g.Problem)
	}
	if g.RestoredAt != 0 {
		p.Linef("warning   another writer had moved the pointer in Glue, and cpnode restored it at %s; "+
			"disable Glue's table optimizers, and let only cpnode update the table", output.Time(g.RestoredAt))
	}
}

func describeGlueLag(t *ops.TableInfo) string {
	g := &t.Glue
	switch {
	case g.Unchecked:
		return "not checked, because this cluster does not own its object store prefix"
	case g.Version == 0:
		return "not published yet"
	case t.PurgeAt != 0 || g.Name != t.Name || !topicconfig.TableGlueEnable.Of(t.Config):
		return "to be removed"
	case g.Version == t.Version && g.Problem == "":
		return "current"
	case g.Version == t.Version:
		return "not confirmed since " + output.Time(g.BehindSince)
	}
	waited := max(time.Since(time.UnixMilli(g.BehindSince)), 0)
	return fmt.Sprintf("%s behind, for %s", output.Counted(t.Version-g.Version, "commit"), output.Duration(int64(waited.Seconds())))
}

// printGlueQuery has the same line as api/ui/engines.js.
func printGlueQuery(p *output.Printer, t *ops.TableInfo) {
	switch {
	case t.Glue.Version == 0 || t.Glue.Unchecked:
	case topicconfig.TableFormatVersion.Of(t.Config) == topicconfig.IcebergV3:
		p.Line("Athena cannot read this table, because it reads only Iceberg v2.")
	default:
		p.Line("Athena, through Glue:")
		p.Linef("  SELECT * FROM %q.%q LIMIT 10;", t.Glue.Database, t.Glue.Name)
	}
}

// glueWaitNote explains why an erasure that the broker has served is not complete.
func glueWaitNote(t *ops.TableInfo) string {
	note := "waiting for Glue, which may still show the rows"
	if t.Glue.Problem != "" {
		note += ": " + t.Glue.Problem
	}
	return note
}

// forgottenTables is the output of table forget-glue. The tables are as they were before.
type forgottenTables struct {
	Tables []ops.TableInfo `json:"tables"`
}

func forgetGlueCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "forget-glue [TABLE]", Short: "Stop tracking a table in an earlier Glue database",
		Long: `Use this command after you have removed or changed the table.glue.* keys. Until
then, the cluster reports that Glue is out of date, and erasures wait for Glue.

The command does not change Glue. Delete the Glue tables yourself, because they keep
showing old rows, including erased ones, until the files are deleted. A leader with
table.glue.database then publishes the tables to that database.`,
		Example: "  cpnode table forget-glue orders\n  cpnode table forget-glue --all --yes",
	}
	all := c.Flags().Bool("all", false, "forget the Glue tables of all tables")
	yes := guard.AddYesFlag(c)
	c.PreRunE = func(cmd *cobra.Command, args []string) error {
		if *all == (len(args) > 0) {
			return cli.Usagef("give either a table or --all: %s", cmd.UseLine())
		}
		return nil
	}
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		tracked, err := tablesInGlue(ctx, s, args)
		if err == nil && len(tracked) > 0 {
			err = forgetGlue(ctx, s, tracked, *yes)
		}
		return s.Report(&forgottenTables{tracked}, err, func(p *output.Printer) {
			for _, t := range tracked {
				p.Linef("table %s no longer tracks the Glue table %s in %s; delete the Glue table if it still exists",
					topicinfo.TableName(&t), glueName(&t), t.Glue.Catalog)
			}
			if len(tracked) == 0 {
				p.Line("there is no Glue table to forget")
			}
		})
	})
}

// tablesInGlue selects from the table that args names, or else from all tables.
func tablesInGlue(ctx context.Context, s *connection.Session, args []string) ([]ops.TableInfo, error) {
	var selected []ops.TableInfo
	if len(args) > 0 {
		t, err := findListedTable(ctx, s, args[0])
		if err != nil {
			return nil, err
		}
		selected = []ops.TableInfo{t.TableInfo}
	} else {
		listed, err := s.ListTables(ctx, &ops.ListTablesRequest{}, connection.ViewOf(ctx, s.Client).ReadOptions()...)
		if err != nil {
			return nil, err
		}
		selected = listed.Tables
	}
	return slices.DeleteFunc(selected, func(t ops.TableInfo) bool { return t.Glue.Name == "" }), nil
}

func forgetGlue(ctx context.Context, s *connection.Session, tracked []ops.TableInfo, yes bool) error {
	question := fmt.Sprintf("Forget %s? Erasures then complete although Glue may still show their rows.",
		output.Counted(len(tracked), "Glue table"))
	if err := guard.Confirm(s.Cmd, yes, question); err != nil {
		return err
	}
	for i, t := range tracked {
		result, err := s.AlterTable(ctx, &ops.AlterTableRequest{TableID: t.TableID, ForgetGlue: true})
		if err == nil && result.Error != ops.None && result.Error != ops.ResourceNotFound {
			err = errors.New(result.Message)
		}
		if err != nil && i > 0 {
			return guard.Unfinished(fmt.Errorf("only %d of %d tables are done; run the command again: %w", i, len(tracked), err))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
