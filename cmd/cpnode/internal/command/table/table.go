// Package table is `cpnode table`, which manages the Iceberg tables of topics.
package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/guard"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
)

// Command returns `cpnode table`.
func Command() *cobra.Command {
	return cli.Family("table", "Query topics as Iceberg tables",
		listCommand(), describeCommand(), renameCommand(), rewriteCommand(), eraseCommand(), dropCommand(), undeleteCommand(),
		forgetGlueCommand())
}

const enableTableHint = "topic alter TOPIC --config table.enable=true"

var errNoTable = errors.New("there is no table")

func listCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List tables",
		Long: "Lists the Iceberg tables, including tables in the trash. To create one, run\n" +
			"cpnode " + enableTableHint + ".",
		Example: "  cpnode table list\n  cpnode table list -o json",
	}
	return connection.Command(c, func(ctx context.Context, s *connection.Session, _ []string) error {
		view := connection.ViewOf(ctx, s.Client)
		listed, err := s.ListTables(ctx, &ops.ListTablesRequest{}, view.ReadOptions()...)
		if err != nil {
			return err
		}
		if view.HidesTopics() {
			connection.NotePartial(s.Cmd, "the tables of topics")
		}
		slices.SortStableFunc(listed.Tables, func(a, b ops.TableInfo) int { return cmp.Compare(a.Name, b.Name) })
		return s.Print(listed, func(p *output.Printer) {
			for _, t := range listed.Tables {
				p.Row(topicinfo.TableName(&t), t.TopicName, stateWithTrouble(&t), t.Totals.Rows, t.Totals.Files,
					output.Size(t.Totals.Bytes),
					output.Time(cmp.Or(t.CommittedAt, -1)))
			}
			p.TableOr(fmt.Sprintf("no tables; `%s %s` makes one", cli.Program, enableTableHint),
				"TABLE", "TOPIC", "STATE", "ROWS", "FILES", "SIZE", "LAST COMMIT")
		})
	})
}

func stateWithTrouble(t *ops.TableInfo) string {
	state := t.State
	switch {
	case t.Problem != "":
		state += ", failing"
	case t.Damage != "":
		state += ", damaged"
	}
	if t.Glue.Problem != "" {
		state += ", Glue failing"
	}
	if t.Split != "" {
		state += ", needs a rewrite"
	}
	if t.Missed.Rows > 0 {
		state += ", missed rows"
	}
	if isRewriting(t) {
		state += ", rewriting"
	}
	if isErasing(t) {
		state += ", erasing"
	}
	return state
}

// findTable takes the name of a table or of a live topic. It does not guess if those are different tables.
func findTable(ctx context.Context, s *connection.Session, name string) (*ops.DescribeTableResponse, error) {
	requests := []*ops.DescribeTableRequest{{Name: name}, {TopicName: name}}
	if plain, isQualified := strings.CutPrefix(name, tables.Namespace+"."); isQualified && plain != "" {
		requests[0].Name = plain
	}
	if id, err := store.ParseTopicID(name); err == nil && !id.IsZero() {
		requests = append(requests, &ops.DescribeTableRequest{TableID: id})
	}
	var found *ops.DescribeTableResponse
	var denial error
	for _, request := range withoutDeniedGuesses(ctx, s, requests) {
		switch t, err := s.DescribeTable(ctx, request); {
		case ops.HasCode(err, ops.Unauthorized): // the name may still be that of a table which the caller can see
			denial = err
		case err != nil:
			return nil, err
		case t.Error != ops.None:
		case found != nil && found.TableID != t.TableID:
			return nil, fmt.Errorf("%s matches two tables: specify %s for %s of topic %s (%s), or %s for %s of topic %s (%s)", name,
				found.TableID, topicinfo.TableName(&found.TableInfo), found.TopicName, found.State,
				t.TableID, topicinfo.TableName(&t.TableInfo), t.TopicName, t.State)
		default:
			found = t
		}
	}
	switch {
	case found != nil:
		return found, nil
	case denial != nil: // a node denies a missing table like a hidden one
		return nil, fmt.Errorf("%w %s that you may describe: %w", errNoTable, name, denial)
	}
	return nil, fmt.Errorf("%w %s; `%s %s` makes one", errNoTable, name, cli.Program, enableTableHint)
}

// findListedTable is like findTable, but if no live table has the name, it also looks among the dropped tables that table list shows.
func findListedTable(ctx context.Context, s *connection.Session, name string) (*ops.DescribeTableResponse, error) {
	t, notFound := findTable(ctx, s, name)
	if !errors.Is(notFound, errNoTable) {
		return t, notFound
	}
	listed, err := s.ListTables(ctx, &ops.ListTablesRequest{}, connection.ViewOf(ctx, s.Client).ReadOptions()...)
	if err != nil {
		return nil, notFound
	}
	dropped := slices.DeleteFunc(listed.Tables, func(t ops.TableInfo) bool { return t.PurgeAt == 0 || !hasName(&t, name) })
	switch len(dropped) {
	case 0:
		return nil, notFound
	case 1:
		return findTable(ctx, s, dropped[0].TableID.String())
	}
	return nil, errSeveralDropped(dropped, name)
}

func hasName(t *ops.TableInfo, name string) bool {
	return slices.Contains([]string{t.Name, topicinfo.TableName(t), t.TopicName}, name)
}

// withoutDeniedGuesses keeps the requests that name a table which the user sees. Each of the others could leave a denial in the audit log.
// If none does, it keeps all, so that their errors say why.
func withoutDeniedGuesses(ctx context.Context, s *connection.Session, requests []*ops.DescribeTableRequest) []*ops.DescribeTableRequest {
	view := connection.ViewOf(ctx, s.Client)
	if !view.HidesTopics() {
		return requests
	}
	visible, err := s.ListTables(ctx, &ops.ListTablesRequest{}, view.ReadOptions()...)
	if err != nil {
		return requests
	}
	namesTable := map[ops.DescribeTableRequest]bool{}
	for _, t := range visible.Tables {
		namesTable[ops.DescribeTableRequest{Name: t.Name}] = true
		namesTable[ops.DescribeTableRequest{TopicName: t.TopicName}] = true
		namesTable[ops.DescribeTableRequest{TableID: t.TableID}] = true
	}
	kept := slices.DeleteFunc(slices.Clone(requests), func(r *ops.DescribeTableRequest) bool { return !namesTable[*r] })
	if len(kept) == 0 {
		return requests
	}
	return kept
}

func dropCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "drop TOPIC|TABLE", SuggestFor: []string{"delete", "remove"}, Short: "Drop a table",
		Long: `Removes a table from the catalog, and unsets table.enable on its topic. The topic
keeps its records. For topic.undelete.window.ms (one day), cpnode table undelete
restores the table. Its files are deleted about a day after that.`,
		Example: "  cpnode table drop orders\n  cpnode table drop kafka.orders_old --yes",
	}
	yes := guard.AddYesFlag(c)
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		t, err := findTable(ctx, s, args[0])
		if err != nil {
			return err
		}
		question := fmt.Sprintf("Drop table %s of topic %s, with %s? A new table would have only what the topic still has.",
			topicinfo.TableName(&t.TableInfo), t.TopicName, output.Counted(t.Totals.Rows, "row"))
		if err := guard.Confirm(s.Cmd, *yes, question); err != nil {
			return err
		}
		t, err = changeTable(ctx, s, t.TableID)(s.DropTable(ctx, &ops.DropTableRequest{TableID: t.TableID}))
		return s.Report(t, err, func(p *output.Printer) {
			p.Linef("table %s dropped; `%s table undelete %s` restores it until %s",
				topicinfo.TableName(&t.TableInfo), cli.Program, t.TableID, output.Time(t.PurgeAt))
		})
	})
}

// changeTable returns a function that takes the result of a change, and describes the table afterwards.
func changeTable(
	ctx context.Context, s *connection.Session, id store.TableID,
) func(*ops.TableResult, error) (*ops.DescribeTableResponse, error) {
	return func(result *ops.TableResult, err error) (*ops.DescribeTableResponse, error) {
		if err != nil {
			return nil, err
		}
		if result.Error != ops.None {
			return nil, errors.New(result.Message)
		}
		return s.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: id})
	}
}

func undeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "undelete TABLE|ID", SuggestFor: []string{"restore", "undo"}, Short: "Restore a dropped table",
		Long:    "Restores a table from the trash. The table stays paused until table.enable is set again.",
		Example: "  cpnode table undelete orders",
	}
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		id, err := tableInTrash(ctx, s, connection.ViewOf(ctx, s.Client), args[0])
		if err != nil {
			return err
		}
		t, err := changeTable(ctx, s, id)(s.UndeleteTable(ctx, &ops.UndeleteTableRequest{TableID: id}))
		return s.Report(t, err, func(p *output.Printer) {
			p.Linef("table %s restored with %s", topicinfo.TableName(&t.TableInfo), output.Counted(t.Totals.Rows, "row"))
			if t.State == ops.TablePaused {
				p.Linef("it is paused; `%s %s` resumes it", cli.Program, strings.Replace(enableTableHint, "TOPIC", t.TopicName, 1))
			}
		})
	})
}

func tableInTrash(ctx context.Context, s *connection.Session, view *connection.View, name string) (store.TableID, error) {
	if id, err := store.ParseTopicID(name); err == nil && strings.Count(name, "-") == 4 {
		return id, nil
	}
	listed, err := s.ListTables(ctx, &ops.ListTablesRequest{}, view.ReadOptions()...)
	if err != nil {
		return store.TableID{}, err
	}
	found := slices.DeleteFunc(listed.Tables, func(t ops.TableInfo) bool {
		return t.State != ops.TableDropped || !hasName(&t, name)
	})
	switch len(found) {
	case 0:
		return store.TableID{}, fmt.Errorf("no table %s is in the trash; `%s table list` shows the tables that are", name, cli.Program)
	case 1:
		return found[0].TableID, nil
	}
	return store.TableID{}, errSeveralDropped(found, name)
}

func errSeveralDropped(found []ops.TableInfo, name string) error {
	var list strings.Builder
	for _, t := range found {
		fmt.Fprintf(&list, "\n  %s  %s, last commit at %s", t.TableID,
			output.Counted(t.Totals.Rows, "row"), output.Time(cmp.Or(t.CommittedAt, -1)))
	}
	return fmt.Errorf("%d dropped tables were named %s; specify one by its ID:%s", len(found), name, &list)
}
