package table

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/cli"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/topicinfo"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables"
)

func renameCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "rename TABLE NAME", SuggestFor: []string{"move", "mv"}, Short: "Rename a table",
		Long: `Immediately changes the name under which query engines find a table. The table's
files, topic and permissions do not change. NAME consists of lower-case letters,
digits and underscores.`,
		Example: "  cpnode table rename kafka.orders_old orders_2025",
	}
	return connection.Command(c, func(ctx context.Context, s *connection.Session, args []string) error {
		request := &ops.AlterTableRequest{Name: strings.TrimPrefix(args[1], tables.Namespace+".")}
		if request.Name == "" {
			return cli.Usagef("the new name is empty: %s", s.Cmd.UseLine())
		}
		if err := request.Validate(ops.DefaultLimits()); err != nil {
			return cli.Usage(err)
		}
		before, err := findTable(ctx, s, args[0])
		if err != nil {
			return err
		}
		request.TableID = before.TableID
		t, err := changeTable(ctx, s, before.TableID)(s.AlterTable(ctx, request))
		return s.Report(t, err, func(p *output.Printer) {
			if t.Name == before.Name {
				p.Linef("table %s already has that name", topicinfo.TableName(&t.TableInfo))
				return
			}
			p.Linef("table %s of topic %s is now %s; queries must use the new name",
				topicinfo.TableName(&before.TableInfo), t.TopicName, topicinfo.TableName(&t.TableInfo))
		})
	})
}
