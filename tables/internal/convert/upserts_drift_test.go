package convert

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/missed"
)

func newCountingTable(t *testing.T) *upsertTable {
	x := newUpsertTable(t, "json")
	return x
}

// change sends a Debezium event in plain JSON, and returns the table's resulting count.
func (x *upsertTable) change(op, key, after string) missed.Count {
	x.produce(0, key, fmt.Sprintf(`{"op": %q, "before": null, "after": %s, "source": {}}`, op, after))
	require.NoError(x, x.round())
	return x.current.Missed.Total(missed.Table{})
}

func countOf(rows int64, name string, cause missed.Cause) missed.Count {
	return missed.Count{Rows: rows, Fields: []missed.Field{{Name: name, Cause: cause}}}
}

func TestAChangedKeyIsCountedUntilATruncation(t *testing.T) {
	x := newCountingTable(t)
	x.change("c", `{"id": 1}`, `{"n": 1}`)
	require.Zero(t, x.change("c", `{"renamed": 2}`, `{"n": 2}`))
	require.Zero(t, x.change("u", `{"id": 1, "shop": null}`, `{"n": 3}`))
	require.Equal(t, countOf(2, "id, shop", missed.KeyChanged), x.change("d", `{"shop": 7, "id": 1}`, "null"))
	require.Zero(t, x.change("t", "", "null"))
	require.Zero(t, x.change("c", `{"shop": 7, "id": 1}`, `{"n": 4}`))
	require.Equal(t, countOf(2, "id, store", missed.KeyChanged), x.change("u", `{"store": 7, "id": 1}`, `{"n": 5}`))
}

func TestAKeyThatMovesToAnotherColumnIsCounted(t *testing.T) {
	x := newCountingTable(t)
	x.change("c", `{"id": 1}`, `{"id": 1, "serial": 77}`)
	require.Equal(t, countOf(2, "serial", missed.KeyChanged), x.change("u", `{"serial": 77}`, `{"id": 1, "serial": 77}`))
}

func TestOtherProducersMayHaveAnyKeys(t *testing.T) {
	x := newCountingTable(t)
	x.produce(0, `{"user": 1}`, `{"a": 1}`)
	x.produce(0, `{"order": 1, "line": 2}`, `{"b": 1}`)
	require.NoError(t, x.round())
	require.Zero(t, x.current.Missed.Total(missed.Table{}))
}

func TestADroppedColumnIsCountedWhileTheNewestEventLacksIt(t *testing.T) {
	x := newCountingTable(t)
	x.change("c", `{"id": 1}`, `{"n": 1, "city": "Ulm"}`)
	require.Zero(t, x.change("c", `{"id": 2}`, `{"n": 2, "city": null}`))
	require.Equal(t, countOf(2, "city", missed.Dropped), x.change("u", `{"id": 2}`, `{"n": 2, "town": "Jena"}`))
	require.Zero(t, x.change("u", `{"id": 2}`, `{"n": 2, "city": null, "town": "Jena"}`))
}

func TestAnUpdateWithoutItsDocumentIsCounted(t *testing.T) {
	x := newCountingTable(t)
	x.change("c", `{"id": "1"}`, `"{\"n\": 1}"`)
	require.Equal(t, countOf(1, "", missed.NoDocument), x.change("u", `{"id": "1"}`, "null"))
}

func TestPositionsFollowTheLogOfEachDatabase(t *testing.T) {
	for database, sources := range map[string][]map[string]string{
		"PostgreSQL": {{"lsn": "9"}, {"lsn": "10"}},
		"MySQL": {
			{"file": "my.db-bin.000009", "pos": "900", "row": "0"}, {"file": "my.db-bin.000009", "pos": "900", "row": "70000"},
			{"file": "my.db-bin.000009", "pos": "4000000000", "row": "0"}, {"file": "my.db-bin.000010", "pos": "4", "row": "0"},
		},
		"SQL Server": {
			{"commit_lsn": "00000027:00000758:0005"},
			{"change_lsn": "00000027:00000758:000a", "commit_lsn": "00000027:00000ac0:0007", "event_serial_no": "1"},
			{"change_lsn": "00000027:00000758:000a", "commit_lsn": "00000027:00000ac0:0007", "event_serial_no": "2"},
			{"change_lsn": "00000028:00000010:0001", "commit_lsn": "00000028:00000010:0002", "event_serial_no": "1"},
		},
		"Oracle": {{"scn": "2122185"}, {"scn": "12122184"}},
	} {
		var last int64
		for _, source := range sources {
			position := positionOf(func(name string) string { return source[name] })
			require.Greater(t, position, last, "%s: %v", database, source)
			last = position
		}
	}
}

// decimalRecord returns a record of JsonConverter.
func decimalRecord(precision, scale int, total string) string {
	return fmt.Sprintf(`{"schema": {"type": "struct", "fields": [{"field": "total", "type": "bytes",
		"name": "org.apache.kafka.connect.data.Decimal", "parameters": {"connect.decimal.precision": "%d", "scale": "%d"}}]},
		"payload": {"total": %s}}`, precision, scale, total)
}

func TestARewriteRoundsNoDecimalOfAnOrdinaryScale(t *testing.T) {
	x := newTable(t, columns.New(), "json")
	x.convertText(decimalRecord(38, 20, "0.11111111111111111111"))
	x.rewrite()
	require.Equal(t, []string{"total decimal(38, 20)"}, x.types())
	require.Nil(t, x.kafka("error")[0])
}

func TestADecimalOfOver38DigitsKeepsThoseBeforeItsPoint(t *testing.T) {
	record := func(total string) string { return decimalRecord(65, 30, total) }
	x := newTable(t, columns.New(), "json")
	x.convertText(record("150000000.25"), record("1.5"), record("0.0000000000000000004"))
	require.Equal(t, []string{"total decimal(38, 30)"}, x.types(), "a table of an earlier release keeps its type")
	require.Nil(t, x.column("total")[0])
	require.Equal(t, []string{"total"}, x.current.Schema().CappedByRewrite())

	x.rewrite()
	x.convertText(record("250000000.25"))
	require.Equal(t, []string{"total decimal(38, 18)"}, x.types())
	require.NotContains(t, x.column("total"), nil)
	var isRounded []bool
	for _, failure := range x.kafka("error") {
		isRounded = append(isRounded, failure != nil)
	}
	require.Equal(t, []bool{false, false, true, false}, isRounded)
}

func TestAnErasureFindsAFieldOutsideItsColumn(t *testing.T) {
	x := newUpsertTable(t, "bytes")
	loose := x.register("JSON", `{"type": "object", "properties": {"buyer": {"type": "integer"}, "payer": {"type": "integer"}}}`)
	x.produce(0, "wrong type", strings.Replace(string(loose(`{"buyer": 1, "payer": 777}`)), "777", `"777"`, 1))
	x.produce(0, "kept", string(loose(`{"buyer": 3, "payer": 4}`)))
	x.produce(0, "before a rename", string(x.protobuf("int64 uid = 1;")(`{"uid": 777}`)))
	require.NoError(t, x.round())
	x.produce(0, "reused name", string(x.protobuf("int64 uid_old = 1; string uid = 2;")(`{"uid": "777"}`)))
	require.NoError(t, x.round())
	x.erase("777", "buyer", "payer", "uid")
	require.EqualValues(t, 1, x.totals.Rows)
}
