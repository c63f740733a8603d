// Package columns is the schema of a table: which column each field of a record goes to, and how columns are added for new fields.
package columns

import (
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/cpnode/cpnode/internal/datum"
)

// MaxColumns bounds the primitive columns of a table, at all levels.
const MaxColumns = 1000

// Column is a column or a part of one. All are optional, except the keys of maps.
type Column struct {
	ID               int
	Name             string
	Source           string // the name of the field that it holds
	Kind             datum.Kind
	Precision, Scale int
	Children         []*Column // as datum.Type.Fields
}

// Schema is one version of a table's columns. It is never changed.
type Schema struct {
	ID           int
	LastColumnID int
	Root         *Column
}

// New returns the schema of a table without rows.
func New() *Schema {
	s := (&Schema{Root: &Column{Kind: datum.Struct}}).Evolve(RowType(nil, nil))
	s.ID = 0
	return s
}

// Evolve returns a schema that has a column for each field of a RowType, as far as MaxColumns allows. That is s itself if nothing
// needs to change.
func (s *Schema) Evolve(row *datum.Type) *Schema {
	e := evolution{lastID: s.LastColumnID, room: MaxColumns - len(s.Root.Leaves())}
	root := s.Root.clone()
	e.merge(root, row)
	if !e.changed {
		return s
	}
	return &Schema{ID: s.ID + 1, LastColumnID: e.lastID, Root: root}
}

func (c *Column) clone() *Column {
	copied := *c
	copied.Children = nil
	for _, child := range c.Children {
		copied.Children = append(copied.Children, child.clone())
	}
	return &copied
}

// IsLeaf reports whether the column is of a primitive type.
func (c *Column) IsLeaf() bool {
	return c.Kind != datum.Struct && c.Kind != datum.List && c.Kind != datum.Map
}

// Leaves returns the primitive columns in c, in order.
func (c *Column) Leaves() (leaves []*Column) {
	if c.IsLeaf() {
		return []*Column{c}
	}
	for _, child := range c.Children {
		leaves = append(leaves, child.Leaves()...)
	}
	return leaves
}

// widest maps each kind that Iceberg can promote, or promote to, to the wider of the two.
var widest = map[datum.Kind]datum.Kind{datum.Int: datum.Long, datum.Long: datum.Long, datum.Float: datum.Double, datum.Double: datum.Double}

// takes reports whether the column holds values of t, if need be after a promotion. No promotion changes the result, so a field stays
// with its column.
func (c *Column) takes(t *datum.Type) bool {
	switch {
	case c.Kind != t.Kind:
		return widest[c.Kind] != 0 && widest[c.Kind] == widest[t.Kind]
	case c.Kind == datum.List:
		return c.Children[0].takes(t.Fields[0].Type)
	case c.Kind == datum.Map:
		key := t.Fields[0].Type
		return c.Children[0].Kind == key.Kind && c.Children[1].takes(t.Fields[1].Type)
	}
	return c.Scale == t.Scale
}

// ChildFor returns the position among c's children of the column for field i of t, or -1.
func (c *Column) ChildFor(t *datum.Type, i int) int {
	first := 0
	switch {
	case c.Kind != datum.Struct, c.isRoot() && i < Builtins && i < len(c.Children):
		return i
	case c.isRoot():
		first = min(Builtins, len(c.Children)) // a record's own field may have the name of one
	}
	f := t.Fields[i]
	for at := first; at < len(c.Children); at++ {
		if c.Children[at].Source == f.Name && c.Children[at].takes(f.Type) {
			return at
		}
	}
	return -1
}

func (c *Column) isRoot() bool { return c.ID == 0 }

type evolution struct {
	lastID  int
	room    int // for primitive columns
	changed bool
}

// merge extends a column that takes t.
func (e *evolution) merge(c *Column, t *datum.Type) {
	if (c.Kind != t.Kind && t.Kind == widest[c.Kind]) || t.Precision > c.Precision {
		c.Kind = t.Kind
		c.Precision = t.Precision
		e.changed = true
	}
	for i, f := range t.Fields {
		if at := c.ChildFor(t, i); at >= 0 {
			e.merge(c.Children[at], f.Type)
		} else if child := e.create(f); child != nil {
			child.Name = c.freeName(f.Name)
			c.Children = append(c.Children, child)
			e.changed = true
		}
	}
}

// create returns a column for as much of a field as there is room for, or nil.
func (e *evolution) create(f datum.Field) *Column {
	before := *e
	e.lastID++
	c := &Column{ID: e.lastID, Name: f.Name, Source: f.Name, Kind: f.Type.Kind, Precision: f.Type.Precision, Scale: f.Type.Scale}
	var fits bool
	switch c.Kind {
	case datum.Struct:
		e.merge(c, f.Type)
		fits = len(c.Children) > 0
	case datum.List, datum.Map:
		for _, part := range f.Type.Fields {
			c.Children = append(c.Children, e.create(part))
		}
		fits = !slices.Contains(c.Children, nil)
	default:
		e.room--
		fits = e.room >= 0
	}
	if !fits {
		*e = before
		return nil
	}
	return c
}

// PartitionField is the name of the day by which a table is partitioned.
const PartitionField = "_timestamp_day"

// reserved are the names of the metadata columns that engines add to a table.
var reserved = []string{
	PartitionField, "_file", "_pos", "_spec_id", "_partition", "_deleted", "_row_id", "_last_updated_sequence_number",
	"_change_type", "_change_ordinal", "_commit_snapshot_id",
	"__filename", "__fragment_index", "__batch_index", "__last_in_fragment", // of Arrow, through which PyIceberg reads
}

// freeName returns the name of a new child. It has underscores for all but letters and digits, and gets the suffix _2, _3 and so on if
// another has that name in any case.
func (c *Column) freeName(field string) string {
	const maxRunes = 128
	runes := []rune(field)
	runes = runes[:min(len(runes), maxRunes)]
	for i, r := range runes {
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			runes[i] = '_'
		}
	}
	base := string(runes)
	if base == "" {
		base = "_"
	}
	taken := map[string]bool{}
	for _, child := range c.Children {
		taken[strings.ToLower(child.Name)] = true
	}
	name := base
	for suffix := 2; taken[strings.ToLower(name)] || (c.isRoot() && slices.Contains(reserved, strings.ToLower(name))); suffix++ {
		name = base + "_" + strconv.Itoa(suffix)
	}
	return name
}
