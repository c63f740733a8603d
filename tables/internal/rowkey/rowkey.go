// Package rowkey gives keys and values a canonical text that does not depend on their types, so that they can be compared by value. Tables
// store hashes of these texts, so the texts must never change.
package rowkey

import (
	"bytes"
	"encoding/binary"
	"encoding/json/jsontext"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// Of returns the canonical text of a non-null value. Numbers have no trailing zeros in their fractions, and null fields are ignored. A
// struct in which only the first field is set has the same text as the first field. For example, the long 7, the decimal 7.00 and the
// struct {id: 7} all have the text 7, so they are the same key.
func Of(t *datum.Type, v *datum.Value) []byte { return ByValue.Of(t, v) }

// Rule decides whether the name of a struct's only field is part of the struct's text.
type Rule bool

const (
	// ByValue gives {"user": 7}, {"order": 7} and 7 the same text. It is the rule of erasures, and of upsert tables that were created below
	// feature level 13.
	ByValue Rule = false
	// ByName includes the names of all fields, at any depth.
	ByName Rule = true
)

// Of is like the function Of, with the rule r.
func (r Rule) Of(t *datum.Type, v *datum.Value) []byte {
	switch t.Kind {
	case datum.String, datum.Binary:
		return v.Bytes
	case datum.Decimal:
		return trimFraction([]byte(datum.TextOf(t, v)))
	case datum.Struct:
		return r.join(r.membersOf(t, v))
	}
	return []byte(datum.TextOf(t, v))
}

// WithNames is like Of for a struct, but includes the field's name even if only the first field is set. An erasure tries this form too,
// because a request may give a key as a JSON object, such as {"id": 7}.
func WithNames(t *datum.Type, v *datum.Value) []byte { return list(ByValue.membersOf(t, v)) }

// membersOf returns the non-null fields of a struct, with their canonical texts.
func (r Rule) membersOf(t *datum.Type, v *datum.Value) (members []member) {
	for i, f := range t.Fields {
		if v.Items[i].Present {
			members = append(members, member{i, f.Name, r.Of(f.Type, &v.Items[i])})
		}
	}
	return members
}

// JSONWithNames is like WithNames for a JSON object. Any other input is returned unchanged.
func JSONWithNames(value []byte) []byte {
	if !bytes.HasPrefix(value, []byte("{")) || !jsontext.Value(value).IsValid() {
		return value
	}
	return list(ByValue.nextMembers(jsontext.NewDecoder(bytes.NewBuffer(value)), 0))
}

// OfPlain is like Of for a key without a schema. Only an object is parsed as JSON, because keys such as 1.1 and 1.10 are usually text.
func OfPlain(key []byte) []byte { return ByValue.OfPlain(key) }

// OfPlain is like the function OfPlain, with the rule r.
func (r Rule) OfPlain(key []byte) []byte {
	if !bytes.HasPrefix(key, []byte("{")) {
		return key
	}
	return r.ofJSON(key)
}

// OfJSON is like Of for a JSON value. Invalid JSON is returned unchanged.
func OfJSON(value []byte) []byte { return ByValue.ofJSON(value) }

func (r Rule) ofJSON(value []byte) []byte {
	if !jsontext.Value(value).IsValid() {
		return value
	}
	return r.next(jsontext.NewDecoder(bytes.NewBuffer(value)), 0)
}

// next reads the next value from a decoder of valid JSON, and returns the value's canonical text.
func (r Rule) next(d *jsontext.Decoder, depth int) []byte {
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
	return r.join(r.nextMembers(d, depth))
}

// nextMembers reads the next object from a decoder of valid JSON, and returns the non-null members with their canonical texts.
func (r Rule) nextMembers(d *jsontext.Decoder, depth int) (members []member) {
	_, _ = d.ReadToken()
	for i := 0; d.PeekKind() == '"'; i++ {
		name := string(r.next(d, 0))
		isNull := d.PeekKind() == 'n'
		text := r.next(d, depth+1)
		if !isNull {
			members = append(members, member{i, name, text})
		}
	}
	_, _ = d.ReadToken()
	return members
}

// trimFraction removes the trailing zeros of a fraction, and then a trailing point. A number with an exponent is unchanged.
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

// join returns the canonical text of a struct with the given non-null members.
func (r Rule) join(members []member) []byte {
	if r == ByValue && len(members) == 1 && members[0].position == 0 {
		return members[0].text
	}
	return list(members)
}

// list encodes the members' names and texts with length prefixes, sorted by name.
func list(members []member) []byte {
	slices.SortFunc(members, func(a, b member) int { return strings.Compare(a.name, b.name) })
	joined := []byte{0xff} // no UTF-8 text begins with this byte
	for _, m := range members {
		for _, part := range [][]byte{[]byte(m.name), m.text} {
			joined = append(binary.AppendUvarint(joined, uint64(len(part))), part...)
		}
	}
	return joined
}
