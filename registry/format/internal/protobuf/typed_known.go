package protobuf

import (
	"math/big"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// This file has the messages that stand for a scalar. A schema may define one of those names itself, so their fields are checked too.

// hasFields reports whether a message has exactly the singular fields 1, 2 and so on, of these kinds.
func hasFields(m message, kinds ...protoreflect.Kind) bool {
	for i, kind := range kinds {
		f := m.Fields().ByNumber(protoreflect.FieldNumber(i + 1))
		if f == nil || f.Kind() != kind || f.IsList() {
			return false
		}
	}
	return m.Fields().Len() == len(kinds)
}

func fieldOf(v protoreflect.Value, number protoreflect.FieldNumber) protoreflect.Value {
	m := v.Message()
	return m.Get(m.Descriptor().Fields().ByNumber(number))
}

func isFreeForm(m message) bool {
	switch m.FullName() {
	case "google.protobuf.Any", "google.protobuf.Struct", "google.protobuf.Value", "google.protobuf.ListValue":
		return true
	}
	return false
}

func (b *typeBuilder) wellKnown(m message, name string) (_ typed, isKnown bool) {
	const int32Kind = protoreflect.Int32Kind
	first := m.Fields().ByNumber(1)
	isWrapper := m.FullName().Parent() == "google.protobuf" && strings.HasSuffix(string(m.Name()), "Value")
	switch {
	case m.FullName() == "google.protobuf.Timestamp" && hasFields(m, protoreflect.Int64Kind, int32Kind):
		return typed{datum.Of(datum.TimestampTZ), func(v protoreflect.Value, a *datum.Arena) datum.Value {
			seconds := a.Time(name, fieldOf(v, 1).Int(), 1_000_000)
			if !seconds.Present {
				return seconds
			}
			return a.Time(name, seconds.Int+fieldOf(v, 2).Int()/1000, 1)
		}}, true
	case m.FullName() == "google.type.Date" && hasFields(m, int32Kind, int32Kind, int32Kind):
		return typed{datum.Of(datum.Date), func(v protoreflect.Value, a *datum.Arena) datum.Value { return dateOf(name, v, a) }}, true
	case isWrapper && first != nil && first.Message() == nil && hasFields(m, first.Kind()):
		inner := b.single(first)
		return typed{inner.typ, func(v protoreflect.Value, a *datum.Arena) datum.Value { return inner.convert(fieldOf(v, 1), a) }}, true
	}
	return typed{}, false
}

// semanticOf is for the messages that stay structs here. Confluent's converter writes Connect's Time as a TimeOfDay. Of other logical
// names it keeps only the last part, and only for structs.
func semanticOf(m message) string {
	const int32Kind = protoreflect.Int32Kind
	switch {
	case m.FullName() == datum.ProtobufTimeOfDay && hasFields(m, int32Kind, int32Kind, int32Kind, int32Kind):
		return datum.ProtobufTimeOfDay
	case m.Name() == "VariableScaleDecimal" && hasFields(m, int32Kind, protoreflect.BytesKind):
		return datum.VariableScaleDecimal
	}
	return ""
}

func dateOf(name string, v protoreflect.Value, a *datum.Arena) datum.Value {
	month := time.Month(fieldOf(v, 2).Int())
	day := int(fieldOf(v, 3).Int())
	t := time.Date(int(fieldOf(v, 1).Int()), month, day, 0, 0, 0, 0, time.UTC)
	if t.Month() != month || t.Day() != day {
		return a.Lose(name, "is not a whole date")
	}
	return a.Date(name, t.Unix()/(datum.MicrosPerDay/1_000_000))
}

// The bounds keep the arithmetic on a decimal cheap.
const maxDecimalBytes, maxDecimalScale = 128, 300

// decimal is for Confluent's Decimal, of which each value has its own scale. It is text unless the field's options fix one.
func (b *typeBuilder) decimal(f protoreflect.FieldDescriptor) (_ typed, isDecimal bool) {
	m := f.Message()
	if m.FullName() != "confluent.type.Decimal" || !hasFields(m, protoreflect.BytesKind, protoreflect.Uint32Kind, protoreflect.Int32Kind) {
		return typed{}, false
	}
	name := string(f.Name())
	typ := declaredDecimal(f)
	if digits := b.digits.of(f); digits != nil { // it stays text, as in the tables of release 0.5.0
		typ.Declared = digits
	}
	return typed{typ, func(v protoreflect.Value, a *datum.Arena) datum.Value {
		unscaled := fieldOf(v, 1).Bytes()
		scale := int(fieldOf(v, 3).Int())
		switch {
		case len(unscaled) > maxDecimalBytes || max(scale, -scale) > maxDecimalScale:
			return a.Lose(name, "has too many digits")
		case typ.Kind == datum.String:
			return a.Text([]byte(datum.DecimalText(unscaled, scale)))
		case scale > typ.Scale:
			return a.Lose(name, "has a larger scale than its schema")
		case scale < typ.Scale:
			unscaled = twosComplement(new(big.Int).Mul(datum.Unscaled(unscaled), datum.PowerOfTen(typ.Scale-scale)))
		}
		return a.Decimal(name, unscaled, typ.Precision)
	}}, true
}

func twosComplement(n *big.Int) []byte {
	size := n.BitLen()/8 + 1
	return n.Mod(n, new(big.Int).Lsh(big.NewInt(1), uint(8*size))).FillBytes(make([]byte, size))
}

// declaredDecimal reads the parameters of the option confluent.field_meta.
func declaredDecimal(f protoreflect.FieldDescriptor) *datum.Type {
	const fieldMeta, params, key, value = 1088, 2, 1, 2
	options, _ := proto.Marshal(f.Options()) // without options, the decimal is text
	declared := map[string]int{"precision": datum.MaxPrecision}
	for _, meta := range bytesFields(options, fieldMeta) {
		for _, entry := range bytesFields(meta, params) {
			keys := bytesFields(entry, key)
			values := bytesFields(entry, value)
			if len(keys) == 1 && len(values) == 1 {
				declared[string(keys[0])], _ = strconv.Atoi(string(values[0]))
			}
		}
	}
	typ := &datum.Type{Kind: datum.Decimal, Precision: declared["precision"], Scale: declared["scale"]}
	_, hasScale := declared["scale"]
	if !hasScale || typ.Scale < 0 || typ.Precision < max(typ.Scale, 1) || typ.Precision > datum.MaxPrecision {
		typ = datum.Of(datum.String)
		if hasScale {
			typ.Declared = &datum.Digits{Precision: declared["precision"], Scale: declared["scale"]}
		}
	}
	typ.Semantic = datum.ConnectDecimal
	return typ
}

// bytesFields returns the values of a length-delimited field in an encoded message.
func bytesFields(wire []byte, wanted protowire.Number) (all [][]byte) {
	for len(wire) > 0 {
		number, wireType, size := protowire.ConsumeField(wire)
		if size < 0 {
			break
		}
		if number == wanted && wireType == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(wire[protowire.SizeTag(number):])
			all = append(all, value)
		}
		wire = wire[size:]
	}
	return all
}
