package protobuf

import (
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// Confluent's converter states the digits of a decimal in an option that it does not import. Its schemas therefore do not compile, and
// a repaired descriptor has no options. This file takes the digits from the text instead.

// fieldKey identifies a field in a way that a repair does not change.
type fieldKey struct {
	message protoreflect.FullName
	number  protoreflect.FieldNumber
}

// looseDigits has the digits of the decimals that declare a scale.
type looseDigits map[fieldKey]*datum.Digits

// add takes those of a source whose names are resolved, and which is not yet repaired.
func (all looseDigits) add(s *source) {
	s.eachScope(func(scope string, m *messageProto) {
		for _, f := range m.Field {
			if f.GetTypeName() != ".confluent.type.Decimal" {
				continue
			}
			params := metaParams(s, f)
			key := fieldKey{protoreflect.FullName(strings.TrimPrefix(scope, ".")), protoreflect.FieldNumber(f.GetNumber())}
			all[key] = datum.ConnectDigits(func(name string) string { return params[lastName(name)] })
		}
	})
}

// of returns nil for a field that declares no scale.
func (all looseDigits) of(f protoreflect.FieldDescriptor) *datum.Digits {
	return all[fieldKey{f.ContainingMessage().FullName(), f.Number()}]
}

// metaParams returns the parameters in a field's option confluent.field_meta.
func metaParams(s *source, f *fieldProto) map[string]string {
	w := writer{source: s, normalize: true}
	params := map[string]string{}
	for _, written := range f.GetOptions().GetUninterpretedOption() {
		for _, entry := range fieldsOfOption(w.option(written), "(confluent.field_meta)") {
			if entry.name == "params" {
				params[entry.text("key")] = entry.text("value")
			}
		}
	}
	return params
}

// fieldsOfOption returns the fields of all options with this name.
func fieldsOfOption(options []option, name string) (fields []option) {
	for _, o := range options {
		if o.name == name {
			fields = append(fields, o.fields...)
		}
	}
	return fields
}

// text returns a scalar field without its quotes, or "".
func (o option) text(name string) string {
	for _, f := range o.fields {
		if f.name == name {
			return strings.Trim(f.scalar, `"`)
		}
	}
	return ""
}
