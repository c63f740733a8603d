package format_test

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/cpnode/cpnode/registry/format"
)

func mustParse(t testing.TB, typ format.Type, text string, references ...format.Reference) *format.Schema {
	t.Helper()
	s, err := format.Parse(&format.Source{Type: typ, Text: text, References: references})
	require.NoError(t, err, text)
	return s
}

func reference(typ format.Type, name, text string, references ...format.Reference) format.Reference {
	return format.Reference{Name: name, Source: &format.Source{Type: typ, Text: text, References: references}}
}

const orderProto = `syntax = "proto3";
package shop;
import "google/protobuf/timestamp.proto";
import "google/type/money.proto";
import "confluent/meta.proto";
import "confluent/type/decimal.proto";
option java_package = "com.shop";
// An order.
message Order {
  option deprecated = true;
  message Line { string sku = 1; }
  int64 id = 2 [(confluent.field_meta) = {doc: "the key", tags: ["PII"]}];
  map<string, int32> counts = 1;
  message Note { string text = 1; }
  oneof payment { string card = 4; google.type.Money cash = 3; }
  optional google.protobuf.Timestamp at = 5;
  confluent.type.Decimal total = 6;
  repeated Line lines = 7;
  enum State { NEW = 0; SENT = 2; PAID = 1; }
  State state = 8;
  reserved 20 to 30;
}
message Refund { int32 cents = 1; }
`

func TestCanonicalFormIsStable(t *testing.T) {
	for typ, text := range map[format.Type]string{
		format.Avro: `{"name": "a.R", "x": {"b": 1, "a": 2}, "type": "record", "doc": "d", "fields": [
			{"default": null, "name": "next", "type": ["null", "a.R"]}, {"name": "s", "type": {"type": "string"}}]}`,
		format.Protobuf: orderProto,
		format.JSON:     `{"type": "object", "properties": {"b": {"pattern": "^(?!x)\\u0041"}, "a": {"default": 1.50}}}`,
	} {
		s := mustParse(t, typ, text)
		assert.Equal(t, s.Canonical(), mustParse(t, typ, s.Canonical()).Canonical())
		described := mustParse(t, typ, s.Serialized())
		assert.Equal(t, described.Canonical(), mustParse(t, typ, described.Canonical()).Canonical())
		assert.Equal(t, s.Normalized(), described.Normalized())
		assert.Equal(t, s.Normalized(), mustParse(t, typ, s.Normalized()).Normalized())
		assert.NotEqual(t, s.Canonical(), s.Normalized())
		assert.Empty(t, s.Incompatibilities(mustParse(t, typ, s.Normalized())))
	}
}

func TestDefaultsInARecursiveRecord(t *testing.T) {
	const record = `{"type": "record", "name": "R", "fields": [`
	mustParse(t, format.Avro, filled(3000, record,
		`{"name": "f%d", "type": [{"type": "map", "values": "int"}, "R"], "default": {}},`, `{"name": "z", "type": "int"}]}`))
	mustParse(t, format.Avro, record+`{"name": "f", "type": [{"type": "record", "name": "E", "fields": []}, "R"], "default": {}}]}`)
	_, err := format.Parse(&format.Source{Text: record + `{"name": "f", "type": "R", "default": {}}]}`})
	assert.Error(t, err, "a default without an end")
}

func TestMayBe(t *testing.T) {
	for typ, template := range map[format.Type]string{
		format.Avro:     `{"type": "record", "name": "R", "fields": [{"name": "%s", "type": "int"}]}`,
		format.Protobuf: `message M { optional int32 %s = 1; optional group G = 2 {} }`,
		format.JSON:     `{"properties": {"%s": {}, "a\/b": {}}}`,
	} {
		s := mustParse(t, typ, fmt.Sprintf(template, "total"))
		assert.True(t, s.MayBe(fmt.Sprintf(template, "total")), typ)
		assert.True(t, s.MayBe(fmt.Sprintf(template, `t\u006ftal`)), typ)
		assert.True(t, s.MayBe(s.Serialized()), typ)
		assert.False(t, s.MayBe(fmt.Sprintf(template, "sum")), typ)
	}
}

func TestCanonicalAvroHasJavasLayout(t *testing.T) {
	s := mustParse(t, "", `{"x": 1, "name": "a.R", "type": "record", "doc": "d", "fields": [
		{"default": null, "name": "next", "type": ["null", "a.R"]}, {"name": "s", "type": {"type": "string"}}]}`)
	assert.Equal(t, `{"type":"record","name":"R","namespace":"a","doc":"d","fields":[`+
		`{"name":"next","type":["null","R"],"default":null},{"name":"s","type":"string"}],"x":1}`, s.Canonical())
}

func TestDescriptorWithoutJSONNames(t *testing.T) {
	s := mustParse(t, format.Protobuf, `syntax = "proto3"; message M { int32 a = 1; int32 placed_at = 2; }`)
	encoded, err := base64.StdEncoding.DecodeString(s.Serialized())
	require.NoError(t, err)
	var file descriptorpb.FileDescriptorProto
	require.NoError(t, proto.Unmarshal(encoded, &file))
	for _, f := range file.MessageType[0].Field {
		f.JsonName = nil // as in Python's generated code
	}
	encoded, err = proto.Marshal(&file)
	require.NoError(t, err)
	assert.Equal(t, s.Canonical(), mustParse(t, format.Protobuf, base64.StdEncoding.EncodeToString(encoded)).Canonical())
}

func TestErrorsHaveTheLine(t *testing.T) {
	record := "{\"type\": \"record\", \"name\": \"R\", \"fields\": [\n{\"name\": \"a\", \"type\": \"int\"},\n%s]}"
	for _, c := range []struct {
		typ        format.Type
		text, want string
	}{
		{format.Avro, fmt.Sprintf(record, `{"name": "b", "type": "strng"}`), `line 3: unknown type "strng"`},
		{format.Avro, fmt.Sprintf(record, `{"name": "b", "type": "int", "default": "x"}`), "line 3: "},
		{format.Avro, fmt.Sprintf(record, `{"name": "a", "type": "int"}`), "line 3: record R has two fields"},
		{format.Avro, fmt.Sprintf(record, `{"name": "b-c", "type": "int"}`), "line 3: name"},
		{format.Avro, fmt.Sprintf(record, `{"name" "b"}`), "line 3: invalid JSON"},
		{format.Avro, "\"int\"\n1", "line 2: text follows"},
		{format.Avro, strings.NewReplacer(`"name": "a"`, `"default": {}, "name": "a"`, `"name": "b"`, `"default": {}, "name": "b"`).
			Replace(doubling(50)), "the defaults take too long"},
		{format.Avro, "", "line 1: "},
		{format.Avro, strings.Repeat("[", 100_000), "line 1: nested more than"},
		{format.Protobuf, "syntax = \"proto3\";\nmessage M {\n  strng a = 1;\n}", "line 3: "},
		{format.Protobuf, "\nimport \"/no/such\"; message M { optional H h = 1; }", `line 2: unknown type H, and import "/no/such"`},
		{format.Protobuf, strings.Repeat("message M {", 50_000), "line 1: nested more than"},
		{format.Protobuf, strings.Repeat("message M {}", 50_000), "more than 10000 declarations"},
		{format.Protobuf, "package " + strings.Repeat("a.", 1000), "more than 500 bytes"},
		{format.Protobuf, strings.Repeat("message "+strings.Repeat("M", 200)+"{", 3), "more than 500 bytes"},
		{format.Protobuf, "", "line 1: the schema is empty"},
		{format.JSON, "{\"properties\": {\n\"a\": {\n\"type\": \"strng\"}}}", "line 3: "},
		{format.JSON, "{\n\"$ref\": \"file:///no/such/schema.json\"}", "never fetched"},
		{format.JSON, "{\n\"$ref\": \"#/definitions/gone\"}", "line 2: "},
		{format.JSON, "{\n\"pattern\": \"(\"}", "line 2: "},
		{format.JSON, `{"maximum": 1e999999}`, "line 1: a number"},
		{format.JSON, `{"allOf": [` + strings.Repeat("{},", 30_000) + `{}]}`, "more than 10000 objects"},
		{format.JSON, `{"$defs": {"` + strings.Repeat("a", 50_000) + `": {"allOf": [` + strings.Repeat("{},", 100) + `{}]}}}`, "paths"},
		{format.JSON, `{"$id": "` + strings.Repeat("a", 50_000) + `", "allOf": [` + strings.Repeat("{},", 100) + `{}]}`, "paths"},
		{format.JSON, filled(30_000, `{"allOf": [`, `{"$id": "%d"},`, "{}]}"), "more than 1000 different"},
		{format.JSON, filled(30_000, `{"allOf": [`, `{"$ref": "#/%d"},`, "{}]}"), "more than 1000 different"},
		{format.JSON, strings.Repeat(" ", format.MaxBytes) + "{}", "the limit is"},
		{"XML", "<a/>", "unknown schema type"},
	} {
		_, err := format.Parse(&format.Source{Type: c.typ, Text: c.text})
		assert.ErrorContains(t, err, c.want, "%.100s", c.text)
	}
}

func TestReferences(t *testing.T) {
	money := reference(format.Avro, "a.Money", `{"type": "fixed", "name": "a.Money", "size": 8}`)
	line := reference(format.Avro, "a.Line", `{"type": "record", "name": "a.Line", "fields": [{"name": "m", "type": "Money"}]}`, money)
	assert.Equal(t, `["a.Line","a.Money"]`, mustParse(t, format.Avro, `["a.Line", "a.Money"]`, line, money).Canonical())
	mustParse(t, format.Protobuf, `syntax = "proto3"; import "a/b.proto"; message M { a.B b = 1; }`,
		reference(format.Protobuf, "a/b.proto", `syntax = "proto3"; package a; message B {}`))
	for _, id := range []string{"", `"$id": "https://example.com/schemas/order.json",`} {
		mustParse(t, format.JSON, `{`+id+`"items": {"$ref": "line.json#/definitions/a"}}`,
			reference(format.JSON, "line.json", `{"definitions": {"a": {"type": "string"}}}`))
	}
}

func TestLimitsOfReferences(t *testing.T) {
	source := &format.Source{Type: format.JSON, Text: "{}"}
	for depth := 1; depth <= format.MaxReferenceDepth+1; depth++ {
		// Each level names the one below twice, so a walk that forgot what it has seen would never end.
		twice := []format.Reference{{Name: "a", Source: source}, {Name: "b", Source: source}}
		source = &format.Source{Type: format.JSON, Text: "{}", References: twice}
		_, err := format.Parse(source)
		require.Equal(t, depth > format.MaxReferenceDepth, err != nil, "depth %d: %v", depth, err)
	}
	source.References = []format.Reference{{Name: "itself", Source: source}}
	_, err := format.Parse(source)
	require.ErrorContains(t, err, "cycle")

	source.References = nil
	for i := range format.MaxReferences + 1 {
		source.References = append(source.References, reference(format.JSON, fmt.Sprint(i), "{}"))
	}
	_, err = format.Parse(source)
	require.ErrorContains(t, err, "more than 500 references")
}

func TestWhatOtherRegistriesStored(t *testing.T) {
	source := &format.Source{Text: `{"type": "record", "name": "R", "fields": [{"name": "a", "type": "string", "default": null}]}`}
	_, err := format.Parse(source)
	require.Error(t, err)
	s, err := format.ParseStored(source)
	require.NoError(t, err)
	assert.Contains(t, s.Canonical(), `"default":null`)

	explicit := mustParse(t, format.Protobuf, `syntax = "proto3"; message M { repeated .M.TagsEntry tags = 1;
		message TagsEntry { option map_entry = true; string key = 1; int32 value = 2; } }`)
	assert.Contains(t, explicit.Canonical(), "map<string, int32> tags = 1;")
}
