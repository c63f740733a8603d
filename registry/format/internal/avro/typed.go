package avro

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/registry/format/internal/limit"
)

// typed reads the values of a node as a datum.Type.
type typed struct {
	node     *node
	name     string // of the field, for messages
	typ      *datum.Type
	union    *node // if the node is the only branch beside null
	unit     int64 // of a timestamp, in microseconds
	symbols  [][]byte
	children []*typed
}

// Reader returns a reader of typed values.
func (s *Schema) Reader() datum.Reader { return newTyped(s.root, "value", &datum.Expansion[*node]{}) }

func isNull(n *node) bool { return n.kind == "null" }

func newTyped(n *node, name string, e *datum.Expansion[*node]) *typed {
	if i := slices.IndexFunc(n.branches, func(b *node) bool { return !isNull(b) }); i >= 0 && !n.tagged() {
		t := newTyped(n.branches[i], name, e)
		t.union = n
		return t
	}
	t := &typed{node: n, name: name, typ: datum.Of(datum.JSON)}
	switch {
	case n.kind == "record" && e.Enter(n, len(n.fields)):
		defer e.Leave(n)
		t.typ.Kind = datum.Struct
		t.typ.Name = n.fullName
		for _, f := range n.fields {
			child := newTyped(f.typ, f.name, e)
			t.children = append(t.children, child)
			t.typ.Fields = append(t.typ.Fields, datum.Field{Name: f.name, Type: child.typ, Aliases: f.aliases})
		}
	case n.element != nil && e.EnterCollection(n):
		defer e.LeaveCollection(n)
		t.children = []*typed{newTyped(n.element, name, e)}
		t.typ = datum.ListOf(t.children[0].typ)
		if n.kind == "map" {
			t.typ = datum.MapOf(datum.Of(datum.String), t.children[0].typ)
		}
	default:
		t.setScalarType()
	}
	t.setSemantic()
	return t
}

var plainKinds = map[string]datum.Kind{
	"boolean": datum.Boolean, "int": datum.Int, "long": datum.Long, "float": datum.Float, "double": datum.Double,
	"string": datum.String, "enum": datum.String, "bytes": datum.Binary, "fixed": datum.Binary,
}

// setScalarType leaves nanoseconds and times of day as numbers: a table has no type for the former, and Spark none for the latter.
func (t *typed) setScalarType() {
	n := t.node
	kind, isScalar := plainKinds[n.kind]
	if !isScalar {
		return
	}
	t.typ.Kind = kind
	for _, symbol := range n.symbols {
		t.symbols = append(t.symbols, []byte(symbol))
	}
	c := clocks[n.logical]
	t.unit = c.unit.Microseconds()
	switch {
	case kind == datum.Binary && n.isDecimal() && n.precision <= datum.MaxPrecision:
		t.typ = &datum.Type{Kind: datum.Decimal, Precision: n.precision, Scale: n.scale}
	case kind == datum.Binary && n.isDecimal():
		t.typ.Kind = datum.String
	case c.kind != n.kind || t.unit == 0:
	case c.unit == day:
		t.typ.Kind = datum.Date
	case c.layout == localLayout:
		t.typ.Kind = datum.Timestamp
	default:
		t.typ.Kind = datum.TimestampTZ
	}
}

func (t *typed) Type() *datum.Type { return t.typ }

func (t *typed) Read(record []byte, a *datum.Arena) (datum.Value, error) {
	return a.Meter(func() (datum.Value, error) { return t.readRecord(record, a) })
}

func (t *typed) readRecord(record []byte, a *datum.Arena) (datum.Value, error) {
	d := decoder{in: record, arena: a}
	v := t.read(&d, a)
	if d.err == nil && len(d.in) > 0 {
		d.err = fmt.Errorf("%d bytes follow the record", len(d.in))
	}
	if d.err != nil && t.node.kind == "bytes" && t.union == nil { // Confluent's serializers write such a record without its length
		return t.bytes(record, a), nil
	}
	return v, d.err
}

func (t *typed) read(d *decoder, a *datum.Arena) datum.Value {
	d.values++
	if d.values > limit.Values {
		d.fail(limit.ErrValues)
	}
	if t.union != nil {
		i, ok := d.index(t.union, len(t.union.branches))
		if !ok || isNull(t.union.branches[i]) {
			return datum.Value{}
		}
	}
	switch t.typ.Kind {
	case datum.Struct:
		return t.record(d, a)
	case datum.List, datum.Map:
		return t.collection(d, a)
	case datum.JSON:
		return t.json(d)
	}
	return t.scalar(d, a)
}

func (t *typed) record(d *decoder, a *datum.Arena) datum.Value {
	items := a.Values(len(t.children))
	for i, child := range t.children {
		items[i] = child.read(d, a)
		if d.err != nil {
			d.err = inField(child.name, d.err)
			break
		}
	}
	return datum.Nested(items)
}

func (t *typed) collection(d *decoder, a *datum.Arena) datum.Value {
	const reserved = 64 // the count is the record's claim, which may be false
	var items []datum.Value
	prepaid := 0
	for count := d.blockCount(); count > 0; count = d.blockCount() {
		if items == nil {
			items = a.Values(len(t.typ.Fields) * int(min(count, reserved)))[:0]
			prepaid = cap(items)
		}
		for ; count > 0 && d.err == nil; count-- {
			if len(items) >= prepaid {
				a.Charge(len(t.typ.Fields), 0)
			}
			if t.typ.Kind == datum.Map {
				items = append(items, datum.Bytes(d.take(d.long())))
			}
			items = append(items, t.children[0].read(d, a))
		}
	}
	a.Count += len(items)
	if t.typ.Kind == datum.Map {
		return a.StringMap(t.name, items)
	}
	return datum.Nested(items)
}

func (t *typed) json(d *decoder) datum.Value {
	from := len(d.out)
	d.value(t.node, 0)
	if text := d.out[from:]; string(text) != "null" {
		return datum.Bytes(text)
	}
	return datum.Value{}
}

func (t *typed) scalar(d *decoder, a *datum.Arena) datum.Value {
	switch t.node.kind {
	case "boolean":
		b := d.take(1)
		return datum.Bool(b != nil && b[0] == 1)
	case "int", "long":
		return t.integer(d.long(), a)
	case "float":
		if b := d.take(4); b != nil {
			return datum.Real(float64(math.Float32frombits(binary.LittleEndian.Uint32(b))))
		}
	case "double":
		if b := d.take(8); b != nil {
			return datum.Real(math.Float64frombits(binary.LittleEndian.Uint64(b)))
		}
	case "string":
		return a.String(t.name, d.take(d.long()))
	case "bytes":
		return t.bytes(d.take(d.long()), a)
	case "fixed":
		return t.bytes(d.take(int64(t.node.size)), a)
	case "enum":
		if i, ok := d.index(t.node, len(t.symbols)); ok {
			return a.Text(t.symbols[i])
		}
	}
	return datum.Value{}
}

func (t *typed) integer(n int64, a *datum.Arena) datum.Value {
	switch t.typ.Kind {
	case datum.Int:
		return a.Int32(t.name, n)
	case datum.Date:
		return a.Date(t.name, n)
	case datum.Timestamp, datum.TimestampTZ:
		return a.Time(t.name, n, t.unit)
	}
	return datum.Integer(n)
}

func (t *typed) bytes(b []byte, a *datum.Arena) datum.Value {
	switch {
	case t.typ.Kind == datum.Binary:
		return datum.Bytes(b)
	case len(b) > maxDecimalBytes:
		return a.Lose(t.name, "has too many digits")
	case t.typ.Kind == datum.Decimal:
		return a.Decimal(t.name, b, t.typ.Precision)
	}
	return a.Text([]byte(datum.DecimalText(b, t.node.scale)))
}
