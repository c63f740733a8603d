package convert

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/missed"
)

// This file splits JSON text into members and elements, without changing the text of their values.

// lenient accepts all JSON that package infer accepts.
var lenient = json.JoinOptions(jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

// member is a member of a JSON object.
type member struct {
	name  string
	value jsontext.Value
	end   int // the offset after the value in the text of the object
}

// splitRow returns the members of a plain JSON row, or nil if the row is invalid. As in package infer, a non-object row has a single member
// named value.
func splitRow(row []byte) (members []member) {
	text := bytes.TrimPrefix(row, []byte("\uFEFF"))
	d := jsontext.NewDecoder(bytes.NewBuffer(datum.MaskNonFinite(text)), lenient)
	readValue := func(name string) bool {
		value, err := d.ReadValue()
		end := len(row) - len(text) + int(d.InputOffset())
		members = append(members, member{name, row[end-len(value) : end : end], end})
		return err == nil
	}
	if d.PeekKind() != '{' {
		if !readValue("value") {
			return nil
		}
		return members
	}
	_, _ = d.ReadToken() // PeekKind has seen the brace
	for d.PeekKind() != '}' {
		name, err := d.ReadToken()
		if err != nil || !readValue(name.String()) {
			return nil
		}
	}
	return members
}

// firstElements returns up to limit leading elements of a JSON array, or nil if those elements are invalid.
func firstElements(array []byte, limit int) (elements []jsontext.Value) {
	d := jsontext.NewDecoder(bytes.NewBuffer(array), lenient)
	_, _ = d.ReadToken() // the caller has seen the bracket
	for d.PeekKind() != ']' && len(elements) < limit {
		element, err := d.ReadValue()
		if err != nil {
			return nil
		}
		elements = append(elements, element.Clone())
	}
	return elements
}

// unquote returns the content of a JSON string, or nil if the value is not a valid JSON string.
func unquote(value []byte) []byte {
	text, err := jsontext.AppendUnquote(nil, value)
	if err != nil {
		return nil
	}
	return text
}

// layers holds the members of a row's _kafka.other_fields: first the top-level members, and then the members of each nested _earlier.
type layers [][]member

// layersOf splits the JSON of _kafka.other_fields into one list of members for each nesting level. A rewrite may nest the previous content
// under a last member named _earlier. The top level comes first.
func layersOf(otherFields jsontext.Value) (all layers) {
	for otherFields.Kind() == '{' {
		members := splitRow(otherFields)
		otherFields = nil
		last := len(members) - 1
		if last >= 0 && members[last].name == missed.EarlierMember && members[last].value.Kind() == '{' {
			otherFields = members[last].value
			members = members[:last]
		}
		all = append(all, members)
	}
	return all
}

// text encodes the layers as the JSON of _kafka.other_fields, with each layer nested in the previous layer under _earlier. The result is
// nil if there are no members.
func (l layers) text() (text []byte) {
	for _, members := range slices.Backward(l) {
		if text != nil && len(members) > 0 {
			members = append(slices.Clip(members), member{name: missed.EarlierMember, value: text})
		}
		if len(members) > 0 {
			text = objectOf(members)
		}
	}
	return text
}

// objectOf encodes members as a JSON object, or returns nil if there are none.
func objectOf(members []member) []byte {
	if len(members) == 0 {
		return nil
	}
	text := []byte("{")
	for _, m := range members {
		text = append(datum.AppendQuoted(text, m.name), ':')
		text = append(append(text, m.value...), ',')
	}
	text[len(text)-1] = '}'
	return text
}
