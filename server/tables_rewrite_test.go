package server_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/server/tableoverride"
	"github.com/cpnode/cpnode/test/framework/tablerows"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func (n *tableNode) configure(name, value string) {
	config := []kadm.AlterConfig{{Name: name, Value: &value}}
	responses, err := kadm.NewClient(kafkaClient(n.Bed, n.Server)).AlterTopicConfigs(n.Context(), config, "orders")
	require.NoError(n, err)
	require.NoError(n, responses[0].Err)
}

func (n *tableNode) askForRewrite(t *ops.DescribeTableResponse) {
	result, err := n.Plane().AlterTable(n.Context(), &ops.AlterTableRequest{TableID: t.TableID, Rewrite: true})
	require.NoError(n, err)
	require.NoError(n, result.Err())
}

func isSplit(t *ops.DescribeTableResponse) bool { return t.Split != "" }

func TestARewriteGoesOnUntilNoFieldIsSplit(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		n.commit(`{"total": 1.5}`)
		n.configure("table.format", "json")
		n.commit(`{"total": 2}`)
		n.configure("table.enable", "false")
		n.askForRewrite(n.await(isSplit))
		n.await(func(t *ops.DescribeTableResponse) bool { return t.Rewritten == 1 && !isSplit(t) })
		require.ElementsMatch(t, []any{1.5, 2.0}, column(n.rows(), "total"))
	})
}

func TestATableThatGoesBackBeforeItsRewriteIsRewrittenAgain(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		n.configure("table.format", "json")
		kept := n.commit(`{"total": 1}`, `{"total": "two"}`)
		n.configure("table.column.types", "total:string")
		n.askForRewrite(kept)
		lost := n.await(func(t *ops.DescribeTableResponse) bool { return t.Rewritten == 1 })
		n.loseCommits(kept, lost)
		n.findDamage()
		n.await(func(t *ops.DescribeTableResponse) bool {
			return t.Version > lost.Version && t.Rewritten == 1 && t.Damage == ""
		})
		require.ElementsMatch(t, []any{"1", "two"}, column(n.rows(), "total"))
	})
}

func TestARewriteWidensAColumnBeforeItDecodesARow(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, func(c *server.Config) { tableoverride.Set(c, tableoverride.Values{RewriteFiles: 2}) })
		n.commit(`{"total": 1.5}`, typedAs("int32", "7"), typedAs("string", `"seven"`), `{"total":`)
		n.configure("table.format", "json")
		n.commit(`{"total": 2}`)
		require.Equal(t, "1 :undecoded", missedOf(n.rewrite()))
		n.eachVersion(func(metadata *tablerows.Metadata, rows []tablerows.Row) {
			require.Subset(t, []string{"_timestamp", "_kafka", "value", "total", "x"}, slices.Collect(maps.Keys(metadata.Schema().Types())))
			if sum := sumOf(rows, "total"); sum != 0 && sum != 3.5 {
				require.NotEmpty(t, metadata.Properties["cpnode.missed.rows"], "a partial sum is reported")
			}
		})
		require.ElementsMatch(t, []any{1.5, 2.0, nil, nil, nil}, column(n.rows(), "total"))
		require.ElementsMatch(t, []any{"7", "seven", nil, nil, nil}, column(n.rows(), "x"))
	})
}
