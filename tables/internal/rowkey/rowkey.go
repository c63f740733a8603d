// Package rowkey gives keys and values a text that does not depend on their types, so that they are compared by value. Tables store
// hashes of these texts, so they must never change.
package rowkey

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/cpnode/cpnode/internal/datum"
)

// Of returns the text of a value that is present. Numbers have no zeros at the end of their fractions, and fields that are null do
// not count. A struct that has only its first field equals that field.
func Of(t *datum.Type, v *datum.Value) []byte {
	switch t.Kind {
	case datum.String, datum.Binary:
		return v.Bytes
	case datum.Decimal:
		return trimFraction([]byte(datum.TextOf(t, v)))
	case datum.Struct:
		return join(membersOf(t, v))
	}
	return []byte(datum.TextOf(t, v))
}

// WithNames is Of for a struct, which keeps the name of an only field.
func WithNames(t *datum.Type, v *datum.Value) []byte { return list(membersOf(t, v)) }

func membersOf(t *datum.Type, v *datum.Value) (members []member) {
	for i, f := range t.Fields {
		if v.Items[i].Present {
			members = append(members, member{i, f.Name, Of(f.Type, &v.Items[i])})
		}
	}
	return members
}

// JSONWithNames is WithNames for a JSON object. Anything else is its own text.
func JSONWithNames(value []byte) []byte {
	if !bytes.HasPrefix(value, []byte("{")) || !jsontext.Value(value).IsValid() {
		return value
	}
	return list(nextMembers(jsontext.NewDecoder(bytes.NewBuffer(value)), 0))
}

// OfPlain is Of for a key without a schema. Only an object counts as JSON, because keys such as 1.1 and 1.10 are usually text.
func OfPlain(key []byte) []byte {
	if !bytes.HasPrefix(key, []byte("{")) {
		return key
	}
	return OfJSON(key)
}

// OfJSON is Of for a value in JSON. Anything else is its own text.
func OfJSON(value []byte) []byte {
	if !jsontext.Value(value).IsValid() {
		return value
	}
	return next(jsontext.NewDecoder(bytes.NewBuffer(value)), 0)
}

// next takes a decoder of valid JSON.
func next(d *jsontext.Decoder, depth int) []byte {
	if d.PeekKind() != '{' || depth == datum.MaxDepth {
		value, _ := d.ReadValue()
		switch value.Kind() {
		case '"':
			text, _ := jsontext.AppendUnquote([]byte{}, value)
			return text
		case '0':
			return trimFraction(value)
		}
		return value
	}
	return join(nextMembers(d, depth))
}

func nextMembers(d *jsontext.Decoder, depth int) (members []member) {
	_, _ = d.ReadToken()
	for i := 0; d.PeekKind() == '"'; i++ {
		name := string(next(d, 0))
		isNull := d.PeekKind() == 'n'
		text := next(d, depth+1)
		if !isNull {
			members = append(members, member{i, name, text})
		}
	}
	_, _ = d.ReadToken()
	return members
}

func trimFraction(number []byte) []byte {
	if !bytes.Contains(number, []byte(".")) || bytes.ContainsAny(number, "eE") {
		return number
	}
	return bytes.TrimSuffix(bytes.TrimRight(number, "0"), []byte("."))
}

type member struct {
	position int
	name     string
	text     []byte
}

func join(members []member) []byte {
	if len(members) == 1 && members[0].position == 0 {
		return members[0].text
	}
	return list(members)
}

func list(members []member) []byte {
	slices.SortFunc(members, func(a, b member) int { return strings.Compare(a.name, b.name) })
	joined := []byte{0xff} // with which no text begins
	for _, m := range members {
		for _, part := range [][]byte{[]byte(m.name), m.text} {
			joined = append(binary.AppendUvarint(joined, uint64(len(part))), part...)
		}
	}
	return joined
}
