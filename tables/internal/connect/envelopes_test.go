package connect_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/connect"
)

// envelope returns a record whose only field, f, has the given members in the schema.
func envelope(declared, written string) []byte {
	const form = `{"schema":{"type":"struct","name":"shop.R","fields":[{%s,"optional":true,"field":"f"}]},"payload":{"f":%s}}`
	return fmt.Appendf(nil, form, declared, written)
}

const connectDecimal = `"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":`

var envelopeFields = []field{
	{`"type":"boolean"`, `true`, "boolean", `true`, ""},
	{`"type":"boolean"`, `[1]`, "boolean", `null`, "does not have the type"},
	{`"type":"int16"`, `-5`, "int", `-5`, ""},
	{`"type":"int32"`, `2147483648`, "int", `null`, "32 bits"},
	{`"type":"int64"`, `9007199254740993`, "long", `9007199254740993`, ""},
	{`"type":"int64"`, `1,"g":{"h":2}`, "long", `1`, `"g" is not in the schema`},
	{`"type":"int64"`, `1,"f":2`, "long", `2`, "repeated"},
	{`"type":"float"`, `0.1`, "float", `0.1`, ""},
	{`"type":"double"`, `"-Infinity"`, "double", `"-Inf"`, ""},
	{`"type":"double"`, `"1"`, "double", `null`, "not a number"},
	{`"type":"string"`, `"a\n\u00e9"`, "string", `"a\né"`, ""},
	{`"type":"string"`, "\"\xff\"", "string", `null`, "UTF-8"},
	{`"type":"string"`, `"\ud800"`, "string", `null`, "UTF-8"},
	{`"type":"bytes"`, `"AfQ="`, "binary", `"AfQ="`, ""},
	{`"type":"int32","name":"org.apache.kafka.connect.data.Date"`, `1`, "date", `"1970-01-02"`, ""},
	{`"type":"int32","name":"org.apache.kafka.connect.data.Time"`, `null`, "string", `null`, ""},
	{connectDecimal + `{"scale":"2"}`, `"AfQ="`, "decimal(38,2)", `"5.00"`, ""},
	{connectDecimal + `{"scale":"2","connect.decimal.precision":"10"}`, `5E+1`, "decimal(10,2)", `"50.00"`, ""},
	{connectDecimal + `{"scale":"2"}`, `1e999999999`, "decimal(38,2)", `null`, "too many digits"},
	{`"type":"array","items":{"type":"int32"}`, `[1,null,3,4,5]`, "list<int>", `[1,null,3,4,5]`, ""},
	{`"type":"map","keys":{"type":"string"},"values":{"type":"int32"}`, `{"a":1,"b":2,"c":3}`, "map<string,int>",
		`{"a":1,"b":2,"c":3}`, ""},
	{`"type":"map","keys":{"type":"int32"},"values":{"type":"string"}`, `[[1,"a"]]`, "list<struct<int,string>>",
		`[{"key":1,"value":"a"}]`, ""},
	{`"type":"struct","fields":[]`, `{}`, "json", `{}`, ""},
}

func TestEnvelopeFields(t *testing.T) {
	var e connect.Envelopes
	for _, f := range envelopeFields {
		t.Run(f.declared+" "+f.written, func(t *testing.T) {
			record := envelope(f.declared, f.written)
			typ, v, loss := readField(t, e.Reader(record), record)
			f.check(t, typ, v, loss)
			assert.Equal(t, "shop.R", e.Reader(record).Type().Name)
		})
	}
}

func TestOtherRecordsHaveNoReader(t *testing.T) {
	var e connect.Envelopes
	for _, record := range []string{
		``, `{"id":1}`, `{"schema":null,"payload":1}`, `{"schema":"public","payload":1}`, `{"schema":{"type":"int32"}}`,
		`{"schema":{"type":"int32"},"other":1}`, `{"schema":{"type":"object"},"payload":{}}`, `{"schema":{"type":"array"},"payload":[]}`,
		`{"schema":{"type":"struct","fields":[null]},"payload":{}}`, `{"schema":{"type":"int32"`,
	} {
		assert.Nil(t, e.Reader([]byte(record)), record)
	}
	plain := []byte(`{"id":1}`)
	assert.Zero(t, testing.AllocsPerRun(10, func() { e.Reader(plain) }))
}

func TestEnvelopeFraming(t *testing.T) {
	const head = ` { "schema" : {"type":"int32"} , "payload" : `
	var e connect.Envelopes
	r := e.Reader([]byte(`{"schema":{"type":"int32"},"payload":1}`))
	assert.Same(t, r, e.Reader([]byte(head)))
	var a datum.Arena
	for _, record := range []string{head, head + `1`, head + `1}}`, head + `[1}`, `{"schema":{"type":"int64"},"payload":1}`} {
		_, err := r.Read([]byte(record), &a)
		require.Error(t, err, record)
	}
	for tail, loss := range map[string]bool{"7 }\n": false, `7,"more":1}`: true} {
		a.Losses = nil
		v, err := r.Read([]byte(head+tail), &a)
		require.NoError(t, err)
		assert.Equal(t, datum.Integer(7), v)
		assert.Equal(t, loss, len(a.Losses) > 0)
	}
}

func TestEnvelopeCacheIsBounded(t *testing.T) {
	var e connect.Envelopes
	reader := func(i int) datum.Reader { return e.Reader(envelope(fmt.Sprintf(`"type":"int32","doc":"%d"`, i), "1")) }
	first := reader(0)
	for i := range 100 {
		reader(i)
	}
	assert.Same(t, first, reader(0))
	for i := range 1000 {
		reader(i)
	}
	assert.NotSame(t, first, reader(0))
}

func TestEnvelopeBounds(t *testing.T) {
	var e connect.Envelopes
	deep := envelope(strings.Repeat(`"type":"array","items":{`, 20)+`"type":"int32"`+strings.Repeat("}", 20), "[]")
	assert.Equal(t, datum.MaxCollections, strings.Count(typeText(e.Reader(deep).Type()), "list"))

	var fields []string
	for i := range 2000 {
		fields = append(fields, fmt.Sprintf(`{"type":"int32","field":"f%d"}`, i))
	}
	emptyObjects := "[" + strings.Repeat("{},", 1e5) + "{}]"
	wide := envelope(`"type":"array","items":{"type":"struct","fields":[`+strings.Join(fields, ",")+`]}`, emptyObjects)
	var a datum.Arena
	_, err := e.Reader(wide).Read(wide, &a)
	require.ErrorIs(t, err, datum.ErrBudget)
	assert.Less(t, a.Count, 2<<20)
}

func FuzzEnvelopes(f *testing.F) {
	for _, seed := range envelopeFields {
		f.Add(envelope(seed.declared, seed.written))
	}
	f.Fuzz(func(t *testing.T, record []byte) {
		var e connect.Envelopes
		before := string(record)
		r := e.Reader(record)
		if r == nil {
			return
		}
		if v, err := r.Read(record, &datum.Arena{}); err == nil {
			assert.True(t, json.Valid(datum.AppendJSON(nil, r.Type(), &v)))
		}
		assert.Equal(t, before, string(record))
	})
}
