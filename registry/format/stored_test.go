package format_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/registry/format"
)

func TestProtobufIsStoredAsWritten(t *testing.T) {
	s := mustParse(t, format.Protobuf, proto3+`import "confluent/meta.proto"; // a comment's end
		message M { message N {}; map < string,.shop.M > m=1; /* b */ oneof o { M
		  .N n = 0x2 [json_name='//', (confluent.field_meta) = {params:[{value:"2",key:"s"}]}]; }
		  repeated .shop.M all = 3 [(confluent.field_meta).doc = "d"]; reserved 4,5; }`)
	assert.Equal(t, `syntax = "proto3";
package shop;
import "confluent/meta.proto";
message M {
  message N {
  }
  map<string, .shop.M> m = 1;
  oneof o {
    M.N n = 0x2 [json_name = '//', (confluent.field_meta) = { params: [{ value: "2", key: "s" }] }];
  }
  repeated .shop.M all = 3 [(confluent.field_meta).doc = "d"];
  reserved 4, 5;
}
`, s.Stored(false))
	assert.Equal(t, s.Normalized(), s.Stored(true))
}

func TestAListOfOneIsNormalizedAsConfluentDoes(t *testing.T) {
	s := mustParse(t, format.Protobuf, proto3+`message M { int32 a = 1 [(confluent.field_meta) = { params: [{ key: "k" }] }]; }`)
	assert.Contains(t, s.Stored(true), `{ params: { key: "k" } }`)
}

// The canonical text has the positions of messages, and is what 0.4.0 compares.
func TestAStoredTextKeepsItsCanonicalText(t *testing.T) {
	t.Parallel()
	for _, a := range answers(t) {
		if a.Refused || a.Type != format.Protobuf {
			continue
		}
		s, err := format.Parse(a.source(a.Type, a.Text))
		require.NoError(t, err, a.Name)
		stored, err := format.Parse(a.source(a.Type, s.Stored(false)))
		require.NoError(t, err, a.Name)
		assert.Equal(t, s.Canonical(), stored.Canonical(), a.Name)
		if s.Stored(false) != s.Canonical() {
			assert.Equal(t, s.Stored(false), stored.Stored(false), a.Name)
		}
	}
}

func TestWhatJavaCannotReadIsStoredInTheCanonicalText(t *testing.T) {
	for _, rest := range []string{
		`message M { optional M m = 1; optional double d = 2 [default = 1e+30]; }`,
		`message M { optional M m = 1; optional string s = 2 [default = "\u00e9"]; }`,
		`message M { optional M m = 010; }`,
		`message M { M m = 1; }`,
		`message M { optional M m = 1; optional double d = 2 [default = 0x10]; }`,
		`message M { optional M m = 0X1; }`,
		`enum E { A = -0x1; }`,
		`message map { optional map m = 1; }`,
		`message M { optional M m = 1 [(a) = { b <c: 1> }]; }`,
		`message M { optional M m = 1 [(a) = { b: 1; c: 2 }]; }`,
		`message M { optional M m = 1 [(a) = { [b.c]: 1 }]; }`,
		`import weak "google/protobuf/any.proto"; message M { optional google.protobuf.Any a = 1; }`,
	} {
		s := mustParse(t, format.Protobuf, `syntax = "proto2"; `+rest)
		assert.Equal(t, s.Canonical(), s.Stored(false))
	}
}
