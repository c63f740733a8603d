package connect_test

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/registry/format"
	"github.com/cpnode/cpnode/tables/internal/connect"
)

// recordedReader returns the reader of release 0.5.0 for a schema in testdata, and a record without its frame. Both are from a run of
// test/e2e/clients/tables with Debezium 3.7.1 and Confluent's converters 8.3.1.
func recordedReader(t *testing.T, typ format.Type, file string) (datum.Reader, []byte) {
	t.Helper()
	text, err := os.ReadFile("testdata/" + file)
	require.NoError(t, err)
	record, err := os.ReadFile("testdata/" + file + ".record")
	require.NoError(t, err)
	s, err := format.Parse(&format.Source{Type: typ, Text: string(text)})
	require.NoError(t, err)
	message, err := s.Message("")
	require.NoError(t, err)
	r, err := s.Reader(record, message)
	require.NoError(t, err)
	return r, record
}

// columnOf returns a field of the envelope's after.
func columnOf(t *testing.T, r datum.Reader, record []byte, column string) (*datum.Type, *datum.Value) {
	t.Helper()
	var a datum.Arena
	root, err := r.Read(record, &a)
	require.NoError(t, err)
	assert.Empty(t, a.Losses)
	typ := r.Type()
	v := &root
	for _, name := range []string{"after", column} {
		at := slices.IndexFunc(typ.Fields, func(f datum.Field) bool { return f.Name == name })
		require.GreaterOrEqual(t, at, 0, name)
		typ = typ.Fields[at].Type
		v = &v.Items[at]
	}
	return typ, v
}

func TestRecordsOfConfluentsConverters(t *testing.T) {
	columns := map[string]field{
		"price":   {typ: "decimal(10,2)", read: `"-1.28"`},
		"longest": {typ: "decimal(38,10)", read: `"9999999999999999999999999999.9999999999"`},
		"huge":    {typ: "decimal(38,4)", read: `"-9999999999999999999999999999999999.9999"`},
		"fee":     {typ: "decimal(38,2)", read: `"5.00"`},
		"rate":    {typ: "decimal(38,18)", read: `"1.125000000000000000"`},
		"prices":  {typ: "list<decimal(10,2)>", read: `["1.50","-0.01"]`},
		"raw":     {typ: "binary", read: `"AP8="`},
		"day":     {typ: "date", read: `"2026-04-02"`},
	}
	for file, typ := range map[string]format.Type{"types.proto": format.Protobuf, "types.json": format.JSON} {
		t.Run(file, func(t *testing.T) {
			plain, record := recordedReader(t, typ, file)
			for name, want := range columns {
				typed, v := columnOf(t, connect.Rules{}.Reader(plain), record, name)
				want.check(t, typed, v, "")
			}
			stored, _ := columnOf(t, plain, record, "price")
			assert.Equal(t, "string", typeText(stored), "a table of release 0.5.0 keeps its column")
		})
	}
}
