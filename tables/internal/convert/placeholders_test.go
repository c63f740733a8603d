package convert

import (
	"encoding/base64"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// perByte returns a JSON array with an element for each byte of the placeholder.
func perByte(element func(c int64) string) string {
	var elements []string
	for _, c := range []byte(placeholder) {
		elements = append(elements, element(int64(c)))
	}
	return "[" + strings.Join(elements, ", ") + "]"
}

func inBase64(b []byte) string { return `"` + base64.StdEncoding.EncodeToString(b) + `"` }

var (
	quotedPlaceholder  = `"` + placeholder + `"`
	placeholderMap     = "{" + quotedPlaceholder + ": " + quotedPlaceholder + "}"
	placeholderNumbers = perByte(func(c int64) string { return fmt.Sprint(c) })
)

// toastedColumn is a PostgreSQL type in the format of Kafka's JsonConverter.
type toastedColumn struct{ schema, value, placeholder string }

func toastedColumns() map[string]toastedColumn {
	array := func(items string) string { return `"type": "array", "items": {` + items + `}` }
	times := func(kind, name string) toastedColumn {
		return toastedColumn{array(`"type": "` + kind + `", "name": "io.debezium.time.` + name + `"`), "[20000]", placeholderNumbers}
	}
	const decimal = `"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}`
	const variable = `"type": "struct", "name": "io.debezium.data.VariableScaleDecimal",
		"fields": [{"field": "scale", "type": "int32"}, {"field": "value", "type": "bytes"}]`
	return map[string]toastedColumn{
		"text":    {`"type": "string"`, `"large"`, quotedPlaceholder},
		"jsonb":   {`"type": "string", "name": "io.debezium.data.Json"`, `"{\"k\": 1}"`, quotedPlaceholder},
		"bytea":   {`"type": "bytes"`, `"YWJj"`, inBase64([]byte(placeholder))},
		"hstore":  {`"type": "map", "keys": {"type": "string"}, "values": {"type": "string"}`, `{"k": "v"}`, placeholderMap},
		"as JSON": {`"type": "string", "name": "io.debezium.data.Json"`, `"{\"k\":\"v\"}"`, fmt.Sprintf("%q", placeholderMap)},
		"text[]":  {array(`"type": "string"`), `["a"]`, "[" + quotedPlaceholder + "]"},
		"bytea[]": {array(`"type": "bytes"`), `["YWJj"]`, "[" + inBase64([]byte(placeholder)) + "]"},
		"uuid[]":  {array(`"type": "string"`), `["a"]`, `["` + placeholderUUID + `"]`},
		"int[]":   {array(`"type": "int32"`), "[1, 2]", placeholderNumbers},
		"real[]":  {array(`"type": "float"`), "[1.5]", perByte(func(c int64) string { return fmt.Sprint(c, ".0") })},
		"float[]": {array(`"type": "double"`), "[1.5]", perByte(func(c int64) string { return fmt.Sprint(c, ".0") })},

		"numeric(9,2)[]": {array(decimal), `["BNI="]`, perByte(func(c int64) string { return inBase64(big.NewInt(100 * c).Bytes()) })},
		"as numbers":     {array(decimal), `[12.34]`, perByte(func(c int64) string { return fmt.Sprint(c, ".00") })},
		"numeric[]": {array(variable), `[{"scale": 2, "value": "BNI="}]`, perByte(func(c int64) string {
			return `{"scale": 0, "value": ` + inBase64([]byte{byte(c)}) + "}"
		})},

		"date[]": times("int32", "Date"), "time(3)[]": times("int32", "Time"), "time[]": times("int64", "MicroTime"),
		"timestamp(3)[]": times("int64", "Timestamp"), "timestamp[]": times("int64", "MicroTimestamp"),
		"nanoseconds": times("int64", "NanoTimestamp"),
	}
}

func TestEveryFormOfThePlaceholderKeepsTheEarlierValue(t *testing.T) {
	for name, column := range toastedColumns() {
		encodings := map[string]string{
			"plain":   `{"doc": %s}`,
			"connect": `{"schema": {"type": "struct", "fields": [{"field": "doc", ` + column.schema + `}]}, "payload": {"doc": %s}}`,
		}
		for encoding, format := range encodings {
			for _, declaration := range []string{"", "doc:string", "doc:list<string>"} {
				t.Run(name+" "+encoding+" "+declaration, func(t *testing.T) {
					x := newLevel12Table(t, "json", true)
					x.declare(declaration)
					x.produce(0, "stored", fmt.Sprintf(format, column.value))
					want := x.content("doc")[0]
					types := x.types()
					x.produce(0, "stored", fmt.Sprintf(format, column.placeholder))
					x.produce(0, "same round", fmt.Sprintf(format, column.value))
					x.produce(0, "same round", fmt.Sprintf(format, column.placeholder))
					require.Equal(t, []string{want, want}, x.content("doc"))
					require.Equal(t, types, x.types())
					require.Equal(t, "0", x.report())
				})
			}
		}
	}
}

func TestAValueThatResemblesThePlaceholderIsKept(t *testing.T) {
	for _, value := range []string{
		strings.Replace(placeholderNumbers, "101]", "102]", 1), strings.Replace(placeholderNumbers, "]", ", 1]", 1),
		perByte(func(c int64) string { return fmt.Sprint(10 * c) }), `"see ` + placeholder + `"`, `["a", ` + quotedPlaceholder + `]`,
		`{"k": ` + quotedPlaceholder + `}`, `"[` + placeholder + `"`, "[]", "{}",
	} {
		require.False(t, hasJSONPlaceholders([]byte(`{"doc": `+value+`}`)), value)
	}
}

func TestAPlaceholderKeepsAValueThatHasNoColumn(t *testing.T) {
	x := newLevel12Table(t, "json", true)
	x.declare("doc.a:int")
	x.change("c", "other", `{"doc": {"a": 1}}`)
	x.change("c", "1", `{"doc": "text", "tags": [], "replaced": []}`)
	for range 2 {
		x.change("u", "1", fmt.Sprintf(`{"doc": %s, "tags": [%[1]s], "replaced": 1}`, quotedPlaceholder))
		require.Contains(t, x.sorted("_kafka"), `other_fields:{"doc":"text","tags":[]}`)
		require.NotContains(t, x.sorted("_kafka"), "Debezium")
	}
}

func TestARewriteRestoresTheDigitsOfARowWithPlaceholders(t *testing.T) {
	const digits = "0.12345678901234567890123"
	x := newLevel12Table(t, "json", true)
	x.change("c", "own", `{"doc": "a", "n": 0.5}`)
	x.change("u", "own", `{"doc": `+quotedPlaceholder+`, "n": `+digits+`}`)
	x.change("c", "inherited", `{"doc": "b", "n": null, "list": [`+digits+`]}`)
	x.change("u", "inherited", `{"doc": "c", "n": null, "list": `+placeholderNumbers+`}`)
	x.rewrite()
	require.Equal(t, "2 list:inexact n:inexact", sortedFields(x.report()))
	x.declare("n:string,list:list<string>,doc:list<string>")
	x.rewrite()
	require.ElementsMatch(t, []string{"[[a] " + digits + " <nil>]", "[[c] <nil> [" + digits + "]]"}, x.content("doc", "n", "list"))
	require.Equal(t, "0", x.report())
}

func TestAPlaceholderKeepsTheNewestValueOfAnySpelling(t *testing.T) {
	x := newLevel12Table(t, "json", true)
	x.declare("doc:string")
	for _, value := range []string{`{"doc": "old"}`, `{"Doc": "new"}`, `{"doc": ` + quotedPlaceholder + `}`} {
		x.produce(0, "1", value)
	}
	require.Equal(t, []string{"[new]"}, x.content("doc"))
	x.produce(0, "1", `{"DOC": `+quotedPlaceholder+`}`)
	require.Equal(t, []string{"[new]"}, x.content("doc"))
}

// duringRewrite stores each value in its own file, declares the types, and runs only the first pass of a rewrite. The returned function
// runs the remaining passes.
func (x *upsertTable) duringRewrite(types string, values ...string) (finish func()) {
	for _, value := range values {
		x.send(value)
	}
	x.declare(types)
	below := x.rewritePass(0)
	require.NotZero(x, below, "the rewrite must still be running")
	return func() {
		for below != 0 {
			below = x.rewritePass(below)
		}
	}
}

func TestAPlaceholderKeepsAValueWhoseColumnWasAddedDuringARewrite(t *testing.T) {
	x := newLevel12Table(t, "json", true)
	finish := x.duringRewrite("", `{"doc": {"a": "x"}}`, `{"doc": 1}`)
	x.change("c", "1", `{"doc": 2.5}`)
	require.Equal(t, "[2.5][<nil>][<nil>]", x.sorted("doc_3"))
	x.change("u", "1", `{"doc": `+quotedPlaceholder+`}`)
	require.Equal(t, "[2.5][<nil>][<nil>]", x.sorted("doc_3"))
	finish()
	x.rewrite()
	require.Equal(t, `[1][2.5][{"a":"x"}]`, x.sorted("doc"))
}

func TestAPlaceholderKeepsAValueWhoseSpellingFirstAppearedDuringARewrite(t *testing.T) {
	x := newLevel12Table(t, "json", true)
	finish := x.duringRewrite("doc:string", `{"doc": 1}`, `{"doc": 2}`)
	x.change("c", "stored", `{"Doc": "a"}`)
	x.change("u", "stored", `{"Doc": `+quotedPlaceholder+`}`)
	for _, value := range []string{`{"doc": 3}`, `{"DOC": ` + quotedPlaceholder + `}`} {
		x.produce(0, "same round", value)
	}
	x.send()
	finish()
	require.Equal(t, "[1][2][3][a]", x.sorted("doc"))
}

func TestAPlaceholderKeepsAValueOfAnySpellingAfterTheDeclarationMovesToANestedField(t *testing.T) {
	x := newLevel12Table(t, "json", true)
	finish := x.duringRewrite("doc:string", `{"doc": 1}`, `{"doc": 2}`)
	x.change("c", "1", `{"Doc": "a"}`)
	finish()
	x.declare("doc.a:long")
	x.rewrite()
	x.change("u", "1", `{"Doc": `+quotedPlaceholder+`}`)
	require.Equal(t, "[1][2][a]", x.sorted("doc"))
}

func TestAPlaceholderKeepsAValueOfANewTypeUnderASpellingWithItsOwnColumn(t *testing.T) {
	x := newLevel12Table(t, "json", true)
	x.send(`{"b": {"c": 1}}`, `{"B": "x"}`)
	x.declare("b.a:long")
	x.change("c", "1", `{"B": {"a": 7}}`)
	x.change("u", "1", `{"B": `+quotedPlaceholder+`}`)
	require.NotContains(t, x.sorted("_kafka"), "Debezium")
	x.rewrite()
	require.Equal(t, "[<nil>][map[a:7 c:<nil>]][map[a:<nil> c:1]]", x.sorted("b"))
}

func TestAValueOfANewTypeStaysOutOfTheColumnOfASeparateSpelling(t *testing.T) {
	const connect = `{"schema": {"type": "struct", "fields": [{"field": "ID", "type": "int64"}]}, "payload": {"ID": 7}}`
	for name, value := range map[string]string{"plain": `{"ID": 7}`, "connect": connect} {
		t.Run(name, func(t *testing.T) {
			x := newLevel12Table(t, "json", true)
			x.declare("id:long")
			x.send(`{"id": 1, "ID": true}`)
			x.produce(0, "1", value)
			x.send()
			x.change("u", "1", `{"id": 2, "ID": `+quotedPlaceholder+`}`)
			x.rewrite()
			require.ElementsMatch(t, []string{"[1 true]", "[2 7]"}, x.content("id", "ID_2"))
		})
	}
}

func TestAPlaceholderDoesNotInheritFromASeparateSpelling(t *testing.T) {
	x := newLevel12Table(t, "json", true)
	x.declare("id:long")
	x.send(`{"id": 1, "ID": true}`)
	x.change("c", "1", `{"id": 2, "ID": []}`)
	x.change("u", "1", `{"id": `+quotedPlaceholder+`, "ID": false}`)
	require.ElementsMatch(t, []string{"[1 true]", "[2 false]"}, x.content("id", "ID_2"))
	require.NotContains(t, x.sorted("_kafka"), `"ID":[]`)
}

func TestAPlaceholderKeepsAValueAfterItsSpellingHadAValueThatIsNoObject(t *testing.T) {
	x := newLevel12Table(t, "json", true)
	x.send(`{"b": "x"}`)
	x.declare("b.a:long")
	x.send(`{"b": {"a": 1}}`)
	x.change("c", "1", `{"B": {"a": 7}}`)
	x.change("c", "2", `{"B": "y"}`)
	for _, key := range []string{"1", "2"} {
		x.change("u", key, `{"B": `+quotedPlaceholder+`}`)
	}
	require.Equal(t, "[<nil>][<nil>][map[a:1]][map[a:7]]", x.sorted("b_2"))
	require.Contains(t, x.sorted("_kafka"), `other_fields:{"B":"y"}`)
}

func TestAPlaceholderKeepsAValueOfAnySpellingOfAFieldDeclaredDuringARewrite(t *testing.T) {
	x := newLevel12Table(t, "json", true)
	finish := x.duringRewrite("", `{"b": {"c": 1}}`, `{"b": "x"}`)
	x.declare("b.a:long")
	x.send(`{"b": {"a": 1}}`)
	x.change("c", "1", `{"B": {"a": 7}}`)
	finish()
	want := x.sorted("b")
	require.Contains(t, want, `"a":7`)
	x.change("u", "1", `{"B": `+quotedPlaceholder+`}`)
	require.Equal(t, want, x.sorted("b"))
}
