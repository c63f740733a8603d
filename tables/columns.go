package tables

import (
	"github.com/cpnode/cpnode/internal/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// Column describes a column of a table. A field of a struct is named by its path.
type Column struct {
	Name string `json:"name"`
	Type string `json:"type"`
	Doc  string `json:"doc,omitzero"`
}

// ColumnsOf returns the columns in a table's metadata, as the catalog serves it.
func ColumnsOf(metadata []byte) ([]Column, error) {
	decoded, err := iceberg.DecodeMetadata(metadata)
	if err != nil {
		return nil, err
	}
	return flatten("", decoded.Schema().Root), nil
}

func flatten(prefix string, parent *columns.Column) (all []Column) {
	for _, c := range parent.Children {
		if c.Kind == datum.Struct {
			all = append(all, flatten(prefix+c.Name+".", c)...)
		} else {
			all = append(all, Column{prefix + c.Name, c.TypeName(), c.Doc()})
		}
	}
	return all
}
