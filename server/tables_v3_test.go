package server_test

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/tablerows"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func (n *tableNode) drop() *ops.DescribeTableResponse {
	table := n.commit()
	_, err := n.Plane().DropTable(n.Context(), &ops.DropTableRequest{TableID: table.TableID})
	require.NoError(n, err)
	return table
}

// recreateAsV3 follows the steps that the rejection of a changed version gives.
func (n *tableNode) recreateAsV3(mode, format string) {
	n.drop()
	n.configure("table.format.version", "3")
	n.configure("table.mode", mode)
	n.configure("table.format", format)
	n.configure("table.enable", "true")
}

// lineages returns the lineage of each row by the value of a column.
func (n *tableNode) lineages(name string) map[any]tablerows.Lineage {
	lineages := map[any]tablerows.Lineage{}
	for _, row := range n.rows() {
		lineages[row[name]] = tablerows.LineageOf(row)
	}
	return lineages
}

func TestTheFormatVersionOfATableCannotChange(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		const key = "table.format.version"
		n := startTableNode(t, nil)
		admin := kadm.NewClient(kafkaClient(t, n.Server))
		isRejected := func(responses kadm.AlterConfigsResponses, err error) {
			require.NoError(t, err)
			require.ErrorIs(t, responses[0].Err, kerr.InvalidConfig)
			require.Contains(t, responses[0].ErrMessage, "cpnode table drop")
		}
		isRejected(admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: key, Value: new("3")}}, "orders"))
		n.configure(key, "2")
		v2 := n.commit()

		n.recreateAsV3("append", "text")
		for _, enable := range []string{"true", "false"} {
			n.configure("table.enable", enable)
			isRejected(admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: key, Value: new("2")}}, "orders"))
			isRejected(admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: key}}, "orders"))
			isRejected(admin.AlterTopicConfigsState(t.Context(), []kadm.AlterConfig{{Name: "table.enable", Value: &enable}}, "orders"))
		}
		n.configure("table.enable", "true")
		n.commit("one")
		require.Len(t, n.lineages("value"), 1)

		n.drop()
		result, err := n.Plane().UndeleteTable(t.Context(), &ops.UndeleteTableRequest{TableID: v2.TableID})
		require.NoError(t, err)
		require.Equal(t, ops.InvalidConfig, result.Error)
	})
}

func TestRowsKeepTheirLineageWhenNumbersAreJoined(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		n.recreateAsV3("append", "json")
		n.commit(`{"id": 1, "price": 2}`, `{"id": 2, "price": 3}`)
		before := n.lineages("id")
		n.commit(`{"id": 3, "price": 2.5}`)
		require.ElementsMatch(t, []any{2.0, 3.0, 2.5}, column(n.rows(), "price"))
		require.Subset(t, n.lineages("id"), before)
	})
}

func TestARewindAssignsNoRowIDAgain(t *testing.T) {
	for name, later := range map[string][]string{"the last commits": nil, "earlier commits": {"four"}} {
		t.Run(name, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				n := startTableNode(t, nil)
				n.recreateAsV3("append", "text")
				kept := n.commit("one")
				lost := n.commit("two", "three")
				current := n.commit(later...)
				before := n.lineages("value")
				n.loseCommits(kept, lost)
				n.findDamage()
				n.await(func(t *ops.DescribeTableResponse) bool { return t.Version > current.Version && t.Damage == "" })
				after := n.lineages("value")
				require.Len(t, after, len(before))
				require.Equal(t, before["one"], after["one"])
				for _, abandoned := range before {
					require.Greater(t, after["two"].RowID, abandoned.RowID)
					require.Greater(t, after["two"].LastUpdated, abandoned.LastUpdated)
				}
			})
		})
	}
}

// deleteOneOfThree returns the lineages of an upsert table that has a deletion vector.
func (n *tableNode) deleteOneOfThree() map[any]tablerows.Lineage {
	n.recreateAsV3("upsert", "text")
	client := kafkaClient(n.Bed, n.Server, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	n.produce(client, kgo.KeyStringRecord("a", "1"), kgo.KeyStringRecord("b", "2"), kgo.KeyStringRecord("c", "3"))
	n.rows()
	n.produce(client, &kgo.Record{Key: []byte("b")})
	lineages := n.lineages("value")
	require.ElementsMatch(n, []any{"1", "3"}, slices.Collect(maps.Keys(lineages)))
	return lineages
}

func TestDeletionVectorsMoveWithTheirTable(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		var c server.Config
		n := startTableNode(t, func(first *server.Config) { c = *first })
		before := n.deleteOneOfThree()
		require.NoError(t, n.Close())
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, os.DirFS(strings.TrimPrefix(c.Tables.StoreURL, "file://"))))
		c.Tables.StoreURL = "file://" + dir
		n.Server = t.StartReadyNode(c)
		n.store.Objects = t.OpenDirectory(dir)
		n.await(func(t *ops.DescribeTableResponse) bool { return strings.HasPrefix(t.Location, c.Tables.StoreURL) })
		require.Equal(t, before, n.lineages("value"))
	})
}

func TestALostDeletionVectorIsReported(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		n.deleteOneOfThree()
		folder := n.folderOf(n.commit())
		var vectors []string
		require.NoError(t, folder.List(t.Context(), "data/", "", func(o objectstore.Object) bool {
			if strings.HasSuffix(o.Key, ".puffin") {
				vectors = append(vectors, o.Key)
			}
			return true
		}))
		require.Len(t, vectors, 1)
		require.NoError(t, folder.Delete(t.Context(), vectors)[0])
		n.findDamage()
		n.await(func(t *ops.DescribeTableResponse) bool { return strings.Contains(t.Damage, vectors[0]) })
	})
}
