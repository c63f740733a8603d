package server_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func (n *tableNode) requestErasure(t *ops.DescribeTableResponse, value string, columns ...string) {
	request := &ops.EraseTableRowsRequest{TableID: t.TableID, Columns: columns, Digests: tables.Digests(t.TableID, []string{value})}
	result, err := n.Plane().EraseTableRows(n.Context(), request)
	require.NoError(n, err)
	require.NoError(n, result.Err())
}

func (n *tableNode) erase(t *ops.DescribeTableResponse, value string, columns ...string) *ops.DescribeTableResponse {
	n.requestErasure(t, value, columns...)
	return n.await(func(now *ops.DescribeTableResponse) bool { return now.Erased > t.Erased })
}

func TestAnErasureTakesTheBacklogAndTheHistoryToo(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		n.configure("table.format", "json")
		before := n.commit(`{"to": {"id": 1}}`, `{"to": {"id": 2}}`, `{"to": {"id": "1"}}`, `not JSON`)
		request := &ops.EraseTableRowsRequest{Columns: []string{"To.ID"}, Digests: tables.Digests(before.TableID, []string{"1"})}
		count, err := n.store.CountRows(t.Context(), &before.TableInfo, request, "")
		require.NoError(t, err)
		require.Positive(t, count.HistoryThrough)
		count.HistoryThrough = 0
		require.Equal(t, &tables.RowCount{Columns: []string{"to.id"}, Rows: 2, Unsearched: 1, ByDigest: []int64{2}}, count)

		n.configure("table.max.lag.ms", "3600000")
		produce(t, n.Server, `{"to": {"id": 1}}`)
		erased := n.erase(before, "1", "to.id")
		require.EqualValues(t, 3, erased.Totals.Erased)
		require.Len(t, n.rows(), 2)
		metadata, err := n.folderOf(erased).Load(t.Context(), erased.Metadata)
		require.NoError(t, err)
		require.Len(t, metadata.Snapshots, 1)
	})
}

// snapshots returns the operations of a table's snapshots.
func (n *tableNode) snapshots(t *ops.DescribeTableResponse) (operations []string) {
	metadata, err := n.folderOf(t).Load(n.Context(), t.Metadata)
	require.NoError(n, err)
	for _, s := range metadata.Snapshots {
		operations = append(operations, s.Summary["operation"])
	}
	return operations
}

func TestAnErasureExpiresTheHistoryOnlyThroughItsLastMatch(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startJSONTable(t, true)
		client := kafkaClient(t, n.Server)
		set := func(key string, value []byte) *ops.DescribeTableResponse {
			n.produce(client, &kgo.Record{Key: []byte(key), Value: value})
			return n.commit()
		}
		set("ada", []byte(`{"n": 1}`))
		set("bob", []byte(`{"n": 2.5}`)) // the join leaves the first file to the history, with a column that the table no longer has
		set("ada", nil)
		before := set("cy", []byte(`{"n": 3}`))
		history := n.snapshots(before)

		unchanged := n.erase(before, "nobody")
		require.Equal(t, append(history, "replace"), n.snapshots(unchanged))

		request := &ops.EraseTableRowsRequest{Digests: tables.Digests(before.TableID, []string{"ada", "nobody"})}
		count, err := n.store.CountRows(t.Context(), &unchanged.TableInfo, request, "")
		require.NoError(t, err)
		require.Equal(t, []int64{0, 0}, count.ByDigest)
		require.Positive(t, count.HistoryThrough)
		require.Less(t, count.HistoryThrough, before.CommittedAt)
		erased := n.erase(unchanged, "ada")
		require.Equal(t, []string{"overwrite", "append", "replace", "replace"}, n.snapshots(erased), "from the deletion on")
	})
}

func TestAnErasureByValueTakesTheEarlierVersionsOfItsRows(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startJSONTable(t, true)
		client := kafkaClient(t, n.Server)
		n.produce(client, kgo.KeyStringRecord("1", `{"email": "ada@old"}`), kgo.KeyStringRecord("2", `{"email": "bob@new"}`))
		n.commit()
		n.produce(client, kgo.KeyStringRecord("1", `{"email": "ada@new"}`))
		erased := n.erase(n.commit(), "ada@new", "email")
		request := &ops.EraseTableRowsRequest{Columns: []string{"email"}, Digests: tables.Digests(erased.TableID, []string{"ada@old"})}
		count, err := n.store.CountRows(t.Context(), &erased.TableInfo, request, "")
		require.NoError(t, err)
		require.Zero(t, count.HistoryThrough, "neither a deleted row nor an earlier snapshot has it")
	})
}

func TestAnErasureTakesTheDeletedRowsThatItCannotRecognise(t *testing.T) {
	for name, c := range map[string]struct {
		first, second *kgo.Record
		sought        string
		columns       []string
	}{
		"a row that is not decoded": {
			kgo.KeyStringRecord("5", `{"email": "ada",`), &kgo.Record{Key: []byte("5")}, "ada", []string{"email"},
		},
		"a key whose field was renamed": {
			kgo.KeyStringRecord(`{"id": 5}`, `{"email": "ada"}`), kgo.KeyStringRecord(`{"user": 5}`, `{}`), `{"user": 5}`, nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				n := startJSONTable(t, true)
				client := kafkaClient(t, n.Server)
				records := []*kgo.Record{c.first}
				for other := range 20 { // so that maintenance does not rewrite the file
					records = append(records, kgo.KeyStringRecord(fmt.Sprint("other", other), `{"email": "bob"}`))
				}
				n.produce(client, records...)
				n.commit()
				// The tombstone replaces the first row, as a renamed key field does in a table from below feature level 13.
				n.produce(client, &kgo.Record{Key: c.first.Key}, c.second)
				erased := n.erase(n.commit(), c.sought, c.columns...)
				require.EqualValues(t, 20, erased.Totals.Rows)
				request := &ops.EraseTableRowsRequest{Digests: tables.Digests(erased.TableID, []string{"5"})}
				count, err := n.store.CountRows(t.Context(), &erased.TableInfo, request, "")
				require.NoError(t, err)
				require.Zero(t, count.HistoryThrough, "neither a deleted row nor an earlier snapshot has the key")
			})
		})
	}
}

func TestAnErasureSparesLaterRecords(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		before := n.commit("ada", "bob")
		n.configure("table.max.lag.ms", "3600000") // the round that the erasure waits for then takes both records
		produce(t, n.Server, "ada")
		request := &ops.EraseTableRowsRequest{TableID: before.TableID, Columns: []string{"value"}}
		request.Digests = tables.Digests(before.TableID, []string{"ada"})
		result, err := n.Plane().EraseTableRows(t.Context(), request)
		require.NoError(t, err)
		require.NoError(t, result.Err())
		produce(t, n.Server, "ada")
		n.configure("table.max.lag.ms", "1000")
		erased := n.await(func(now *ops.DescribeTableResponse) bool { return now.Erased > 0 })
		require.EqualValues(t, 2, erased.Totals.Erased)
		require.ElementsMatch(t, []any{"bob", "ada"}, column(n.rows(), "value"))
	})
}

func TestAnInstantIsFoundInEachSpelling(t *testing.T) {
	stored := tables.Digests(store.TableID{}, []string{"2026-01-02T12:00:00Z"})
	for _, spelling := range []string{"2026-01-02T12:00:00.000Z", "2026-01-02T13:00:00+01:00"} {
		require.Contains(t, string(tables.Digests(store.TableID{}, []string{spelling})), string(stored))
	}
}

func TestATableDoesNotGoBackOverAnErasure(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		kept := n.commit("one", "two")
		n.loseCommits(kept, n.erase(kept, "one", "value"))
		n.findDamage()
		stopped := n.await(func(t *ops.DescribeTableResponse) bool { return t.Problem != "" })
		require.Contains(t, stopped.Problem, "rows that were erased")
	})
}

func TestAnUpsertTableHasTheNewestRowOfEachKey(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		client := kafkaClient(t, n.Server)
		alter := func(name, value string) error {
			config := []kadm.AlterConfig{{Name: name, Value: &value}}
			responses, err := kadm.NewClient(client).AlterTopicConfigs(t.Context(), config, "orders")
			require.NoError(t, err)
			return responses[0].Err
		}
		require.ErrorIs(t, alter("table.mode", "upsert"), kerr.InvalidConfig)
		_, err := n.Plane().DropTable(t.Context(), &ops.DropTableRequest{TableID: n.commit().TableID})
		require.NoError(t, err)
		n.configure("table.mode", "upsert")
		n.configure("table.enable", "true")
		require.ErrorIs(t, alter("table.retention.ms", "1000"), kerr.InvalidConfig)

		n.produce(client, kgo.KeyStringRecord("a", "1"), kgo.KeyStringRecord("b", "2"), kgo.KeyStringRecord("c", "3"))
		n.rows()
		n.produce(client, kgo.KeyStringRecord("a", "4"), &kgo.Record{Key: []byte("b")}, kgo.StringRecord("no key"))
		require.ElementsMatch(t, []any{"3", "4"}, column(n.rows(), "value"))
		require.EqualValues(t, 1, n.erase(n.commit(), "c").Totals.Keyless)
		require.Equal(t, []any{"4"}, column(n.rows(), "value"))
	})
}

func TestAnErasureComparesTheNamesInKeysButNotTheSpellingsOfColumns(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		n.configure("table.format", "json")
		n.produce(kafkaClient(t, n.Server),
			kgo.KeyStringRecord(`{"user": 7}`, `{"id": 7, "ID": 1}`), kgo.KeyStringRecord(`{"order": 7}`, `{"id": 2, "ID": 3}`),
			kgo.KeyStringRecord(`{"shop": 7}`, `{"id": 4, "ID": 7}`), kgo.KeyStringRecord(`{"cart": 7}`, `{"id": 5, "ID": 6}`))
		require.Len(t, n.rows(), 4)
		erased := n.erase(n.erase(n.commit(), `{"order":7}`), "7", "ID")
		require.Equal(t, []any{int64(5)}, column(n.rows(), "id"))
		n.erase(erased, "7")
		require.Empty(t, n.rows())
	})
}

func TestAnErasureFindsANumberWhoseColumnWidensFirst(t *testing.T) {
	for name, wider := range map[string]string{"scale": decimal(10001, 12, 4), "double": typedAs("double", "1.5")} {
		t.Run(name, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				n := startJSONTable(t, false)
				before := n.commit(decimal(1050, 10, 2))
				n.configure("table.max.lag.ms", "3600000")
				produce(t, n.Server, wider)
				require.EqualValues(t, 1, n.erase(before, "10.50", "x").Totals.Erased)
			})
		})
	}
}
