package convert

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/cpnode/cpnode/tables/internal/columns"
)

// Few names make records conflict.
var names = rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"a", "b", "c"}), 1, 3, rapid.ID)

func drawJSON(t *rapid.T, depth int) any {
	switch kind := rapid.IntRange(0, 7).Draw(t, "kind"); {
	case depth == 0, depth < 4 && kind == 0:
		object := map[string]any{}
		for _, name := range names.Draw(t, "names") {
			object[name] = drawJSON(t, depth+1)
		}
		return object
	case depth < 4 && kind < 3:
		list := []any{}
		for range rapid.IntRange(0, 2).Draw(t, "length") {
			list = append(list, drawJSON(t, depth+1))
		}
		return list
	}
	return rapid.SampledFrom([]any{nil, true, 7.0, -1.0, 2.5, "text", `"é"`, map[string]any{}}).Draw(t, "scalar")
}

// drawAvro returns a random type and a value of the type.
func drawAvro(t *rapid.T, path string) (typ, value any) {
	switch kind := rapid.IntRange(0, 7).Draw(t, "kind"); {
	case path == "r", len(path) < 4 && kind == 0:
		var fields []any
		object := map[string]any{}
		for _, name := range names.Draw(t, "names") {
			typ, object[name] = drawAvro(t, path+name)
			fields = append(fields, map[string]any{"name": name, "type": typ})
		}
		return map[string]any{"type": "record", "name": path, "fields": fields}, object
	case len(path) < 4 && kind == 1:
		typ, value = drawAvro(t, path+"_")
		return map[string]any{"type": "array", "items": typ}, []any{value, value}
	case len(path) < 4 && kind == 2:
		typ, value = drawAvro(t, path+"_")
		return map[string]any{"type": "map", "values": typ}, map[string]any{"a": value}
	}
	values := map[string]any{"int": -3.0, "long": 1e12, "float": 0.5, "double": 0.1, "string": "text", "boolean": false}
	name := rapid.SampledFrom(slices.Sorted(maps.Keys(values))).Draw(t, "scalar")
	return name, values[name]
}

func textOf(t require.TestingT, v any) string {
	text, err := json.Marshal(v)
	require.NoError(t, err)
	return string(text)
}

// finder looks for the values of a record in its row.
type finder struct {
	require.TestingT
	// isJoined demands that each value is in the column of its field's name.
	isJoined bool
}

// finds reports whether each value is in the columns, or else at its place in _kafka.other_fields.
func (f finder) finds(want, got, rest any) bool {
	if want == nil {
		return true
	}
	if text, isText := got.(string); isText && text != want {
		return json.Unmarshal([]byte(text), &got) == nil && f.finds(want, got, rest)
	}
	if !hasScalar(want) && textOf(f, want) == textOf(f, rest) {
		return true
	}
	switch want := want.(type) {
	case map[string]any:
		return f.findsMembers(want, got, rest)
	case []any:
		list, isList := got.([]any)
		others, _ := rest.([]any)
		others = append(slices.Clone(others), make([]any, len(want))...)
		for i := 0; i < len(want) && len(list) == len(want); i++ {
			isList = isList && f.finds(want[i], list[i], others[i])
		}
		return isList && len(list) == len(want)
	}
	return textOf(f, want) == textOf(f, got)
}

func (f finder) findsMembers(want map[string]any, got, rest any) bool {
	object, isObject := got.(map[string]any)
	others, _ := rest.(map[string]any)
	for name, value := range want {
		found := f.finds(value, object[name], others[name])
		for column := range object {
			if !f.isJoined && strings.HasPrefix(column, name+"_") {
				found = found || f.finds(value, object[column], others[name])
			}
		}
		if !found {
			return false
		}
	}
	return isObject
}

// hasScalar is false for a value without an inferable type, which may have no column.
func hasScalar(v any) bool {
	switch v := v.(type) {
	case map[string]any:
		return slices.ContainsFunc(slices.Collect(maps.Values(v)), hasScalar)
	case []any:
		return slices.ContainsFunc(v, hasScalar)
	}
	return v != nil
}

func (f finder) check(x *table, records []any) {
	for i, row := range x.rows() {
		kafka := row["_kafka"].(map[string]any)
		require.Nil(f, kafka["error"])
		var rest any
		if text, isText := kafka["other_fields"].(string); isText {
			require.NoError(f, json.Unmarshal([]byte(text), &rest), text)
		}
		require.True(f, f.finds(records[i], row, rest), "%s is not in %s with %v", textOf(f, records[i]), textOf(f, row), x.types())
	}
}

func TestEveryValueIsInItsRowBeforeAndAfterARewrite(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		x := newTable(t, rapid.SampledFrom([]*columns.Schema{columns.New(), columns.NewLegacy()}).Draw(t, "table"), "json")
		x.drawVersion(t)
		var records []any
		for range rapid.IntRange(2, 4).Draw(t, "rounds") {
			var values [][]byte
			for range rapid.IntRange(1, 3).Draw(t, "records") {
				if rapid.Bool().Draw(t, "is plain") {
					records = append(records, drawJSON(t, 0))
					values = append(values, fmt.Append(nil, textOf(t, records[len(records)-1])))
					continue
				}
				typ, value := drawAvro(t, "r")
				records = append(records, value)
				values = append(values, x.register("AVRO", textOf(t, typ))(textOf(t, value)))
			}
			x.convert(values...)
			if rapid.IntRange(0, 2).Draw(t, "rewrites") == 0 {
				x.rewriteOne()
			}
			finder{t, false}.check(x, records)
		}
		x.rewrite()
		finder{t, true}.check(x, records)
	})
}
