package convert

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/tables/internal/columns"
)

func (x *table) avro(name string, fields ...string) func(string) []byte {
	return x.register("AVRO", fmt.Sprintf(`{"type": "record", "name": %q, "fields": [{%s}]}`, name, strings.Join(fields, "}, {")))
}

func (x *table) protobuf(fields string) func(string) []byte {
	return x.register("PROTOBUF", `syntax = "proto3"; message Order { `+fields+` }`)
}

func decimalField(precision, scale int) string {
	return fmt.Sprintf(`"name": "total", "type": {"type": "bytes", "logicalType": "decimal", "precision": %d, "scale": %d}`,
		precision, scale)
}

func TestARewriteJoinsTheColumnsOfAField(t *testing.T) {
	for name, schema := range map[string]*columns.Schema{"new": columns.New(), "legacy": columns.NewLegacy()} {
		t.Run(name, func(t *testing.T) {
			x := newTable(t, schema, "bytes")
			before := x.avro("Order", decimalField(10, 2), `"name": "note", "type": "string"`)
			after := x.avro("Order", decimalField(12, 4), `"name": "note", "type": "string"`)
			x.convert(before(`{"total": "-250.00", "note": ""}`))
			x.convert(after(`{"total": "1008.5001", "note": ""}`))
			const split = `the field "total" is split over the columns total (decimal(10, 2)) and total_2 (decimal(12, 4))`
			require.Equal(t, []string{split}, x.splits())

			x.rewriteOne()
			x.convert(before(`{"total": "1.00", "note": ""}`))
			require.Equal(t, []any{-250.0, nil, 1.0}, x.column("total"), "the table answers as before")

			x.rewrite()
			x.convert(before(`{"total": "2.00", "note": ""}`))
			require.Equal(t, []string{"total decimal(12, 4)", "note string"}, x.types())
			require.Equal(t, []any{-250.0, 1008.5001, 1.0, 2.0}, x.column("total"))
		})
	}
}

func TestAValueThatItsColumnRoundsIsKept(t *testing.T) {
	x := newTable(t, columns.New(), "bytes")
	x.convert(x.avro("Order", `"name": "n", "type": "long"`)(`{"n": 9007199254740993}`))
	x.convert(x.avro("Order", `"name": "n", "type": "double"`)(`{"n": 0.5}`))
	x.rewrite()
	require.Equal(t, []any{9007199254740992.0, 0.5}, x.column("n"))
	require.Equal(t, []any{`{"n":9007199254740993}`, nil}, x.kafka("other_fields"))
	require.Contains(t, x.kafka("error")[0], "is rounded")
}

func TestARenamedFieldKeepsItsColumn(t *testing.T) {
	versions := map[string]func(*table) [][]byte{
		"Avro": func(x *table) [][]byte {
			return [][]byte{
				x.avro("Order", `"name": "amount", "type": "long"`)(`{"amount": 1}`),
				x.avro("Order", `"name": "cents", "type": "long", "aliases": ["amount"]`)(`{"cents": 2}`),
				x.avro("Order", `"name": "cents", "type": "long"`)(`{"cents": 3}`),
			}
		},
		"Protobuf": func(x *table) [][]byte {
			return [][]byte{
				x.protobuf("int64 amount = 1;")(`{"amount": 1}`),
				x.protobuf("int64 cents = 1;")(`{"cents": 2}`),
				x.protobuf("int64 price = 1;")(`{"price": 3}`),
			}
		},
	}
	for name, valuesOf := range versions {
		for _, schema := range []*columns.Schema{columns.New(), columns.NewLegacy()} {
			x := newTable(t, schema, "bytes")
			for _, value := range valuesOf(x) {
				x.convert(value)
			}
			if schema.IsLegacy() {
				require.Contains(t, x.types(), "cents long", "%s keeps the rules of 0.5.0", name)
				require.NotContains(t, x.rows()[0]["_kafka"], "schema_id")
				x.rewrite()
			}
			require.Equal(t, []string{"amount long"}, x.types(), name)
			require.Equal(t, []any{int64(1), int64(2), int64(3)}, x.column("amount"), name)
		}
	}
}

func TestAFieldThatTakesAnothersFirstNameIsAnotherField(t *testing.T) {
	x := newTable(t, columns.New(), "bytes")
	const amount, cents = `"name": "amount", "type": "long"`, `"name": "cents", "type": "long", "aliases": ["amount"]`
	x.convert(x.avro("Order", amount)(`{"amount": 1}`), x.avro("Order", cents)(`{"cents": 2}`))
	x.convert(x.avro("Order", amount, cents)(`{"cents": 3, "amount": 30}`))
	require.Empty(t, x.splits())
	require.Equal(t, []any{int64(1), int64(2), int64(3)}, x.column("amount"))
	require.Equal(t, []any{nil, nil, int64(30)}, x.column("amount_2"))
}

func TestFieldsThatAreNumberedByPositionKeepTheirColumns(t *testing.T) {
	for _, schema := range []*columns.Schema{columns.New(), columns.NewLegacy()} {
		x := newTable(t, schema, "bytes")
		x.convert(x.protobuf("int64 a = 1; int64 b = 2;")(`{"a": 1, "b": 10}`))
		x.convert(x.protobuf("int64 b = 1;")(`{"b": 20}`))
		x.convert(x.protobuf("int64 b = 1; int64 c = 2;")(`{"b": 30, "c": 300}`))
		x.rewrite()
		require.Equal(t, []string{"a long", "b long", "c long"}, x.types())
		require.Equal(t, []any{int64(10), int64(20), int64(30)}, x.column("b"))
	}
}

func TestARewriteGivesALegacyTableTheTypesOfItsDatabase(t *testing.T) {
	x := newTable(t, columns.NewLegacy(), "bytes")
	encode := x.avro("Value", `"name": "due", "type": {"type": "int", "connect.name": "io.debezium.time.Date"}`,
		`"name": "paid", "type": {"type": "string", "connect.name": "io.debezium.time.ZonedTimestamp"}`)
	value := encode(`{"due": 20545, "paid": "1970-01-01T00:00:01Z"}`)
	x.convert(value)
	require.Equal(t, []string{"due int", "paid string"}, x.types())
	x.rewrite()
	x.convert(value)
	require.Equal(t, []string{"due date", "paid timestamptz"}, x.types())
	require.Equal(t, []any{int32(20545), int32(20545)}, x.column("due"))
	require.Equal(t, []any{int64(1e6), int64(1e6)}, x.column("paid"))
}

func TestRowsSayWhichEventTheyWere(t *testing.T) {
	x := newTable(t, columns.New(), "bytes")
	const field = `"name": "cents", "type": "long"`
	x.convert(x.avro("Paid", field)(`{"cents": 5}`), x.avro("Refunded", field)(`{"cents": 5}`), nil)
	require.Equal(t, []any{int32(1), int32(2), nil}, x.kafka("schema_id"))
	require.Equal(t, []any{"Paid", "Refunded", nil}, x.kafka("schema_name"))
	require.Equal(t, []any{false, false, true}, x.kafka("tombstone"))
}

func TestRawValuesAreNeverTakenForSchemaIDs(t *testing.T) {
	x := newTable(t, columns.New(), "raw")
	x.convert(x.avro("Order", `"name": "n", "type": "long"`)(`{"n": 1}`))
	require.Equal(t, []string{"value binary"}, x.types())
}

func TestALaterFormatAppliesToEarlierRowsAfterARewrite(t *testing.T) {
	for _, schema := range []*columns.Schema{columns.New(), columns.NewLegacy()} {
		x := newTable(t, schema, "bytes")
		x.convertText(`{"value": 1}`)
		x.config["table.format"] = "text"
		x.convertText(`{"value": 2.5}`, `none`)
		require.Len(t, x.splits(), 1)
		x.rewrite()
		require.Equal(t, []any{`{"value": 1}`, `{"value": 2.5}`, `none`}, x.column("value"))

		x.config["table.format"] = "json"
		x.convertText(`{"value": 3}`)
		require.Equal(t, []string{"earlier rows have their whole record in the column value"}, x.splits())
		x.rewrite()
		require.Equal(t, []string{"value double"}, x.types())
		require.Equal(t, []any{1.0, 2.5, nil, 3.0}, x.column("value"))
		require.EqualValues(t, "none", x.kafka("value")[2])
	}
}

func TestPlainJSONGetsColumns(t *testing.T) {
	x := newTable(t, columns.New(), "json")
	x.convertText(`{"id": 1, "price": 2, "tags": [], "to": {"city": "Oslo"}}`, `{"id": 2, "price": 2.5, "none": null}`, `{"bad": 1`)
	require.Equal(t, []string{"id long", "price double", "to struct<city: string>"}, x.types())
	require.Equal(t, []any{`{"tags":[]}`, nil, nil}, x.kafka("other_fields"))
	require.Contains(t, x.kafka("error")[2], "not valid JSON")

	x.convertText(`{"id": "n/a", "price": 3}`, `{"id": 5}`)
	require.Equal(t, []any{int64(1), int64(2), nil, nil, int64(5)}, x.column("id"))
	require.Equal(t, []any{nil, nil, nil, "n/a", nil}, x.column("id_2"))
	require.Len(t, x.splits(), 1)
}

func TestJSONBeyondTheLastColumnIsKept(t *testing.T) {
	x := newTable(t, columns.New(), "json")
	var members []string
	for i := range 2 * columns.MaxColumns {
		members = append(members, fmt.Sprintf(`"k%d":%d`, i, i))
	}
	x.convertText("{" + strings.Join(members, ",") + "}")
	require.Len(t, x.current.Schema().Root.Leaves(), columns.MaxColumns)
	require.Equal(t, "{"+strings.Join(members[len(x.types()):], ",")+"}", x.kafka("other_fields")[0])
}

func TestJSONIsReadAsProgramsWriteIt(t *testing.T) {
	x := newTable(t, columns.New(), "json")
	x.convertText("\uFEFF"+`{"n": 1}`, `{"n": 2, "s": "cut \ud83d"}`, `{"n": 3, "`+"\xff"+`": 0}`)
	require.Equal(t, []any{int64(1), int64(2), int64(3)}, x.column("n"))
	require.Equal(t, []any{nil, "cut \uFFFD", nil}, x.column("s"))
	require.Contains(t, x.kafka("error")[1], "half of a character")
	require.Contains(t, x.kafka("error")[2], "is not UTF-8")
	require.Len(t, x.types(), 3)
}

func TestARewriteDecodesTheRowsThatKeptTheirBytes(t *testing.T) {
	x := newTable(t, columns.New(), "bytes")
	x.config["table.value.subject"] = "orders-value"
	x.avro("Wrong", `"name": "z", "type": "int"`)
	x.convertText(`{"n": 1}`, "\x00\x00\x00\x00\x02\x04", `junk`)
	x.avro("Right", `"name": "n", "type": "int"`)
	x.rewrite()
	require.Equal(t, []any{int32(1), int32(2), nil}, x.column("n"))
	require.Equal(t, []any{nil, nil, "junk"}, x.kafka("value"))
	require.Equal(t, []any{"Right", "Right", nil}, x.kafka("schema_name"))
}

func TestASubjectAppliesToRecordsWithoutAnID(t *testing.T) {
	x := newTable(t, columns.New(), "bytes")
	x.config["table.value.subject"] = "orders-value"
	_, err := newDecoders(x.job()).ofUnframed(x.ctx, []byte("{}"))
	require.ErrorContains(t, err, "table.value.subject", "the table waits for the subject")

	const frameBytes = 6
	x.convert(x.protobuf("int32 n = 1;")(`{"n": 1}`)[frameBytes:], []byte(`{"n": 2}`))
	x.avro("Order", `"name": "n", "type": "int"`)
	x.convertText(`{"n": 3}`, `{"n": "x"}`)
	x.register("JSON", `{"type": "object", "properties": {"n": {"type": "integer"}}}`)
	x.convertText(`{"n": 4}`)
	require.Equal(t, []string{"n long"}, x.types())
	require.Equal(t, "[1 2 3 <nil> 4]", fmt.Sprint(x.column("n")))
}

func TestAValueThatDoesNotDecodeHasNoNameWhereverItLies(t *testing.T) {
	x := newTable(t, columns.New(), "bytes")
	good := x.avro("Row", `"name": "id", "type": "long"`)(`{"id": 1}`)
	bad := append(good[:5:5], 0x80)
	x.convert(bad, good, bad)
	require.Equal(t, []any{nil, "Row", nil}, x.kafka("schema_name"))
	x.rewrite()
	require.Equal(t, []any{nil, "Row", nil}, x.kafka("schema_name"))
}
