package format_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/avro"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/cpnode/cpnode/registry/format"
)

const orderAvro = `{"type": "record", "name": "shop.Order", "fields": [
	{"name": "id", "type": "long"},
	{"name": "paid", "type": "boolean", "default": false},
	{"name": "note", "type": ["null", "string"], "default": null},
	{"name": "ref", "type": ["null", "int", "long", {"type": "fixed", "name": "Tag", "size": 2}], "default": null},
	{"name": "total", "type": {"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2}, "default": "\u0001"},
	{"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}, "default": 0},
	{"name": "day", "type": {"type": "int", "logicalType": "date"}, "default": -1},
	{"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW", "SENT"]}, "default": "NEW"},
	{"name": "weights", "type": {"type": "map", "values": {"type": "array", "items": "float"}}, "default": {}},
	{"name": "next", "type": ["null", "Order"], "default": null}]}`

const (
	fullOrder = `{"id":9007199254740993,"paid":true,"note":"ä\n","ref":{"long":7},"total":"-1.28","at":"2026-01-31T08:00:00.5Z",` +
		`"day":"2026-01-31","state":"SENT","weights":{"a":[0.1,"NaN"],"b":[]},"next":null}`
	orderJSON = `{"type": "object", "required": ["id"], "properties": {"id": {"type": "integer"},
		"lines": {"items": {"properties": {"sku": {"pattern": "^[a-z]+$"}}}}, "mail": {"format": "email"}}}`
)

func first(t testing.TB, s *format.Schema) []int {
	t.Helper()
	message, err := s.Message("")
	require.NoError(t, err)
	return message
}

func roundTrip(t *testing.T, s *format.Schema, text string) string {
	t.Helper()
	record, err := s.Encode([]byte(text), first(t, s))
	require.NoError(t, err)
	decoded, err := s.Decode(record, first(t, s))
	require.NoError(t, err)
	return string(decoded)
}

func TestAvroRecords(t *testing.T) {
	s := mustParse(t, format.Avro, orderAvro)
	assert.Equal(t, fullOrder, roundTrip(t, s, fullOrder))
	assert.Equal(t, `{"id":1,"paid":false,"note":null,"ref":null,"total":"0.01","at":"1970-01-01T00:00:00Z","day":"1969-12-31",`+
		`"state":"NEW","weights":{},"next":null}`, roundTrip(t, s, `{"id": 1}`))
	for given, want := range map[string]string{
		`"note": {"string": "x"}`:   `"note":"x"`,
		`"ref": 7`:                  `"ref":{"int":7}`,
		`"ref": 3000000000`:         `"ref":{"long":3000000000}`,
		`"ref": "\u00ff\u0000"`:     `"ref":{"shop.Tag":"ÿ\u0000"}`,
		`"total": 1.28`:             `"total":"1.28"`,
		`"at": 9223372036854775807`: `"at":9223372036854775807`,
		`"next": {"id": 2}`:         `"next":{"id":2,`,
	} {
		assert.Contains(t, roundTrip(t, s, `{"id": 1, `+given+`}`), want)
	}
}

func TestAvroAgreesWithTheLibrary(t *testing.T) {
	s, library := mustParse(t, format.Avro, orderAvro), avro.MustParse(orderAvro)
	text := strings.Replace(fullOrder, `,"NaN"],"b":[]`, "]", 1)
	record, err := s.Encode([]byte(text), nil)
	require.NoError(t, err)
	var value any
	_, err = library.Decode(record, &value, avro.TaggedUnions())
	require.NoError(t, err)
	again, err := library.Encode(value)
	require.NoError(t, err)
	assert.Equal(t, record, again)
	assert.Equal(t, "-32/25", fmt.Sprint(value.(map[string]any)["total"]))
	assert.Equal(t, "2026-01-31 08:00:00.5 +0000 UTC", fmt.Sprint(value.(map[string]any)["at"]))
}

func TestProtobufRecords(t *testing.T) {
	s := mustParse(t, format.Protobuf, orderProto)
	order := `{"id":"7","counts":{"a":1},"card":"visa","at":"2026-01-31T08:00:00Z","lines":[{"sku":""}],"state":"NEW"}`
	assert.Equal(t, order, roundTrip(t, s, order))
	for name, want := range map[string][]int{"Refund": {1}, "shop.Order.Line": {0, 0}, "Order.Note": {0, 1}} {
		message, err := s.Message(name)
		require.NoError(t, err)
		assert.Equal(t, want, message, name)
	}
	// Some clients count the entry of the map, which lies between Line and Note.
	for _, note := range [][]int{{0, 2}, {0, 1}} {
		text, err := s.Decode([]byte("\x0a\x01x"), note)
		require.NoError(t, err)
		assert.Equal(t, `{"text":"x"}`, string(text))
	}
	_, err := s.Decode(nil, []int{2})
	assert.ErrorContains(t, err, "no message at the position [2]")
	_, err = s.Decode([]byte("\x0a\x05\x0a\x01a\x08\x01"), []int{0}) // the key of a map, as a string and as a number
	assert.ErrorContains(t, err, "invalid wire format")
	_, err = s.Message("Nope")
	assert.ErrorContains(t, err, `no message "Nope"`)
}

func TestPositionsAreThoseOfTheStoredText(t *testing.T) {
	text := mustParse(t, format.Protobuf, `syntax = "proto3";
		message M { map<int32, int32> m = 1; message A { bool a = 1; } message B { bool b = 1; } }
		message N { message C {} map<int32, int32> n = 1; }`)
	stored := mustParse(t, format.Protobuf, mustParse(t, format.Protobuf, text.Serialized()).Canonical())
	assert.Regexp(t, `(?s)message MEntry \{\s+option map_entry = true;.*message A .*map<int32, int32> n`, stored.Canonical())
	for s, want := range map[*format.Schema][]int{text: {0, 0}, stored: {0, 1}} {
		position, err := s.Message("M.A")
		require.NoError(t, err)
		assert.Equal(t, want, position)
		decoded, err := s.Decode([]byte("\x08\x01"), position)
		require.NoError(t, err)
		assert.Equal(t, `{"a":true}`, string(decoded))
	}
	assert.Equal(t, `{"m":{"1":2}}`, roundTrip(t, stored, `{"m":{"1":2}}`))

	wrapper := mustParse(t, format.Protobuf, `import public "m";`, reference(format.Protobuf, "m", stored.Canonical()))
	assert.Equal(t, `{"m":{"1":2}}`, roundTrip(t, wrapper, `{"m":{"1":2}}`))
}

func TestAmbiguousPositionIsSettledByTheFields(t *testing.T) {
	s := mustParse(t, format.Protobuf, `syntax = "proto3";
		message M { map<int32, int32> m = 1; message A { bool a = 1; } message B { bool b = 2; } }`)
	for record, want := range map[string]string{"\x08\x01": `{"a":true}`, "\x10\x01": `{"b":true}`} {
		text, err := s.Decode([]byte(record), []int{0, 1})
		require.NoError(t, err)
		assert.Equal(t, want, string(text))
	}
}

func TestEncodeNamesTheField(t *testing.T) {
	schemas := map[format.Type]string{format.Avro: orderAvro, format.Protobuf: orderProto, format.JSON: orderJSON}
	for _, c := range []struct {
		typ        format.Type
		text, want string
	}{
		{format.Avro, `{}`, "id: is missing"},
		{format.Avro, `{"id": "1"}`, `id: expected long, not "1"`},
		{format.Avro, `{"id": 1, "nte": 1}`, `no field "nte"`},
		{format.Avro, `{"id": 1, "next": {"id": 1, "weights": {"a": [1, true]}}}`, "next.weights.a.1: expected float"},
		{format.Avro, `{"id": 1, "total": 0.001}`, "total: 0.001 does not fit"},
		{format.Avro, `{"id": 1, "total": 10000}`, "total: 10000 does not fit"},
		{format.Avro, `{"id": 1, "at": "2026-01-31T08:00:00.0001Z"}`, "at: "},
		{format.Avro, `{"id": 1, "state": "LOST"}`, `state: enum State has no symbol "LOST"`},
		{format.Avro, `{"id": 1, "ref": true}`, "ref: no branch"},
		{format.Avro, `{"id": 1`, "ends too early"},
		{format.Protobuf, `{"nte": 1}`, `unknown field "nte"`},
		{format.Protobuf, `{"id": true}`, "id"},
		{format.JSON, `{}`, "missing property 'id'"},
		{format.JSON, `{"id": 1, "lines": [{"sku": "A"}]}`, "/lines/0/sku"},
		{format.JSON, `{"id": 1, "mail": "nobody"}`, "/mail"},
	} {
		s := mustParse(t, c.typ, schemas[c.typ])
		_, err := s.Encode([]byte(c.text), first(t, s))
		assert.ErrorContains(t, err, c.want, c.text)
	}
}

// doubling returns an Avro record of 2^levels empty records, which takes no bytes.
func doubling(levels int) string {
	schema := `{"type": "record", "name": "R0", "fields": []}`
	for i := 1; i <= levels; i++ {
		schema = fmt.Sprintf(`{"type": "record", "name": "R%d", "fields": [{"name": "a", "type": %s}, {"name": "b", "type": "R%d"}]}`,
			i, schema, i-1)
	}
	return schema
}

func nestedField(levels int, wrap func(inner []byte) []byte) (wire []byte) {
	for range levels {
		wire = wrap(wire)
	}
	return wire
}

func bytesField(number protowire.Number, content []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), content)
}

func TestDecodeIsBounded(t *testing.T) {
	const tree = `syntax = "proto3"; import "google/protobuf/any.proto";
		message M { repeated M items = 1; repeated bool flags = 2; google.protobuf.Any any = 3; }`
	inAny := func(inner []byte) []byte {
		return bytesField(3, append(bytesField(1, []byte("/M")), bytesField(2, inner)...))
	}
	sizedBlock := append(binary.AppendVarint(nil, math.MinInt64), 0)
	longName := `{"type": "array", "items": {"type": "enum", "name": "E", "symbols": ["` + strings.Repeat("A", 10_000) + `"]}}`
	for name, c := range map[string]struct {
		typ    format.Type
		schema string
		record []byte
		want   string
	}{
		"empty items":     {format.Avro, `{"type": "array", "items": "null"}`, binary.AppendVarint(nil, math.MaxInt64), "values"},
		"sized block":     {format.Avro, `{"type": "array", "items": "null"}`, sizedBlock, "values"},
		"empty records":   {format.Avro, doubling(50), nil, "values"},
		"long symbol":     {format.Avro, longName, append(binary.AppendVarint(nil, 100_000), make([]byte, 100_001)...), "16 MiB"},
		"declared length": {format.Avro, `"string"`, binary.AppendVarint(nil, 1<<40), "ends too early"},
		"endless record":  {format.Avro, `{"type": "record", "name": "R", "fields": [{"name": "r", "type": "R"}]}`, nil, "nested"},
		"trailing bytes":  {format.Avro, `"int"`, []byte{0, 0}, "1 bytes follow"},
		"empty messages":  {format.Protobuf, tree, bytes.Repeat([]byte{0x0a, 0}, 1<<20), "values"},
		"packed":          {format.Protobuf, tree, bytesField(2, make([]byte, 1<<20)), "values"},
		"deep messages":   {format.Protobuf, tree, nestedField(300, func(b []byte) []byte { return bytesField(1, b) }), "nested"},
		"deep Any":        {format.Protobuf, tree, nestedField(300, inAny), "nested"},
		"inside Any":      {format.Protobuf, tree, inAny(bytes.Repeat([]byte{0x0a, 0}, 1<<20)), "values"},
		"deep JSON":       {format.JSON, "{}", bytes.Repeat([]byte("["), 1<<20), "nested"},
		"wide JSON":       {format.JSON, "{}", []byte("[" + strings.Repeat("0,", 1<<20)), "values"},
	} {
		s := mustParse(t, c.typ, c.schema)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := s.Decode(c.record, first(t, s))
		runtime.ReadMemStats(&after)
		assert.ErrorContains(t, err, c.want, name)
		assert.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(128<<20), name)
	}
}

// doublingRefs returns a JSON Schema that applies its last subschema 2^levels times.
func doublingRefs(levels int, keyword, last string) string {
	var definitions strings.Builder
	for i := range levels {
		fmt.Fprintf(&definitions, `"d%d": {%q: [{"$ref": "#/definitions/d%d"}, {"$ref": "#/definitions/d%[3]d"}]},`, i, keyword, i+1)
	}
	return fmt.Sprintf(`{"$ref": "#/definitions/d0", "definitions": {%s "d%d": %s}}`, &definitions, levels, last)
}

func TestEncodeIsBounded(t *testing.T) {
	_, err := mustParse(t, format.JSON, doublingRefs(40, "allOf", "{}")).Encode([]byte("1"), nil)
	assert.ErrorContains(t, err, "too long to validate")

	// Only the dynamic scope leads from "list" to "slow".
	dynamic := `{"$schema": "https://json-schema.org/draft/2020-12/schema", "$ref": "list", "$defs": {
		"slow": {"$dynamicAnchor": "item", "$ref": "doubling"},
		"list": {"$id": "list", "$dynamicRef": "#item", "$defs": {"quick": {"$dynamicAnchor": "item"}}}}}`
	slow := reference(format.JSON, "doubling", doublingRefs(21, "allOf", "{}"))
	_, err = mustParse(t, format.JSON, dynamic, slow).Encode([]byte("1"), nil)
	assert.ErrorContains(t, err, "too long to validate")

	long, _ := json.Marshal(strings.Repeat("a", 1<<20))
	_, err = mustParse(t, format.JSON, `{"pattern": "(a?){1000}b"}`).Encode(long, nil)
	assert.ErrorContains(t, err, "too long to validate")

	twins := `{"type": "record", "name": "A", "fields": [{"name": "n", "type": ["A",
		{"type": "record", "name": "B", "fields": [{"name": "n", "type": ["A", "B"]}]}]}]}`
	_, err = mustParse(t, format.Avro, twins).Encode([]byte(strings.Repeat(`{"n":`, 60)+"1"+strings.Repeat("}", 60)), nil)
	assert.ErrorContains(t, err, "too long to encode")
}

func FuzzRecord(f *testing.F) {
	schemas := []*format.Schema{
		mustParse(f, format.Avro, orderAvro), mustParse(f, format.Protobuf, orderProto), mustParse(f, format.JSON, orderJSON),
	}
	for i, text := range []string{fullOrder, `{"id": 7, "counts": {"a": 1}, "at": "2026-01-31T08:00:00Z"}`, `{"id": 1}`} {
		record, err := schemas[i].Encode([]byte(text), []int{0})
		require.NoError(f, err)
		f.Add(record)
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, s := range schemas {
			if text, err := s.Decode(data, []int{0}); err == nil {
				require.True(t, json.Valid(text), "%s", text)
			}
			if record, err := s.Encode(data, []int{0}); err == nil {
				_, err = s.Decode(record, []int{0})
				require.NoError(t, err)
			}
		}
	})
}

func FuzzSchema(f *testing.F) {
	for _, text := range []string{orderAvro, orderProto, orderJSON, mustParse(f, format.Protobuf, orderProto).Serialized()} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, typ := range []format.Type{format.Avro, format.Protobuf, format.JSON} {
			s, err := format.Parse(&format.Source{Type: typ, Text: text})
			if err != nil {
				continue
			}
			stored := mustParse(t, typ, s.Canonical())
			require.Equal(t, s.Canonical(), stored.Canonical())
			require.Empty(t, s.Incompatibilities(stored))
			require.Empty(t, s.Incompatibilities(mustParse(t, typ, s.Normalized())))
		}
	})
}
