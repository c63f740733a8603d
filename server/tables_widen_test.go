package server_test

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/server/tableoverride"
	"github.com/cpnode/cpnode/test/framework/tablerows"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// typed returns a record of Kafka Connect's JsonConverter with the single field x. attributes are the members of the field's schema.
func typed(attributes, value string) string {
	return fmt.Sprintf(`{"schema": {"type": "struct", "fields": [{"field": "x", "optional": true, %s}]}, "payload": {"x": %s}}`,
		attributes, value)
}

func typedAs(kind, value string) string { return typed(fmt.Sprintf(`"type": %q`, kind), value) }

func decimal(unscaled int64, precision, scale int) string {
	attributes := fmt.Sprintf(`"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", `+
		`"parameters": {"scale": "%d", "connect.decimal.precision": "%d"}`, scale, precision)
	return typed(attributes, `"`+base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint64(nil, uint64(unscaled)))+`"`)
}

// eachVersion calls visit with the metadata of each committed version, the oldest first.
func (n *tableNode) eachVersion(visit func(*tablerows.Metadata, []tablerows.Row)) {
	folder := n.folderOf(n.commit())
	var paths []string
	require.NoError(n, folder.List(n.Context(), "metadata/", "", func(o objectstore.Object) bool {
		if strings.HasSuffix(o.Key, ".json") {
			paths = append(paths, o.Key)
		}
		return true
	}))
	for _, path := range slices.Sorted(slices.Values(paths)) {
		metadata, err := folder.Load(n.Context(), path)
		require.NoError(n, err)
		rows, err := folder.Rows(n.Context(), metadata)
		require.NoError(n, err)
		visit(metadata, rows)
	}
}

func (n *tableNode) metadata() *tablerows.Metadata {
	t := n.commit()
	metadata, err := n.folderOf(t).Load(n.Context(), t.Metadata)
	require.NoError(n, err)
	return metadata
}

func texts(values []any) (all []string) {
	for _, value := range values {
		all = append(all, fmt.Sprint(value))
	}
	return all
}

func TestAWideningKeepsEveryValue(t *testing.T) {
	const date = `"type": "int32", "name": "org.apache.kafka.connect.data.Date"`
	const timestamp = `"type": "int64", "name": "org.apache.kafka.connect.data.Timestamp"`
	for name, c := range map[string]struct {
		records []string
		kind    string
		want    []string
	}{
		"a fraction": {[]string{`{"x": 2}`, `{"x": 2.5}`, `{"x": 3}`}, "double", []string{"2", "2.5", "3"}},
		"a fraction after a long that no double holds": {
			[]string{`{"x": 9007199254740993}`, `{"x": 0.5}`, `{"x": 0.25}`}, "decimal(38, 18)",
			[]string{"9.007199254740993e+15", "0.5", "0.25"},
		},
		"a schema's double after such a long": {
			[]string{typedAs("int64", "9007199254740993"), typedAs("double", "0.5"), typedAs("double", "1.5")}, "decimal(38, 18)",
			[]string{"9.007199254740993e+15", "0.5", "1.5"},
		},
		"an integer that a double would round": {
			[]string{`{"x": 0.5}`, `{"x": 9007199254740993}`, `{"x": 0.25}`, typedAs("string", `"a"`)}, "string",
			[]string{"0.5", "9007199254740993", "0.25", "a"},
		},
		"an integer that was printed from a double": {
			[]string{`{"x": 0.5}`, `{"x": 12345678901234567000}`}, "double", []string{"0.5", "1.2345678901234567e+19"},
		},
		"a larger scale": {[]string{decimal(1025, 10, 2), decimal(205001, 12, 4)}, "decimal(12, 4)", []string{"10.25", "20.5001"}},
		"one digit after another": {
			[]string{decimal(11, 9, 1), decimal(101, 10, 2), decimal(1001, 11, 3), decimal(10001, 12, 4)}, "decimal(17, 9)",
			[]string{"1.1", "1.01", "1.001", "1.0001"},
		},
		"more than 38 digits": {[]string{decimal(7, 38, 0), decimal(12345, 10, 4)}, "decimal(38, 4)", []string{"7", "1.2345"}},
		"a date and a timestamp": {
			[]string{typed(date, "1"), typed(timestamp, "5")}, "timestamptz", []string{"86400000000", "5000"},
		},
		"a schema's string": {[]string{typedAs("int32", "7"), typedAs("string", `"seven"`)}, "string", []string{"7", "seven"}},
		"a list after a string": {
			[]string{typedAs("string", `"a"`), typed(`"type": "array", "items": {"type": "string"}`, `["b"]`), typedAs("string", `"c"`)},
			"string", []string{"a", `["b"]`, "c"},
		},
		"bytes that are no text": {
			[]string{typedAs("bytes", `"/w=="`), typedAs("string", `"a"`), typedAs("string", `"b"`)}, "binary", []string{"\xff", "a", "b"},
		},
		"a number after such bytes": {
			[]string{typedAs("bytes", `"/w=="`), typedAs("int32", "7"), typedAs("boolean", "true")}, "binary", []string{"\xff", "7", "true"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				n := startJSONTable(t, false)
				table := n.commit(c.records...)
				require.Equal(t, "0", missedOf(table))
				require.Equal(t, c.kind, n.metadata().Schema().Types()["x"])
				n.eachVersion(func(metadata *tablerows.Metadata, _ []tablerows.Row) {
					require.LessOrEqual(t, len(metadata.Schema().Fields), 3, "the built-in columns and x")
				})
				got := texts(column(n.rows(), "x"))
				for i := range got {
					if strings.Contains(got[i], ".") {
						got[i] = strings.TrimSuffix(strings.TrimRight(got[i], "0"), ".")
					}
				}
				require.ElementsMatch(t, c.want, got)
			})
		})
	}
}

func TestADoubleWidensForAnIntegerOnlyIfADecimalHoldsItsValues(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startJSONTable(t, false)
		n.commit(`{"tiny": 1e-30, "id": 0.5, "ids": [0.5]}`)
		for _, missed := range []string{"1 tiny:inexact", "2 tiny:inexact"} {
			table := n.commit(`{"tiny": 9007199254740993, "id": "9007199254740993", "ids": [9007199254740993]}`)
			require.Equal(t, missed, missedOf(table))
		}
		types := n.metadata().Schema().Types()
		require.Equal(t, "double", types["tiny"])
		require.Equal(t, "decimal(38, 18)", types["id"])
		require.Contains(t, column(n.rows(), "tiny"), 1e-30)

		n.commit(`{"schema": {"type": "struct", "fields": [{"field": "id", "type": "string"}]}, "payload": {"id": "a"}}`)
		require.ElementsMatch(t, []any{"0.5", "9007199254740993", "9007199254740993", "a"}, column(n.rows(), "id"))
	})
}

// manyDays is the number of files that fillDays adds: one file for each day.
const manyDays = 12

// fillDays adds a row for each of manyDays, with the amount 1 in every third row.
func (n *tableNode) fillDays() *ops.DescribeTableResponse {
	var records []*kgo.Record
	for day := range manyDays {
		value := `{"id": 1}`
		if day%3 == 0 {
			value = `{"id": 1, "amount": 1}`
		}
		records = append(records, &kgo.Record{Timestamp: time.Unix(int64(day+1)*86400, 0), Value: []byte(value)})
	}
	n.produce(kafkaClient(n.Bed, n.Server), records...)
	return n.await(func(t *ops.DescribeTableResponse) bool { return t.Totals.Rows == manyDays })
}

// startSlowlyWideningTable starts a table of plain JSON whose widenings examine two files in each pass.
func startSlowlyWideningTable(t *testbed.Bed) *tableNode {
	n := startTableNode(t, func(c *server.Config) { tableoverride.Set(c, tableoverride.Values{WideningFiles: 2}) })
	n.configure("table.format", "json")
	return n
}

func sumOf(rows []tablerows.Row, name string) (sum float64) {
	for _, value := range column(rows, name) {
		switch number := value.(type) {
		case int64:
			sum += float64(number)
		case float64:
			sum += number
		}
	}
	return sum
}

func TestAWideningTakesSeveralPassesAndRewritesOnlyFilesWithValues(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startSlowlyWideningTable(t)
		n.fillDays()
		n.commit(`{"amount": 0.5}`)
		var rewritten int
		var kinds, progress []string
		n.eachVersion(func(metadata *tablerows.Metadata, rows []tablerows.Row) {
			if len(rows) < manyDays {
				return
			}
			require.InDelta(t, 4+0.5*float64(len(rows)-manyDays), sumOf(rows, "amount"), 0)
			require.Len(t, metadata.Schema().Fields, 4, "queries see no column that is being filled")
			progress = append(progress, metadata.Properties["cpnode.widening"])
			var removed int
			_ = json.Unmarshal([]byte(metadata.Snapshots[len(metadata.Snapshots)-1].Summary["deleted-data-files"]), &removed) // or absent
			if removed > 0 {
				rewritten += removed
				kinds = append(kinds, metadata.Schema().Types()["amount"])
			}
		})
		require.Equal(t, 4, rewritten)
		require.Contains(t, progress, `{"types":{"amount":"double"},"done":4,"files":12}`)
		require.Equal(t, "long", kinds[0], "the first pass does not end the widening")
		require.Equal(t, "double", n.metadata().Schema().Types()["amount"])
	})
}

func TestALargeTableShowsItsWideningBeforeTheFirstPass(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		n.recreateAsV3("append", "json")
		const largeRows = 4
		incompressible := make([]byte, 300<<10)
		random := rand.NewChaCha8([32]byte{})
		for range largeRows {
			_, _ = random.Read(incompressible) // never fails
			n.commit(`{"amount": 1, "padding": "` + base64.StdEncoding.EncodeToString(incompressible) + `"}`)
		}
		n.commit(strings.Replace(typedAs("string", `"none"`), `"x"`, `"amount"`, 2))
		var progress []string
		n.eachVersion(func(metadata *tablerows.Metadata, _ []tablerows.Row) {
			if text := metadata.Properties["cpnode.widening"]; text != "" {
				progress = append(progress, text)
				require.Equal(t, "long", metadata.Schema().Types()["amount"])
			}
		})
		require.Len(t, progress, 1, "one pass ends the widening, and needs no renewal")
		require.Contains(t, progress[0], `{"types":{"amount":"string"},"done":0,`)
		require.ElementsMatch(t, []any{"1", "1", "1", "1", "none"}, column(n.rows(), "amount"))
	})
}

func TestATableThatIsRewoundIntoAWideningFinishesIt(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startSlowlyWideningTable(t)
		kept := n.fillDays()
		lost := n.commit(`{"amount": 0.5}`, `{"later": 1}`)
		kept.Version += 3
		n.loseCommits(kept, lost)
		n.findDamage()
		n.await(func(t *ops.DescribeTableResponse) bool { return t.Version > lost.Version && t.Damage == "" })
		rows := n.rows()
		require.Len(t, rows, manyDays+2)
		require.InDelta(t, 4.5, sumOf(rows, "amount"), 0)
		require.InDelta(t, 1, sumOf(rows, "later"), 0)
	})
}

func TestAWideningKeepsEmptyListsAndStructs(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startJSONTable(t, false)
		n.commit(`{"id": 1, "sizes": [1], "box": {"width": 1}}`, `{"id": 2, "sizes": []}`, `{"id": 3, "box": {}}`, `{"id": 4}`)
		n.commit(`{"id": 5, "sizes": [1.5], "box": {"width": 1.5}}`)
		snapshots := n.metadata().Snapshots
		require.Equal(t, "3", snapshots[len(snapshots)-2].Summary["deleted-data-files"], "one pass widens both columns")
		require.Contains(t, column(n.rows(), "box"), tablerows.Row{"width": nil})
	})
}

func TestAnUpsertTableWidensWithoutItsReplacedRows(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		n.recreateAsV3("upsert", "json")
		client := kafkaClient(t, n.Server)
		upsert := func(key, value string) *kgo.Record { return &kgo.Record{Key: []byte(key), Value: []byte(value)} }
		n.produce(client, upsert("a", `{"id": 1, "x": 1}`), upsert("b", `{"id": 2, "x": 2}`))
		n.rows()
		n.produce(client, upsert("a", `{"id": 1, "x": 3}`))
		before := n.lineages("id")
		n.produce(client, upsert("c", `{"id": 3, "x": 0.5}`))
		require.ElementsMatch(t, []any{3.0, 2.0, 0.5}, column(n.rows(), "x"))
		require.Subset(t, n.lineages("id"), before)
	})
}

func TestNewRowsWaitForALostFileThatAWideningNeeds(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startJSONTable(t, false)
		folder := n.folderOf(n.commit(`{"x": 1}`))
		var path string
		require.NoError(t, folder.List(t.Context(), "data/", "", func(o objectstore.Object) bool {
			path = o.Key
			return false
		}))
		content, err := folder.Read(t.Context(), path)
		require.NoError(t, err)
		require.NoError(t, folder.Delete(t.Context(), []string{path})[0])

		produce(t, n.Server, `{"x": 0.5}`)
		blocked := n.await(func(t *ops.DescribeTableResponse) bool { return t.Problem != "" })
		require.Contains(t, blocked.Problem, "wait until the table's files are repaired")
		require.EqualValues(t, 1, blocked.Totals.Rows)

		require.NoError(t, folder.Put(t.Context(), path, strings.NewReader(string(content)), int64(len(content))))
		_, err = runWorker(t, n.Server, "table-sweeper")
		require.NoError(t, err)
		require.ElementsMatch(t, []any{1.0, 0.5}, column(n.rows(), "x"))
	})
}

func TestAJobThatPollsBySequenceNumberSeesEveryChangeOfAWidening(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startSlowlyWideningTable(t)
		n.recreateAsV3("append", "json")
		n.fillDays()
		before := n.lineages("_timestamp")
		n.commit(strings.Replace(typedAs("string", `"none"`), `"x"`, `"amount"`, 2))
		require.Equal(t, "string", n.metadata().Schema().Types()["amount"])
		n.checkPolling(before)
	})
}

func TestAJobThatPollsBySequenceNumberSeesEveryChangeOfARewrite(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, func(c *server.Config) { tableoverride.Set(c, tableoverride.Values{RewriteFiles: 5}) })
		n.recreateAsV3("append", "json")
		n.fillDays()
		before := n.lineages("_timestamp")
		n.configure("table.column.types", "amount:string")
		n.rewrite()
		n.commit(`{"amount": 2}`) // this row waits for the renewal
		n.checkPolling(before)
	})
}

// checkPolling verifies that a job that polls each version by sequence number ends with the current amounts, and that the rows without an
// amount still have their earlier lineage, which before holds by timestamp.
func (n *tableNode) checkPolling(before map[any]tablerows.Lineage) {
	var polled int64
	copies := map[int64]any{}
	n.eachVersion(func(metadata *tablerows.Metadata, rows []tablerows.Row) {
		for _, row := range rows {
			if lineage := tablerows.LineageOf(row); lineage.LastUpdated > polled {
				copies[lineage.RowID] = row["amount"]
			}
		}
		polled = metadata.Snapshots[len(metadata.Snapshots)-1].SequenceNumber
	})
	for _, row := range n.rows() {
		require.Equal(n, row["amount"], copies[tablerows.LineageOf(row).RowID])
		if row["amount"] == nil {
			require.Equal(n, before[row["_timestamp"]], tablerows.LineageOf(row))
		}
	}
}

func TestARewriteRenewsOnlyTheRowsThatItChanges(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startTableNode(t, nil)
		n.recreateAsV3("append", "json")
		n.commit(`{"total": 10}`)
		n.configure("table.format", "bytes")
		n.commit(`{"total": 20}`)
		before := n.lineages("total")
		n.configure("table.format", "json")
		lastOperation := func() (string, int64) {
			n.rewrite()
			snapshots := n.metadata().Snapshots
			return snapshots[len(snapshots)-1].Summary["operation"], snapshots[len(snapshots)-1].SequenceNumber
		}
		operation, number := lastOperation()
		require.Equal(t, "overwrite", operation)
		want := map[any]tablerows.Lineage{int64(10): before[int64(10)], int64(20): {RowID: before[nil].RowID, LastUpdated: number}}
		require.Equal(t, want, n.lineages("total"))

		operation, _ = lastOperation()
		require.Equal(t, "replace", operation)
		require.Equal(t, want, n.lineages("total"))
	})
}
