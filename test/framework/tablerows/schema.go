package tablerows

import (
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/parquet-go/parquet-go"
)

// Type is a type of Iceberg. A primitive one has only Name.
type Type struct {
	Name     string  `json:"type"`
	SchemaID int     `json:"schema-id"`
	Fields   []Field `json:"fields"`
	Element  *Type   `json:"element"`
	Value    *Type   `json:"value"`
}

// Field is a column of a struct.
type Field struct {
	ID   int    `json:"id"`
	Name string `json:"name"`
	Type Type   `json:"type"`
}

// UnmarshalJSON also takes the string that stands for a primitive type.
func (t *Type) UnmarshalJSON(text []byte) error {
	type object Type
	if text[0] == '"' {
		return json.Unmarshal(text, &t.Name)
	}
	return json.Unmarshal(text, (*object)(t))
}

// Schema returns the current schema.
func (m *Metadata) Schema() *Type {
	return &m.Schemas[slices.IndexFunc(m.Schemas, func(t Type) bool { return t.SchemaID == m.SchemaID })]
}

// Types returns the names of the types of a struct's columns.
func (t *Type) Types() map[string]string {
	types := map[string]string{}
	for _, f := range t.Fields {
		types[f.Name] = f.Type.Name
	}
	return types
}

// project returns a value of a file as an engine shows it: it finds the fields of structs by their ids, and leaves out all others.
func (t *Type) project(stored *parquet.Column, value any) any {
	switch v := untyped(value).(type) {
	case []any:
		for i := range v {
			v[i] = t.Element.project(stored.Columns()[0].Columns()[0], v[i])
		}
		return v
	case map[string]any:
		if t.Value == nil {
			return t.projectStruct(stored, v)
		}
		for key := range v {
			v[key] = t.Value.project(stored.Columns()[0].Columns()[1], v[key])
		}
		return v
	default:
		return v
	}
}

// untyped undoes, at one level, the Go types that the library makes up for the values of maps. Bytes become a string, and a decimal a
// *big.Float.
func untyped(value any) any {
	v := reflect.Indirect(reflect.ValueOf(value))
	row := Row{}
	switch v.Kind() {
	case reflect.Invalid:
		return nil
	case reflect.Slice:
		if text, isBytes := v.Interface().([]byte); isBytes {
			return string(text)
		}
		list := []any{}
		for _, element := range v.Seq2() {
			list = append(list, element.Interface())
		}
		return list
	case reflect.Struct:
		switch scalar := v.Interface().(type) {
		case time.Time:
			return scalar
		case big.Float:
			return &scalar
		}
		for field, member := range v.Fields() {
			name, _, _ := strings.Cut(field.Tag.Get("parquet"), ",")
			row[name] = member.Interface()
		}
		return row
	case reflect.Map:
		for key, member := range v.Seq2() {
			row[fmt.Sprint(key)] = member.Interface()
		}
		return row
	}
	return v.Interface()
}

func (t *Type) projectStruct(stored *parquet.Column, value Row) Row {
	projected := Row{}
	for _, f := range t.Fields {
		projected[f.Name] = nil
		for _, c := range stored.Columns() {
			if c.ID() == f.ID {
				projected[f.Name] = f.Type.project(c, value[c.Name()])
			}
		}
	}
	return projected
}
