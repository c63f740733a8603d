package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/internal/tables"
	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

func tableCommand() *cobra.Command {
	return family("table", "Query topics as Iceberg tables",
		tableListCommand(), tableDescribeCommand(), tableDropCommand(), tableUndeleteCommand())
}

const enableTableHint = "topic alter TOPIC --config table.enable=true"

func tableListCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List tables",
		Long:    "Lists the Iceberg tables, with those in the trash. A topic gets one with\ncpnode " + enableTableHint + ".",
		Example: "  cpnode table list\n  cpnode table list -o json",
	}
	return clientCommand(c, func(ctx context.Context, s *session, _ []string) error {
		listed, err := s.ListTables(ctx, &ops.ListTablesRequest{})
		if err != nil {
			return err
		}
		slices.SortStableFunc(listed.Tables, func(a, b ops.TableInfo) int { return cmp.Compare(a.Name, b.Name) })
		return s.print(listed, func(p *printer) {
			for _, t := range listed.Tables {
				p.row(qualified(&t), t.TopicName, stateWithTrouble(&t), t.Totals.Rows, t.Totals.Files, size(t.Totals.Bytes),
					at(cmp.Or(t.CommittedAt, -1)))
			}
			p.tableOr(fmt.Sprintf("no tables; `%s %s` makes one", program, enableTableHint),
				"TABLE", "TOPIC", "STATE", "ROWS", "FILES", "SIZE", "LAST COMMIT")
		})
	})
}

func qualified(t *ops.TableInfo) string { return tables.Namespace + "." + t.Name }

func stateWithTrouble(t *ops.TableInfo) string {
	switch {
	case t.Problem != "":
		return t.State + ", failing"
	case t.Damage != "":
		return t.State + ", damaged"
	}
	return t.State
}

// findTable takes the name of a table or of a live topic. It does not guess if those are different tables.
func (s *session) findTable(ctx context.Context, name string) (*ops.DescribeTableResponse, error) {
	requests := []*ops.DescribeTableRequest{{Name: name}, {TopicName: name}}
	if plain, isQualified := strings.CutPrefix(name, tables.Namespace+"."); isQualified && plain != "" {
		requests[0].Name = plain
	}
	if id, err := store.ParseTopicID(name); err == nil && !id.IsZero() {
		requests = append(requests, &ops.DescribeTableRequest{TableID: id})
	}
	var found *ops.DescribeTableResponse
	var denial error
	for _, request := range requests {
		switch t, err := s.DescribeTable(ctx, request); {
		case ops.HasCode(err, ops.Unauthorized): // the name may still be that of a table which the caller can see
			denial = err
		case err != nil:
			return nil, err
		case t.Error != ops.None:
		case found != nil && found.TableID != t.TableID:
			return nil, fmt.Errorf("%s names two tables: say %s for %s of topic %s (%s), or %s for %s of topic %s (%s)", name,
				found.TableID, qualified(&found.TableInfo), found.TopicName, found.State,
				t.TableID, qualified(&t.TableInfo), t.TopicName, t.State)
		default:
			found = t
		}
	}
	if found == nil {
		return nil, cmp.Or(denial, fmt.Errorf("there is no table %s; `%s %s` makes one", name, program, enableTableHint))
	}
	return found, nil
}

func tableDropCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "drop TOPIC|TABLE", SuggestFor: []string{"delete", "remove"}, Short: "Drop a table",
		Long: `Removes a table from the catalog, and unsets table.enable on its topic. The topic
keeps its records. For topic.undelete.window.ms (one day), cpnode table undelete
restores the table. Its files are deleted about a day after that.`,
		Example: "  cpnode table drop orders\n  cpnode table drop kafka.orders_2 --yes",
	}
	yes := addYesFlag(c)
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		t, err := s.findTable(ctx, args[0])
		if err != nil {
			return err
		}
		question := fmt.Sprintf("Drop table %s of topic %s, with %s? A new table would have only what the topic still has.",
			qualified(&t.TableInfo), t.TopicName, counted(t.Totals.Rows, "row"))
		if err := confirmed(s.cmd, *yes, question); err != nil {
			return err
		}
		t, err = s.changeTable(ctx, t.TableID)(s.DropTable(ctx, &ops.DropTableRequest{TableID: t.TableID}))
		return s.report(t, err, func(p *printer) {
			p.linef("table %s dropped; `%s table undelete %s` restores it until %s",
				qualified(&t.TableInfo), program, t.TableID, at(t.PurgeAt))
		})
	})
}

// changeTable returns a function that takes the result of a change, and describes the table afterwards.
func (s *session) changeTable(ctx context.Context, id store.TableID) func(*ops.TableResult, error) (*ops.DescribeTableResponse, error) {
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

func tableUndeleteCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "undelete TABLE|ID", SuggestFor: []string{"restore", "undo"}, Short: "Restore a dropped table",
		Long:    "Takes a table out of the trash. It stays paused until table.enable is set again.",
		Example: "  cpnode table undelete orders",
	}
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		id, err := s.tableInTrash(ctx, args[0])
		if err != nil {
			return err
		}
		t, err := s.changeTable(ctx, id)(s.UndeleteTable(ctx, &ops.UndeleteTableRequest{TableID: id}))
		return s.report(t, err, func(p *printer) {
			p.linef("table %s restored with %s", qualified(&t.TableInfo), counted(t.Totals.Rows, "row"))
			if t.State == ops.TablePaused {
				p.linef("it is paused; `%s %s` resumes it", program, strings.Replace(enableTableHint, "TOPIC", t.TopicName, 1))
			}
		})
	})
}

func (s *session) tableInTrash(ctx context.Context, name string) (store.TableID, error) {
	if id, err := store.ParseTopicID(name); err == nil && strings.Count(name, "-") == 4 {
		return id, nil
	}
	listed, err := s.ListTables(ctx, &ops.ListTablesRequest{})
	if err != nil {
		return store.TableID{}, err
	}
	found := slices.DeleteFunc(listed.Tables, func(t ops.TableInfo) bool {
		return t.State != ops.TableDropped || !slices.Contains([]string{t.Name, qualified(&t), t.TopicName}, name)
	})
	switch len(found) {
	case 0:
		return store.TableID{}, fmt.Errorf("no table %s is in the trash; `%s table list` shows those that are", name, program)
	case 1:
		return found[0].TableID, nil
	}
	var list strings.Builder
	for _, t := range found {
		fmt.Fprintf(&list, "\n  %s  %s, last commit at %s", t.TableID, counted(t.Totals.Rows, "row"), at(cmp.Or(t.CommittedAt, -1)))
	}
	return store.TableID{}, fmt.Errorf("%d dropped tables were named %s; specify one by its ID:%s", len(found), name, &list)
}

// warnOfTable says what the deletion of a topic means for its table.
func (s *session) warnOfTable(ctx context.Context, topic *ops.DescribeTopicResponse) {
	if _, isSet := topic.Config[topicconfig.TableEnable.Name]; !isSet {
		return
	}
	t, err := s.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: topic.TopicName})
	if err != nil || t.Error != ops.None {
		return
	}
	warn(s.cmd, fmt.Sprintf("the table %s stays, with its rows; `%s table drop %s` deletes it", qualified(&t.TableInfo), program, t.Name))
	if ms := topicconfig.TableRetentionMs.Of(t.Config); ms >= 0 {
		warn(s.cmd, fmt.Sprintf("table.retention.ms=%d goes on dropping its days, and cannot be changed without the topic", ms))
	}
	if backlog := tables.BacklogOf(t); backlog.Records > 0 {
		warn(s.cmd, fmt.Sprintf("the table lacks the last %s of the topic, and will not get them", counted(backlog.Records, "offset")))
	}
}

// warnOfTableGap warns if a deletion takes records that the topic's table does not have yet.
func (s *session) warnOfTableGap(ctx context.Context, topicName string, deletions []ops.DeleteRecords) {
	t, err := s.DescribeTable(ctx, &ops.DescribeTableRequest{TopicName: topicName})
	if err != nil || t.Error != ops.None {
		return
	}
	var lacking int64
	for _, d := range deletions {
		i := slices.IndexFunc(t.Partitions, func(p ops.TablePartition) bool { return p.Partition == d.Partition })
		if i < 0 {
			continue
		}
		end := t.Partitions[i].EndOffset
		if d.Offset >= 0 {
			end = min(end, d.Offset)
		}
		lacking += max(end-t.Partitions[i].Offset, 0)
	}
	if lacking > 0 {
		warn(s.cmd, fmt.Sprintf("the table %s lacks %s of those, and will not get them",
			qualified(&t.TableInfo), counted(lacking, "offset")))
	}
}
