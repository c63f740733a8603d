package jsonschema

import (
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/registry/format/internal/document"
)

// typed reads the values of a subschema as a datum.Type. Producers need not validate, so a value may be of any other type.
type typed struct {
	name     string // of the property, for messages
	typ      *datum.Type
	children []*typed
	ordinals map[string]int // of the properties of a Struct
}

func (t *typed) Type() *datum.Type { return t.typ }

func (t *typed) Read(record []byte, a *datum.Arena) (datum.Value, error) {
	return a.Meter(func() (datum.Value, error) {
		a.Charge(0, len(record)) // for the copies of its text; only values multiply
		v, err := document.ParseRecord(a.RepairJSON(record))
		if err != nil {
			return datum.Value{}, err
		}
		return t.convert(v, a), nil
	})
}

func (t *typed) convert(v *document.Value, a *datum.Arena) datum.Value {
	switch kind := t.typ.Kind; {
	case v.Kind == document.Null:
		return datum.Value{}
	case kind == datum.JSON:
		return datum.Bytes(v.Append(nil, false))
	case kind == datum.Boolean && v.Kind == document.Boolean:
		return datum.Bool(v.Text == "true")
	case kind == datum.Long && v.Kind == document.Number:
		return t.long(v.Text, a)
	case kind == datum.Double && v.Kind == document.Number:
		return a.Double(t.name, v.Text)
	case kind == datum.String && v.Kind == document.String:
		return a.String(t.name, []byte(v.Text))
	case (kind == datum.Date || kind == datum.TimestampTZ) && v.Kind == document.String:
		return t.time(v.Text, a)
	case kind == datum.Struct && v.Kind == document.Object:
		return t.object(v, a)
	case kind == datum.List && v.Kind == document.Array, kind == datum.Map && v.Kind == document.Object:
		return t.collection(v, a)
	}
	return a.Lose(t.name, "is "+string(v.Kind)+", unlike its schema")
}

func (t *typed) long(text string, a *datum.Arena) datum.Value {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return datum.Integer(n)
	}
	if exact, ok := new(big.Rat).SetString(text); ok && exact.IsInt() && exact.Num().IsInt64() { // such as 1.0
		return datum.Integer(exact.Num().Int64())
	}
	return a.Lose(t.name, "is not an integer of 64 bits")
}

func (t *typed) time(text string, a *datum.Arena) datum.Value {
	layout := time.RFC3339Nano
	if t.typ.Kind == datum.Date {
		layout = time.DateOnly
	}
	parsed, err := time.Parse(layout, strings.ToUpper(text)) // RFC 3339 allows t and z
	switch {
	case err != nil:
		return a.Lose(t.name, "is not in the format of RFC 3339")
	case t.typ.Kind == datum.Date:
		return a.Date(t.name, parsed.UnixMicro()/datum.MicrosPerDay)
	}
	return a.Time(t.name, parsed.UnixMicro(), 1)
}

func (t *typed) object(v *document.Value, a *datum.Arena) datum.Value {
	items := a.Values(len(t.children))
	for _, member := range v.Children {
		if i, declared := t.ordinals[member.Name]; declared {
			items[i] = t.children[i].convert(member, a)
		} else {
			a.Lose(member.Name, "is not in the schema")
		}
	}
	return datum.Nested(items)
}

func (t *typed) collection(v *document.Value, a *datum.Arena) datum.Value {
	items := a.Values(len(t.typ.Fields) * len(v.Children))[:0]
	for _, child := range v.Children {
		if t.typ.Kind == datum.Map {
			items = append(items, datum.Bytes([]byte(child.Name)))
		}
		items = append(items, t.children[0].convert(child, a))
	}
	if t.typ.Kind == datum.Map {
		return a.StringMap(t.name, items)
	}
	return datum.Nested(items)
}
