package erase

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/internal/kafka/schemaframe"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/declared"
	"github.com/cpnode/cpnode/tables/internal/missed"
)

// This file searches JSON text. Producers write documents as strings, and declared types and rewrites turn objects and arrays into strings.
// The search therefore also looks inside any string containing a JSON object or array.

// maxEncodings limits how many times a value may have been encoded as a string within JSON. Each encoding doubles the backslashes.
const maxEncodings = 16

// lenient accepts all JSON that a table decodes.
var lenient = json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

// visitor receives a non-null primitive value, and the names of the members that enclose the value.
type visitor func(names []string, value jsontext.Value)

// eachValue visits the values of valid JSON, including the values within strings. outer is the path of the text itself. encodings counts
// the enclosing strings.
func eachValue(text []byte, outer []string, encodings int, visit visitor) {
	missed.EachValue(text, func(names []string, value jsontext.Value) bool {
		if len(outer) > 0 {
			names = slices.Concat(outer, names)
		}
		visit(names, value)
		if value.Kind() == '"' {
			eachValueWithin(value, names, encodings, visit)
		}
		return true
	})
}

// eachValueWithin visits the values in a JSON object or array, which may be quoted as a string. Any other text is ignored. outer is the
// path of the text, and encodings counts the enclosing strings.
func eachValueWithin(text jsontext.Value, outer []string, encodings int, visit visitor) {
	switch kind := text.Kind(); {
	case kind == '"' && encodings < maxEncodings && bytes.ContainsAny(text, "[{\\"):
		inner, _ := jsontext.AppendUnquote(nil, text) // the recursive call validates the result
		eachValueWithin(inner, outer, encodings+1, visit)
	case kind == '{' || kind == '[':
		text = datum.NullNonFinite(text)
		if text.IsValid(lenient) {
			eachValue(text, outer, encodings, visit)
		}
	}
}

// jsonOf returns a record's value without the schema id, or nil if the value is not JSON.
func jsonOf(value []byte) []byte {
	if frame, hasFrame := schemaframe.OfValue(value, nil); hasFrame {
		value, _, _ = frame.Record(false) // only Protobuf has a part that can fail
	}
	value = datum.NullNonFinite(bytes.TrimPrefix(value, []byte("\uFEFF")))
	if !jsontext.Value(value).IsValid(lenient) {
		return nil
	}
	return value
}

// fieldPath is a requested path.
type fieldPath struct {
	// names holds all names of each field on the path: first the requested name, and then the names recorded in the field's columns.
	names [][]string
	// source is the path with the names of fields in place of the names of columns.
	source string
}

// newFieldPath returns all names of each field on a dotted path, including the names that a renamed field has had.
func newFieldPath(schema *columns.Schema, path string) fieldPath {
	given := strings.Split(path, ".")
	fields := make([][]string, len(given))
	for i, name := range given {
		fields[i] = []string{name}
		for _, c := range schema.FindNamesakes(strings.Join(given[:i+1], ".")) {
			fields[i] = append(append(fields[i], c.Source), c.Also...)
		}
	}
	return fieldPath{fields, schema.SourcePath(path)}
}

// leadsTo reports whether the path refers to the value with the given names, or to an object that encloses the value.
func (p fieldPath) leadsTo(names []string) bool {
	// The requested name may be the column name that is derived from a member's name.
	isNamed := func(known []string, name string) bool {
		isSpelling := func(own string) bool { return declared.AreSpellings(own, name) }
		return slices.ContainsFunc(known, isSpelling) || declared.AreSpellings(known[0], columns.NameOf(name))
	}
	if len(names) >= len(p.names) && slices.EqualFunc(p.names, names[:len(p.names)], isNamed) {
		return true
	}
	// A name with dots stands for several nested names.
	rest, isOnPath := p.source, true
	for i := 0; i < len(names) && isOnPath && rest != ""; i++ {
		rest, isOnPath = columns.CutField(rest, names[i])
	}
	return isOnPath && rest == ""
}
