// Package connect converts the logical types of Kafka Connect, Debezium and Avro to table types, and decodes the records of Kafka's
// JsonConverter. A type's semantic is the name of its logical type. docs/table-types.md lists the result for each type. A conversion
// converts one non-null value. A node reads the JSON values of one schema within a JsonConverter record.
//
// A value that does not fit the table type exactly is rounded or becomes null. Arena.Lose reports such a loss in the arena's Losses, and
// returns null.
package connect

import (
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// Rules holds the conversion settings that differ between tables from different releases.
type Rules struct {
	// CapsScale gives a decimal of over 38 digits a scale of at most CappedScale.
	CapsScale bool
}

// Reader wraps inner in a reader that converts each field with a known logical type. The result is inner if no field changes. Fields keep
// their names, aliases and Protobuf numbers, except for numbers that a converter generated.
func (r Rules) Reader(inner datum.Reader) datum.Reader {
	// An Approximate reader reads Kafka Connect's decimals as doubles. The reader's exact form keeps all their digits.
	if approximate, is := inner.(datum.Approximate); is {
		inner = approximate.Exact()
	}
	root := r.planOf(inner.Type(), "value")
	typ := inner.Type()
	if root != nil {
		typ = root.typ
	}
	if hasPositionalNumbers(typ) {
		typ = withoutNumbers(typ)
	}
	if typ == inner.Type() {
		return inner
	}
	return &reader{inner, typ, root}
}

// Upgrade returns the conversion for values that release 0.5.0 stored without regard to their logical type. stored is the old column's
// type, and typed is the type that Reader now gives the field. The result is nil if release 0.5.0 could not have created the old column for
// such a field. Upgrade only uses the Kind, Precision, Scale and Semantic of typed. For example, a Debezium date was stored as an int, and
// the conversion turns the int into a date.
func Upgrade(stored, typed *datum.Type) func(a *datum.Arena, v *datum.Value) datum.Value {
	convert := conversionOf(stored, typed)
	if convert == nil || stored.Kind == datum.JSON { // only an exact reader returns decimals as JSON
		return nil
	}
	return func(a *datum.Arena, v *datum.Value) datum.Value { return convert(a, "value", v) }
}

type reader struct {
	inner datum.Reader
	typ   *datum.Type
	root  *plan // nil if no value changes
}

func (r *reader) Type() *datum.Type { return r.typ }

// Read decodes a record with the inner reader, and converts the logical types in place. Meter makes both steps share the arena's budget for
// one record.
func (r *reader) Read(record []byte, a *datum.Arena) (datum.Value, error) {
	return a.Meter(func() (datum.Value, error) {
		v, err := r.inner.Read(record, a)
		if err != nil {
			return datum.Value{}, err
		}
		r.root.apply(a, &v)
		return v, nil
	})
}

// plan converts the values of a type, either as a whole or field by field.
type plan struct {
	field   string // for messages
	typ     *datum.Type
	convert conversion
	parts   []*plan // one for each of typ.Fields
}

// planOf returns the conversion plan for a type, or nil if nothing in the type changes. field names the value in loss messages.
func (r Rules) planOf(t *datum.Type, field string) *plan {
	if typed := r.tableType(t); typed != nil {
		if convert := conversionFrom(t, typed); convert != nil {
			return &plan{field: field, typ: typed, convert: convert}
		}
	}
	var p *plan
	for i, f := range t.Fields {
		if t.Kind == datum.Map && i == 0 { // a key must not become null
			continue
		}
		if t.Kind == datum.Struct {
			field = f.Name
		}
		part := r.planOf(f.Type, field)
		if part == nil {
			continue
		}
		if p == nil {
			p = &plan{typ: new(*t), parts: make([]*plan, len(t.Fields))}
			p.typ.Fields = slices.Clone(t.Fields)
		}
		p.parts[i] = part
		p.typ.Fields[i].Type = part.typ
	}
	return p
}

// apply converts a value in place.
func (p *plan) apply(a *datum.Arena, v *datum.Value) {
	switch {
	case p == nil || !v.Present:
	case p.convert != nil:
		*v = p.convert(a, p.field, v)
		a.Charge(0, len(v.Bytes))
	default:
		for i := range v.Items {
			// The items of a list all use the only part, and the items of a map alternate between key and value.
			p.parts[i%len(p.parts)].apply(a, &v.Items[i])
		}
	}
}
