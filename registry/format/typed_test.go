package format_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/registry/format"
)

var kindNames = map[datum.Kind]string{
	datum.Boolean: "boolean", datum.Int: "int", datum.Long: "long", datum.Float: "float", datum.Double: "double", datum.Date: "date",
	datum.Timestamp: "timestamp", datum.TimestampTZ: "timestamptz", datum.String: "string", datum.Binary: "binary", datum.JSON: "json",
	datum.Struct: "struct", datum.List: "list", datum.Map: "map",
}

func typeText(t *datum.Type) string {
	if t.Kind == datum.Decimal {
		return fmt.Sprintf("decimal(%d,%d)", t.Precision, t.Scale)
	}
	var parts []string
	for _, f := range t.Fields {
		parts = append(parts, typeText(f.Type))
	}
	if parts == nil {
		return kindNames[t.Kind]
	}
	return kindNames[t.Kind] + "<" + strings.Join(parts, ",") + ">"
}

// readTyped returns the type of a record, its value as JSON, and what that lacks.
func readTyped(t *testing.T, s *format.Schema, record []byte) (typ *datum.Type, value, loss string) {
	t.Helper()
	reader, err := s.Reader(record, first(t, s))
	require.NoError(t, err)
	var arena datum.Arena
	v, err := reader.Read(record, &arena)
	require.NoError(t, err)
	return reader.Type(), string(datum.AppendJSON(nil, reader.Type(), &v)), arena.Losses.String()
}

// typedField is the one field f of a record.
type typedField struct {
	declared, written string
	typ, read, loss   string
}

func checkTypedFields(t *testing.T, typ format.Type, template string, fields []typedField) {
	for _, f := range fields {
		t.Run(f.declared+" "+f.written, func(t *testing.T) {
			s := mustParse(t, typ, fmt.Sprintf(template, f.declared))
			record := []byte(`{"f":` + f.written + `}`)
			if typ != format.JSON { // its producers need not validate
				var err error
				record, err = s.Encode(record, first(t, s))
				require.NoError(t, err)
			}
			found, value, loss := readTyped(t, s, record)
			assert.Equal(t, "struct<"+f.typ+">", typeText(found))
			assert.Equal(t, `{"f":`+f.read+`}`, value)
			assert.Contains(t, loss, f.loss)
			assert.Equal(t, f.loss == "", loss == "", loss)
		})
	}
}

func TestTypedAvro(t *testing.T) {
	const millis = `{"type": "long", "logicalType": "timestamp-millis"}`
	const decimal = `{"type": "bytes", "logicalType": "decimal", "scale": 2, "precision": `
	checkTypedFields(t, format.Avro, `{"type": "record", "name": "R", "fields": [{"name": "f", "type": %s}]}`, []typedField{
		{`"long"`, `9007199254740993`, "long", `9007199254740993`, ""},
		{`"float"`, `0.1`, "float", `0.1`, ""},
		{`["string", "null"]`, `null`, "string", `null`, ""},
		{`["int", "string"]`, `{"int":1}`, "json", `{"int":1}`, ""},
		{`["null", "R"]`, `{"f":null}`, "json", `{"f":null}`, ""},
		{`{"type": "enum", "name": "E", "symbols": ["A", "B"]}`, `"B"`, "string", `"B"`, ""},
		{`{"type": "map", "values": {"type": "array", "items": "int"}}`, `{"a":[1,2]}`, "map<string,list<int>>", `{"a":[1,2]}`, ""},
		{`{"type": "int", "logicalType": "date"}`, `-1`, "date", `"1969-12-31"`, ""},
		{`{"type": "long", "logicalType": "local-timestamp-micros"}`, `1`, "timestamp", `"1970-01-01T00:00:00.000001"`, ""},
		{`{"type": "long", "logicalType": "timestamp-nanos"}`, `1`, "long", `1`, ""},
		{millis, `-1`, "timestamptz", `"1969-12-31T23:59:59.999Z"`, ""},
		{millis, `9223372036854775807`, "timestamptz", `null`, "not within the years"},
		{decimal + `38}`, `"-1.28"`, "decimal(38,2)", `"-1.28"`, ""},
		{decimal + `39}`, `"-1.28"`, "string", `"-1.28"`, ""},
	})
}

func TestTypedProtobuf(t *testing.T) {
	const template = `syntax = "proto3";
		import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto"; import "google/protobuf/struct.proto";
		import "google/type/date.proto"; import "confluent/meta.proto"; import "confluent/type/decimal.proto";
		message R { %s; } enum E { A = 0; }`
	const decimal = `confluent.type.Decimal f = 1
		[(confluent.field_meta) = {params: [{key: "precision", value: "5"}, {key: "scale", value: "2"}]}]`
	checkTypedFields(t, format.Protobuf, template, []typedField{
		{`int32 f = 1`, `null`, "int", `0`, ""},
		{`optional int32 f = 1`, `null`, "int", `null`, ""},
		{`uint32 f = 1`, `4294967295`, "long", `4294967295`, ""},
		{`uint64 f = 1`, `"18446744073709551615"`, "decimal(20,0)", `"18446744073709551615"`, ""},
		{`repeated E f = 1`, `["A",7]`, "list<string>", `["A","7"]`, ""},
		{`map<int32, bool> f = 1`, `{"-1":true}`, "map<int,boolean>", `{"-1":true}`, ""},
		{`R f = 1`, `{"f":{}}`, "json", `{"f":{}}`, ""},
		{`google.protobuf.Struct f = 1`, `{"a":[1]}`, "json", `{"a":[1]}`, ""},
		{`google.protobuf.StringValue f = 1`, `""`, "string", `""`, ""},
		{`google.protobuf.Timestamp f = 1`, `"1969-12-31T23:59:59.5Z"`, "timestamptz", `"1969-12-31T23:59:59.5Z"`, ""},
		{`google.type.Date f = 1`, `{"year":2026}`, "date", `null`, "not a whole date"},
		{`confluent.type.Decimal f = 1`, `{"value":"gA==","scale":2}`, "string", `"-1.28"`, ""},
		{decimal, `{"value":"gA=="}`, "decimal(5,2)", `"-128.00"`, ""},
		{decimal, `{"value":"gA==","scale":3}`, "decimal(5,2)", `null`, "larger scale"},
		{decimal, `{"value":"f/8="}`, "decimal(5,2)", `null`, "more than 5 digits"},
	})
}

func TestTypedJSON(t *testing.T) {
	const dateTime = `{"type": "string", "format": "date-time"}`
	const number = `{"type": "number"}`
	checkTypedFields(t, format.JSON, `{"type": "object", "properties": {"f": %s}}`, []typedField{
		{`{"type": "integer"}`, `1.0`, "long", `1`, ""},
		{`{"type": "integer"}`, `9223372036854775808`, "long", `null`, "64 bits"},
		{`{"type": "integer"}`, `"1"`, "long", `null`, "unlike its schema"},
		{number, `12345678901234567890.12`, "double", `12345678901234567000`, "is rounded"},
		{number, `9007199254740993`, "double", `9007199254740992`, "is rounded"},
		{number, `99999999999999.99`, "double", `99999999999999.98`, "is rounded"},
		{number, `1e-400`, "double", `0`, "is rounded"},
		{number, `1.2345e-323`, "double", `1e-323`, "is rounded"},
		{number, `9007199254740992`, "double", `9007199254740992`, ""},
		{number, `-0.00`, "double", `-0`, ""},
		{number, `19.990000000000000000`, "double", `19.99`, ""},
		{number, `1e-7`, "double", `1e-7`, ""},
		{number, `0.10000000000000001`, "double", `0.1`, ""},
		{number, `3.2113070170212155E25`, "double", `3.2113070170212156e+25`, ""},
		{`{"type": ["integer", "number", "null"]}`, `1.5`, "double", `1.5`, ""},
		{`{"oneOf": [{"type": "null"}, {"type": "boolean"}]}`, `true`, "boolean", `true`, ""},
		{`{"type": ["integer", "string"]}`, `"1"`, "json", `"1"`, ""},
		{`{"$ref": "#"}`, `{"f":{}}`, "json", `{"f":{}}`, ""},
		{`{"type": "array", "items": {"enum": ["a"]}}`, `["a",null]`, "list<string>", `["a",null]`, ""},
		{`{"type": "object", "additionalProperties": {"type": "integer"}}`, `{"a":1}`, "map<string,long>", `{"a":1}`, ""},
		{`{"properties": {"a": {"type": "string"}}}`, `{"b":1}`, "struct<string>", `{"a":null}`, `"b" is not in the schema`},
		{dateTime, `"2026-01-31T08:00:00+05:30"`, "timestamptz", `"2026-01-31T02:30:00Z"`, ""},
		{dateTime, `"2026-01-31t08:00:00z"`, "timestamptz", `"2026-01-31T08:00:00Z"`, ""},
		{dateTime, `"yesterday"`, "timestamptz", `null`, "RFC 3339"},
	})
}

// nested returns inner within so many wrappers.
func nested(levels int, wrapper, inner string) string {
	for range levels {
		inner = fmt.Sprintf(wrapper, inner)
	}
	return inner
}

func TestTypedCollectionsThatLieTooDeepAreJSON(t *testing.T) {
	const levels = datum.MaxCollections + 2
	lists := nested(levels, "[%s]", "1")
	typ := nested(datum.MaxCollections, "list<%s>", "json")
	field := typedField{nested(levels, `{"type": "array", "items": %s}`, `{"type": "int"}`), lists, typ, lists, ""}
	checkTypedFields(t, format.Avro, `{"type": "record", "name": "R", "fields": [{"name": "f", "type": %s}]}`, []typedField{field})
	field.declared = strings.Replace(field.declared, `"int"`, `"integer"`, 1)
	checkTypedFields(t, format.JSON, `{"type": "object", "properties": {"f": %s}}`, []typedField{field})

	for _, c := range []struct{ declared, written, typ string }{
		{"repeated M%d", `[{"f":%s}]`, "list<struct<%s>>"},
		{"map<string, M%d>", `{"k":{"f":%s}}`, "map<string,struct<%s>>"},
	} {
		var messages string
		for level := range levels {
			messages += fmt.Sprintf("message M%d { "+c.declared+" f = 1; }", level, level+1)
		}
		messages += fmt.Sprintf("message M%d { int32 f = 1; }", levels)
		written := nested(levels, c.written, "1")
		field = typedField{messages, written, nested(datum.MaxCollections, c.typ, "json"), written, ""}
		checkTypedFields(t, format.Protobuf, `syntax = "proto3"; %s`, []typedField{field})
	}
}

func TestAnExtensionIsALoss(t *testing.T) {
	const text = `syntax = "proto2"; message P { optional string r = 2; extensions 100 to 200; } extend P { optional int32 ext = 100; }`
	s, err := format.Parse(&format.Source{Type: format.Protobuf, Text: text})
	require.NoError(t, err)
	_, value, loss := readTyped(t, s, []byte{0x12, 1, 'r', 0xa0, 6, 5})
	require.JSONEq(t, `{"r": "r"}`, value)
	require.Contains(t, loss, "extension")
}
