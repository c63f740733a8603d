package protobuf

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"strconv"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// typed turns the values of a field into those of a datum.Type.
type typed struct {
	typ     *datum.Type
	convert func(protoreflect.Value, *datum.Arena) datum.Value
}

// reader reads the records of one message.
type reader struct {
	typed
	codec   *codec
	message message
}

// Reader returns a reader of typed values for the message at a position. Where that is ambiguous, the sample decides.
func (s *Schema) Reader(sample []byte, position []int) (datum.Reader, error) {
	c, err := s.codec()
	if err != nil {
		return nil, err
	}
	candidates, err := c.messagesAt(position)
	if err != nil {
		return nil, err
	}
	m, err := c.unmarshal(sample, candidates)
	if err != nil {
		m, err = c.unmarshal(c.repaired(sample, candidates[0], new(datum.Arena)), candidates)
	}
	if err != nil {
		return nil, plain(err)
	}
	b := typeBuilder{codec: c, digits: s.digits}
	root := b.message(m.Descriptor(), "value")
	root.typ.Name = string(m.Descriptor().FullName()) // also of a message without fields
	return &reader{root, c, m.Descriptor()}, nil
}

func (r *reader) Type() *datum.Type { return r.typ }

func (r *reader) Read(record []byte, a *datum.Arena) (datum.Value, error) {
	return a.Meter(func() (datum.Value, error) { return r.read(record, a) })
}

func (r *reader) read(record []byte, a *datum.Arena) (datum.Value, error) {
	measured := measurer{types: r.codec.types, arena: a}
	m, err := measured.unmarshal(record, r.message, 0)
	if err != nil {
		measured = measurer{types: r.codec.types, arena: a}
		m, err = measured.unmarshal(r.codec.repaired(record, r.message, a), r.message, 0)
	}
	if err != nil {
		return datum.Value{}, plain(err)
	}
	if measured.unknown {
		a.Losses.Add(datum.Loss{Cause: datum.Undecoded, Reason: "the record has a field that is not in its schema"})
	}
	if measured.extended {
		a.Losses.Add(datum.Loss{Cause: datum.Undecoded, Reason: "the record has an extension, which gets no column"})
	}
	a.Count += measured.values
	return r.convert(protoreflect.ValueOfMessage(m), a), nil
}

// repaired returns a copy of a record with a question mark in place of each byte of a string that is not UTF-8, and records the losses. The
// runtime rejects a whole proto3 message for one such byte.
func (c *codec) repaired(record []byte, descriptor message, a *datum.Arena) []byte {
	record = bytes.Clone(record)
	m := measurer{types: c.types, visitString: func(f field, text []byte) {
		for at := 0; at < len(text); {
			r, size := utf8.DecodeRune(text[at:])
			if r == utf8.RuneError && size == 1 {
				text[at] = '?'
				a.Lose(string(f.Name()), "is not UTF-8, and has ? in place of the invalid bytes")
			}
			at += size
		}
	}}
	_ = m.message(record, descriptor, 0) // the caller's next attempt reports any other problem
	return record
}

type typeBuilder struct {
	codec     *codec
	digits    looseDigits
	expansion datum.Expansion[protoreflect.FullName]
}

func (b *typeBuilder) message(m message, name string) typed {
	if known, isKnown := b.wellKnown(m, name); isKnown {
		return known
	}
	fields := m.Fields()
	if isFreeForm(m) || !b.expansion.Enter(m.FullName(), fields.Len()) {
		return b.json(name)
	}
	defer b.expansion.Leave(m.FullName())
	typ := &datum.Type{Kind: datum.Struct, Name: string(m.FullName()), Semantic: semanticOf(m)}
	children := make([]typed, fields.Len())
	for i := range children {
		f := fields.Get(i)
		children[i] = b.field(f)
		number := typ.Name + "#" + strconv.Itoa(int(f.Number()))
		typ.Fields = append(typ.Fields, datum.Field{Name: string(f.Name()), Type: children[i].typ, Number: number})
	}
	return typed{typ, func(v protoreflect.Value, a *datum.Arena) datum.Value {
		items := a.Values(len(children))
		for i, child := range children {
			if f := fields.Get(i); !f.HasPresence() || v.Message().Has(f) {
				items[i] = child.convert(v.Message().Get(f), a)
			}
		}
		return datum.Nested(items)
	}}
}

func (b *typeBuilder) json(name string) typed {
	options := protojson.MarshalOptions{UseProtoNames: true, EmitDefaultValues: true, Resolver: b.codec.types}
	return typed{datum.Of(datum.JSON), func(v protoreflect.Value, a *datum.Arena) datum.Value {
		text, err := options.Marshal(v.Message().Interface())
		var compact bytes.Buffer // protojson varies its spaces on purpose
		if err != nil || json.Compact(&compact, text) != nil {
			return a.Lose(name, "has no JSON representation")
		}
		return a.Text(compact.Bytes())
	}}
}

func (b *typeBuilder) field(f protoreflect.FieldDescriptor) typed {
	if !f.IsMap() && !f.IsList() {
		return b.single(f)
	}
	if !b.expansion.EnterCollection(f.FullName()) {
		return b.collectionAsJSON(f)
	}
	defer b.expansion.LeaveCollection(f.FullName())
	return b.collection(f)
}

// collectionAsJSON is for a list or a map that lies too deep.
func (b *typeBuilder) collectionAsJSON(f protoreflect.FieldDescriptor) typed {
	collection := b.collection(f)
	return typed{datum.Of(datum.JSON), func(v protoreflect.Value, a *datum.Arena) datum.Value {
		items := collection.convert(v, a)
		return datum.Bytes(a.AppendJSON(nil, collection.typ, &items))
	}}
}

func (b *typeBuilder) collection(f protoreflect.FieldDescriptor) typed {
	if f.IsMap() {
		return mapOf(b.single(f.MapKey()), b.single(f.MapValue()))
	}
	return listOf(b.single(f))
}

func listOf(element typed) typed {
	return typed{datum.ListOf(element.typ), func(v protoreflect.Value, a *datum.Arena) datum.Value {
		items := a.Values(v.List().Len())
		for i := range items {
			items[i] = element.convert(v.List().Get(i), a)
		}
		return datum.Nested(items)
	}}
}

func mapOf(key, value typed) typed {
	return typed{datum.MapOf(key.typ, value.typ), func(v protoreflect.Value, a *datum.Arena) datum.Value {
		items := a.Values(2 * v.Map().Len())[:0]
		v.Map().Range(func(k protoreflect.MapKey, v protoreflect.Value) bool {
			if converted := key.convert(k.Value(), a); converted.Present {
				items = append(items, converted, value.convert(v, a))
			}
			return true
		})
		return datum.Nested(items)
	}}
}

// scalar is for conversions that cannot fail.
func scalar(typ *datum.Type, convert func(protoreflect.Value) datum.Value) typed {
	return typed{typ, func(v protoreflect.Value, _ *datum.Arena) datum.Value { return convert(v) }}
}

func signed(v protoreflect.Value) datum.Value   { return datum.Integer(v.Int()) }
func floating(v protoreflect.Value) datum.Value { return datum.Real(v.Float()) }

// single returns the type of one value of a field.
func (b *typeBuilder) single(f protoreflect.FieldDescriptor) typed {
	name := string(f.Name())
	switch f.Kind() {
	case protoreflect.BoolKind:
		return scalar(datum.Of(datum.Boolean), func(v protoreflect.Value) datum.Value { return datum.Bool(v.Bool()) })
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return scalar(datum.Of(datum.Int), signed)
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind:
		return scalar(datum.Of(datum.Long), signed)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return scalar(datum.Of(datum.Long), func(v protoreflect.Value) datum.Value { return datum.Integer(int64(v.Uint())) })
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return scalar(&datum.Type{Kind: datum.Decimal, Precision: 20}, func(v protoreflect.Value) datum.Value {
			return datum.Bytes(binary.BigEndian.AppendUint64([]byte{0}, v.Uint()))
		})
	case protoreflect.FloatKind:
		return scalar(datum.Of(datum.Float), floating)
	case protoreflect.DoubleKind:
		return scalar(datum.Of(datum.Double), floating)
	case protoreflect.BytesKind:
		return typed{datum.Of(datum.Binary), func(v protoreflect.Value, a *datum.Arena) datum.Value { return a.Text(v.Bytes()) }}
	case protoreflect.StringKind:
		return typed{datum.Of(datum.String), func(v protoreflect.Value, a *datum.Arena) datum.Value {
			a.Charge(0, len(v.String())) // it may be a default from the schema
			return a.String(name, []byte(v.String()))
		}}
	case protoreflect.EnumKind:
		return scalar(datum.Of(datum.String), func(v protoreflect.Value) datum.Value { return enumName(f.Enum(), v.Enum()) })
	}
	if decimal, isDecimal := b.decimal(f); isDecimal {
		return decimal
	}
	return b.message(f.Message(), name)
}

// enumName returns the number itself if the schema has no name for it.
func enumName(enum protoreflect.EnumDescriptor, number protoreflect.EnumNumber) datum.Value {
	if known := enum.Values().ByNumber(number); known != nil {
		return datum.Bytes([]byte(known.Name()))
	}
	return datum.Bytes(strconv.AppendInt(nil, int64(number), 10))
}
