package ops

import (
	"reflect"
	"strings"
	"unicode"

	"github.com/cpnode/cpnode/store"
)

// Describe returns the fields of a command, for dumps and other tools. The keys are the JSON names, or the Go names in snake case
// for fields that have none. Numbers keep their types, and encoding/json sorts the keys.
func Describe(cmd Command) map[string]any {
	return describeStruct(reflect.ValueOf(cmd).Elem())
}

var topicIDType = reflect.TypeFor[store.TopicID]()

// describeStruct returns the fields of a struct by name.
func describeStruct(v reflect.Value) map[string]any {
	fields := make(map[string]any, v.NumField())
	for i := range v.NumField() {
		f := v.Type().Field(i)
		// A pointer field is derived from the logged fields, and is not logged itself.
		if f.Type.Kind() == reflect.Pointer {
			continue
		}
		fields[fieldName(f)] = describe(v.Field(i))
	}
	return fields
}

// describe converts a value to plain maps, slices and scalars. It switches on the kind because reflect.Value.Interface panics on
// unexported fields.
func describe(v reflect.Value) any {
	switch v.Kind() {
	case reflect.Bool:
		return v.Bool()
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return v.Int()
	case reflect.Uint64:
		return v.Uint()
	case reflect.String:
		return v.String()
	case reflect.Struct:
		return describeStruct(v)
	case reflect.Array:
		return describeTopicID(v)
	case reflect.Map:
		entries := make(map[string]any, v.Len())
		for key, value := range v.Seq2() {
			entries[key.String()] = describe(value)
		}
		return entries
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return v.Bytes() // base64 in JSON
		}
		items := make([]any, v.Len())
		for i := range items {
			items[i] = describe(v.Index(i))
		}
		return items
	}
	panic("a command has a field of type " + v.Type().String()) // a test describes one of each command
}

// describeTopicID formats a topic id, which is the only array type that occurs in commands.
func describeTopicID(v reflect.Value) string {
	if v.Type() != topicIDType {
		panic("a command has an array of type " + v.Type().String())
	}
	var id store.TopicID
	for i := range id {
		id[i] = byte(v.Index(i).Uint())
	}
	return id.String()
}

// fieldName returns the JSON name of a field, or its Go name in snake case if it has none.
func fieldName(f reflect.StructField) string {
	if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" {
		return name
	}
	var name strings.Builder
	before := '_'
	for _, r := range f.Name {
		if unicode.IsUpper(r) && unicode.IsLower(before) {
			name.WriteByte('_')
		}
		name.WriteRune(unicode.ToLower(r))
		before = r
	}
	return name.String()
}
