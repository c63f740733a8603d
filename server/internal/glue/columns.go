package glue

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Column is a column of an entry. Query engines read the schema from the metadata file, but Glue's console and Lake Formation use these
// columns.
type Column struct {
	Name, Type, Comment string
	Parameters          map[string]string
}

// Glue's limits. The first three are documented in Glue's API reference.
const (
	maxNameBytes    = 255
	maxCommentBytes = 255
	maxTypeBytes    = 131072
	// maxColumnsBytes bounds the encoded columns in a request. AWS does not document the request size limit, but 3,600 columns exceed the
	// limit.
	maxColumnsBytes = 200 << 10
)

// icebergType is a type in Iceberg's JSON form, in which a primitive type is a string.
type icebergType struct {
	Type                string
	Fields              []icebergField
	Element, Key, Value *icebergType
}

type icebergField struct {
	ID        int
	Name, Doc string
	Required  bool
	Type      icebergType
}

// UnmarshalJSON decodes either a primitive type, which is a string, or a nested type, which is an object.
func (t *icebergType) UnmarshalJSON(text []byte) error {
	type nested icebergType
	if text[0] == '"' {
		return json.Unmarshal(text, &t.Type)
	}
	return json.Unmarshal(text, (*nested)(t))
}

var hiveNames = map[string]string{"long": "bigint", "timestamptz": "timestamp"}

// hiveType returns the type in Hive's syntax, which Glue uses for columns. For example, a list of longs is array<bigint>.
func (t *icebergType) hiveType() string {
	switch {
	case t.Element != nil:
		return "array<" + t.Element.hiveType() + ">"
	case t.Key != nil && t.Value != nil:
		return "map<" + t.Key.hiveType() + "," + t.Value.hiveType() + ">"
	case t.Type == "struct":
		var fields []string
		for _, f := range t.Fields {
			fields = append(fields, f.Name+":"+f.Type.hiveType())
		}
		return "struct<" + strings.Join(fields, ",") + ">"
	case hiveNames[t.Type] != "":
		return hiveNames[t.Type]
	}
	return strings.ReplaceAll(t.Type, " ", "") // as in decimal(9, 2)
}

// columnsOf returns the columns of the current schema in a table's metadata. isComplete reports whether all columns fit within Glue's
// limits. old holds the entry's columns so far, whose comments and parameters users may have edited.
func columnsOf(metadata []byte, old []Column) (columns []Column, isComplete bool, _ error) {
	fields, err := currentFields(metadata)
	if err != nil {
		return nil, false, err
	}
	oldByName := map[string]Column{} // a column that widens keeps its name, but not its id
	for _, c := range old {
		oldByName[c.Name] = c
	}
	var minimal []Column
	for _, f := range fields {
		full, essential := f.columns(oldByName[f.Name])
		if len(full.Name) <= maxNameBytes && len(full.Type) <= maxTypeBytes {
			columns = append(columns, full)
			minimal = append(minimal, essential)
		}
	}
	if countFitting(columns) < len(columns) {
		columns = slices.Clip(minimal[:countFitting(minimal)])
	}
	return columns, len(columns) == len(fields), nil
}

// columns returns the field's column, and a shorter form without the comment and the parameters that cpnode adds. Both keep what users have
// entered in old, the field's column so far.
func (f *icebergField) columns(old Column) (full, minimal Column) {
	const ownPrefix = "iceberg.field."
	doc := truncate(f.Doc, maxCommentBytes)
	minimal = Column{Name: f.Name, Type: f.Type.hiveType(), Parameters: maps.Clone(old.Parameters)}
	maps.DeleteFunc(minimal.Parameters, func(key, _ string) bool { return strings.HasPrefix(key, ownPrefix) })
	if old.Comment != doc {
		minimal.Comment = old.Comment
	}
	full = Column{Name: f.Name, Type: minimal.Type, Comment: cmp.Or(minimal.Comment, doc), Parameters: map[string]string{
		ownPrefix + "id": strconv.Itoa(f.ID), ownPrefix + "optional": strconv.FormatBool(!f.Required), ownPrefix + "current": "true",
	}}
	maps.Copy(full.Parameters, minimal.Parameters)
	return full, minimal
}

// currentFields returns the top-level fields of the current schema in an Iceberg metadata file.
func currentFields(metadata []byte) ([]icebergField, error) {
	var decoded struct {
		Current int `json:"current-schema-id"`
		Schemas []struct {
			ID     int `json:"schema-id"`
			Fields []icebergField
		}
	}
	if err := json.Unmarshal(metadata, &decoded); err != nil {
		return nil, err
	}
	for _, schema := range decoded.Schemas {
		if schema.ID == decoded.Current {
			return schema.Fields, nil
		}
	}
	return nil, errors.New("the metadata file has no current schema")
}

// countFitting returns how many leading columns fit within maxColumnsBytes.
func countFitting(columns []Column) int {
	size := 0
	for i, c := range columns {
		encoded, _ := json.Marshal(c) // strings always encode
		size += len(encoded)
		if size > maxColumnsBytes {
			return i
		}
	}
	return len(columns)
}

// truncate shortens text to at most maxBytes, without splitting a character.
func truncate(text string, maxBytes int) string {
	return strings.ToValidUTF8(text[:min(len(text), maxBytes)], "")
}
