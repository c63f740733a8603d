package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/datum"
	"github.com/cpnode/cpnode/internal/safetext"
	"github.com/cpnode/cpnode/internal/tables"
	"github.com/cpnode/cpnode/internal/tables/columns"
	"github.com/cpnode/cpnode/internal/tables/iceberg"
	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

// describedTable is the output of table describe.
type describedTable struct {
	ops.DescribeTableResponse
	Columns []tableColumn `json:"columns"`
}

type tableColumn struct {
	Name string `json:"name"`
	Type string `json:"type"`
	Doc  string `json:"doc,omitzero"`
}

func tableDescribeCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "describe TOPIC|TABLE", Short: "Show a table, and how to query it",
		Long: `Shows the columns, rows, files and lag of a table, and the lines with which DuckDB,
Spark and PyIceberg query it. Exits 1 if engines cannot load the table, if new records
do not reach it, or if one of its files is lost or damaged.`,
		Example: "  cpnode table describe orders\n  cpnode table describe kafka.orders -o json",
	}
	return clientCommand(c, func(ctx context.Context, s *session, args []string) error {
		t, err := s.findTable(ctx, args[0])
		if err != nil {
			return err
		}
		described := &describedTable{*t, []tableColumn{}}
		isListed := t.Version > 0 && t.PurgeAt == 0
		if isListed {
			s.addColumns(ctx, described)
		}
		staysEmpty := t.Version == 0 && t.State == ops.TableDetached
		return verdict(described.Problem == "" && t.Damage == "" && !staysEmpty, s.print(described, func(p *printer) {
			printTable(p, described)
			if isListed {
				printQueries(p, t.Name, safetext.WithoutCredentials(s.flags.endpoints[0]))
			}
		}))
	})
}

// addColumns loads the table as an engine does. If that fails, it is the table's problem.
func (s *session) addColumns(ctx context.Context, t *describedTable) {
	content, err := s.TableMetadata(ctx, t.Name)
	var metadata *iceberg.Metadata
	if err == nil {
		metadata, err = iceberg.DecodeMetadata(content)
	}
	switch {
	case err == nil:
		t.Columns = flattenColumns("", metadata.Schema().Root)
	case ops.HasCode(err, ops.Unauthorized):
		warn(s.cmd, "the columns are left out, because they need the permission read on the topic")
	default:
		t.Problem = cmp.Or(t.Problem, fmt.Sprintf("the catalog does not load the table: %v", err))
	}
}

// flattenColumns lists the fields of structs under their paths.
func flattenColumns(prefix string, parent *columns.Column) (all []tableColumn) {
	for _, c := range parent.Children {
		if c.Kind == datum.Struct {
			all = append(all, flattenColumns(prefix+c.Name+".", c)...)
		} else {
			all = append(all, tableColumn{prefix + c.Name, c.TypeName(), c.Doc()})
		}
	}
	return all
}

var tableStateNotes = map[string]string{
	ops.TablePaused:   "; table.enable=true resumes it",
	ops.TableWaiting:  " for the end of its topic's migration",
	ops.TableDetached: ": its topic is deleted",
}

func printTable(p *printer, t *describedTable) {
	p.linef("table     %s  %s", qualified(&t.TableInfo), t.TableID)
	p.linef("topic     %s", t.TopicName)
	p.linef("state     %s%s", t.State, tableStateNotes[t.State])
	p.linef("rows      %d, in %s of %s", t.Totals.Rows, counted(t.Totals.Files, "file"), size(t.Totals.Bytes))
	if t.Totals.Undecoded > 0 {
		p.linef("undecoded %s; _kafka.error has the reasons", counted(t.Totals.Undecoded, "row"))
	}
	if ms := topicconfig.TableRetentionMs.Of(t.Config); ms >= 0 {
		p.linef("retention days older than %s are dropped", duration(ms/1000))
	}
	if t.State != ops.TableDetached { // what it lacked of its topic is no longer known
		p.linef("lag       %s", describeBacklog(tables.BacklogOf(&t.DescribeTableResponse)))
	}
	switch {
	case t.Version > 0:
		p.linef("commit    %s, by %s", at(t.CommittedAt), t.Writer)
		p.linef("location  %s", t.Location)
	case t.State == ops.TableActive:
		p.line("commit    none yet; engines find the table after the first, which takes a few seconds")
	default:
		p.linef("commit    none, so engines do not find the table; it gets none while it is %s", t.State)
	}
	printGaps(p, t.Partitions)
	if t.Problem != "" {
		p.linef("problem   %s", t.Problem)
	}
	for line := range strings.Lines(t.Damage) {
		p.linef("damage    %s", strings.TrimSpace(line))
	}
	if len(t.Columns) > 0 {
		p.line("")
		for _, c := range t.Columns {
			p.row(c.Name, c.Type, cmp.Or(c.Doc, "-"))
		}
		p.table("COLUMN", "TYPE", "NOTE")
	}
}

func describeBacklog(b tables.Backlog) string {
	if b.Records == 0 {
		return "none"
	}
	return fmt.Sprintf("%s, of which the oldest has waited %s", counted(b.Records, "offset"), duration(int64(b.Age(time.Now()).Seconds())))
}

func printGaps(p *printer, partitions []ops.TablePartition) {
	const shown = 10
	gaps := 0
	for _, partition := range partitions {
		if partition.Passed == 0 {
			continue
		}
		gaps++
		if gaps <= shown {
			p.linef("gap       partition %d: %s deleted or compacted before the table read them, most recently %d to %d",
				partition.Partition, counted(partition.Passed, "offset"), partition.GapFrom, partition.GapTo-1)
		}
	}
	if gaps > shown {
		p.linef("gap       %s more; -o json lists them", counted(gaps-shown, "partition"))
	}
}

func printQueries(p *printer, table, endpoint string) {
	catalog := strings.TrimSuffix(endpoint, "/") + api.CatalogPath
	quoted := table
	if table[0] >= '0' && table[0] <= '9' {
		quoted = `"` + table + `"`
	}
	p.line("")
	p.line("DuckDB:")
	p.linef("  ATTACH '' AS cpnode (TYPE iceberg, ENDPOINT '%s', AUTHORIZATION_TYPE 'none');", catalog)
	p.linef("  SELECT * FROM cpnode.%s.%s LIMIT 10;", tables.Namespace, quoted)
	p.line("Spark, with iceberg-spark-runtime:")
	p.line("  --conf spark.sql.catalog.cpnode=org.apache.iceberg.spark.SparkCatalog")
	p.linef("  --conf spark.sql.catalog.cpnode.type=rest --conf spark.sql.catalog.cpnode.uri=%s", catalog)
	p.line("PyIceberg:")
	p.linef(`  pyiceberg.catalog.load_catalog("cpnode", uri="%s").load_table("%s.%s").scan(limit=10).to_arrow()`,
		catalog, tables.Namespace, table)
	p.line("Engines read the files with their own credentials. If the cluster requires a login, give them a token too.")
}
