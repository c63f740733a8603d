package protobuf

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/registry/format/internal/limit"
)

// messageValues is what a message counts as beside its fields: the runtime gives each two maps.
const messageValues = 2

// measurer counts what a record will become before the runtime builds it: two bytes can be a message with many fields.
type measurer struct {
	types         *dynamicpb.Types
	values, bytes int
	unknown       bool // the record has a field that the schema lacks
	extended      bool // it has an extension

	arena *datum.Arena // nil for Decode
	// visitString, if not nil, receives each string as a part of the record.
	visitString func(f field, text []byte)
}

func (m *measurer) add(values, bytes int) error {
	m.values, m.bytes = m.values+values, m.bytes+bytes
	if m.arena != nil {
		m.arena.Charge(values, bytes)
	}
	switch {
	case m.values > limit.Values:
		return limit.ErrValues
	case m.bytes > limit.RecordBytes:
		return limit.ErrRecordBytes
	}
	return nil
}

// unmarshal builds a message if it is within the limits, with all that its fields of type Any hold.
func (m *measurer) unmarshal(wire []byte, descriptor message, depth int) (_ *dynamicpb.Message, err error) {
	defer func() {
		// The runtime panics on the entry of a map that repeats its key with another wire type.
		if cause := recover(); cause != nil {
			err = fmt.Errorf("invalid wire format: %v", cause)
		}
	}()
	if err := cmp.Or(m.add(0, len(wire)), m.message(wire, descriptor, depth)); err != nil {
		return nil, err
	}
	built := dynamicpb.NewMessage(descriptor)
	if err := (proto.UnmarshalOptions{Resolver: m.types, DiscardUnknown: true}).Unmarshal(wire, built); err != nil {
		return nil, err
	}
	return built, m.expanded(built, depth)
}

func (m *measurer) message(wire []byte, descriptor message, depth int) error {
	if depth > limit.Nesting {
		return limit.ErrNesting
	}
	fields, names := descriptor.Fields(), 0
	for i := range fields.Len() {
		names += len(fields.Get(i).Name()) + len(defaultSymbol(fields.Get(i)))
	}
	err := m.add(messageValues+fields.Len(), names)
	for err == nil && len(wire) > 0 {
		number, wireType, size := protowire.ConsumeField(wire)
		if size < 0 {
			return protowire.ParseError(size)
		}
		if f := m.field(descriptor, number); f != nil {
			_, _, tagSize := protowire.ConsumeTag(wire)
			err = cmp.Or(m.extensionName(f), m.value(f, wireType, wire[tagSize:size], depth))
		}
		wire = wire[size:]
	}
	return err
}

// defaultSymbol is what JSON and tables show for an enum that the wire omits.
func defaultSymbol(f field) protoreflect.Name {
	if f.Kind() != protoreflect.EnumKind || f.HasPresence() || f.IsList() || f.Enum().Values().Len() == 0 {
		return ""
	}
	return f.Enum().Values().Get(0).Name()
}

// extensionName counts a name that is not among the fields of its message.
func (m *measurer) extensionName(f field) error {
	if !f.IsExtension() {
		return nil
	}
	return m.add(0, len(f.FullName()))
}

func (m *measurer) field(descriptor message, number protowire.Number) field {
	if f := descriptor.Fields().ByNumber(number); f != nil {
		return f
	}
	if extension, err := m.types.FindExtensionByNumber(descriptor.FullName(), number); err == nil {
		m.extended = true
		return extension.TypeDescriptor()
	}
	m.unknown = true
	return nil
}

func (m *measurer) value(f field, wireType protowire.Type, value []byte, depth int) error {
	switch wireType {
	case protowire.BytesType:
		value, _ = protowire.ConsumeBytes(value)
	case protowire.StartGroupType:
		value, _ = protowire.ConsumeGroup(f.Number(), value)
		if err := m.add(0, len(value)); err != nil { // a group has no length, so each level reads it again
			return err
		}
	default:
		return m.add(1, 0)
	}
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return m.message(value, f.Message(), depth+1)
	case protoreflect.StringKind, protoreflect.BytesKind:
		if m.visitString != nil && f.Kind() == protoreflect.StringKind {
			m.visitString(f, value)
		}
		return m.add(1, 0)
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		return m.add(len(value)/8, 0)
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		return m.add(len(value)/4, 0)
	}
	return m.add(varints(value), 0)
}

func varints(packed []byte) (n int) {
	for _, b := range packed {
		if b < 0x80 {
			n++
		}
	}
	return n
}

// expanded measures what only the built message tells: the contents of Any, and the names that stand for numbers.
func (m *measurer) expanded(built protoreflect.Message, depth int) (err error) {
	if fields := built.Descriptor().Fields(); built.Descriptor().FullName() == "google.protobuf.Any" && fields.Len() == 2 {
		typ, err := m.types.FindMessageByURL(built.Get(fields.Get(0)).String())
		if wire, ok := built.Get(fields.Get(1)).Interface().([]byte); ok && err == nil {
			_, err = m.unmarshal(wire, typ.Descriptor(), depth+1)
			return err
		}
	}
	built.Range(func(f field, v protoreflect.Value) bool {
		switch {
		case f.IsMap():
			v.Map().Range(func(_ protoreflect.MapKey, item protoreflect.Value) bool {
				err = m.item(f.MapValue(), item, depth)
				return err == nil
			})
		case f.IsList():
			for i := 0; i < v.List().Len() && err == nil; i++ {
				err = m.item(f, v.List().Get(i), depth)
			}
		default:
			err = m.item(f, v, depth)
		}
		return err == nil
	})
	return err
}

func (m *measurer) item(f field, v protoreflect.Value, depth int) error {
	switch {
	case f.Message() != nil:
		return m.expanded(v.Message(), depth+1)
	case f.Enum() != nil && f.Enum().Values().ByNumber(v.Enum()) != nil:
		return m.add(0, len(f.Enum().Values().ByNumber(v.Enum()).Name()))
	}
	return nil
}
