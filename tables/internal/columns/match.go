package columns

import (
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/declared"
)

// matcher reports whether a column belongs to a field.
type matcher func(*Column, *datum.Field) bool

func byNumber(c *Column, f *datum.Field) bool {
	return f.Number != "" && slices.Contains(c.Numbers, f.Number)
}
func byOtherName(c *Column, f *datum.Field) bool { return slices.Contains(c.Also, f.Name) }
func bySource(c *Column, f *datum.Field) bool    { return c.Source == f.Name }
func byAlias(c *Column, f *datum.Field) bool     { return slices.ContainsFunc(f.Aliases, c.hasName) }

// spellingOf returns the column's name for which f has another spelling, or "".
func (c *Column) spellingOf(f *datum.Field) string {
	if c.Plain != f.Plain || c.Source == f.Name {
		return ""
	}
	if declared.AreSpellings(c.Source, f.Name) {
		return c.Source
	}
	if at := slices.IndexFunc(c.Also, func(name string) bool { return declared.AreSpellings(name, f.Name) }); at >= 0 {
		return c.Also[at]
	}
	return ""
}

// bySpelling reports whether a child of c matches f under any spelling. Below feature level 13, only a declared field does.
func (s *Schema) bySpelling(c, child *Column, f *datum.Field) bool {
	if child.AnySpelling && declared.AreSpellings(child.Source, f.Name) {
		return true
	}
	return s.hasOneColumnPerField() && child.spellingOf(f) != "" && slices.Contains(c.ownChildren(), child)
}

// takesSpelling reports whether a child of c accepts field f as a spelling of the child's name, as the column amount accepts the field
// Amount. A record's field that has columns under its own name stays with those columns, whatever its type, until a rewrite joins them with
// the child. The two spellings may be different fields, so ColumnsOf does not search the child for such a field.
func (s *Schema) takesSpelling(c, child *Column, f *datum.Field) bool {
	if !s.bySpelling(c, child, f) {
		return false
	}
	own := c.fieldWith(func(other *Column) bool { return other.isNamed(f) })
	isJoined := func(other *Column) bool {
		return other == child || slices.Contains(child.Joins, other.ID) || c.AreJoined(other.ID, child.ID)
	}
	// The child accepts f if f has no columns under its own name, was read from a data file, or has columns that are joined with the child.
	return own == nil || f.ColumnID != 0 || slices.ContainsFunc(own, isJoined)
}

// matchers returns the matchers for the children of c, in order of precedence. A renamed field takes precedence over a new field that
// reuses the original name. Names take precedence over Protobuf numbers, because Kafka Connect's converters number fields by position, so
// that dropping a field renumbers other fields.
//
// t is the struct type with the fields. If t has several spellings of a name, the column stays with the spelling that created it.
func (s *Schema) matchers(c *Column, t *datum.Type) []matcher {
	if !s.hasOneColumnPerField() {
		bySpelling := func(child *Column, f *datum.Field) bool { return s.takesSpelling(c, child, f) }
		return []matcher{byOtherName, bySource, byAlias, byNumber, bySpelling}
	}
	byNewName := func(child *Column, f *datum.Field) bool {
		return byOtherName(child, f) && !declared.AreSpellings(child.Source, f.Name)
	}
	bySpelling := func(child *Column, f *datum.Field) bool {
		isOwnSpelling := func(other datum.Field) bool { return other.Name == child.Source && other.Name != f.Name }
		return s.takesSpelling(c, child, f) && (child.AnySpelling || !slices.ContainsFunc(t.Fields, isOwnSpelling))
	}
	return []matcher{byNewName, bySource, byAlias, byNumber, bySpelling}
}

// place matches the fields of t to the children of c. The result has the child's index for each field, or -1 if the field has no column.
func (s *Schema) place(c *Column, t *datum.Type) []int {
	p := placement{s, c, t, slices.Repeat([]int{-1}, len(t.Fields)), make([]bool, len(c.Children))}
	for i := range min(len(t.Fields), len(c.Children)) {
		isBuiltin := c.isRoot() && i < Builtins // matched by position, because a record's field may have a built-in's name
		if c.Kind != datum.Struct || isBuiltin {
			p.assign(i, i)
		}
	}
	p.matchStored()
	// No further field may match a retired column, or a joiner whose old columns still exist.
	for at, child := range c.Children {
		p.taken[at] = p.taken[at] || child.Retired || c.isJoining(child)
	}
	if s.IsLegacy() {
		p.match(bySource)
		return p.positions
	}
	for _, matches := range s.matchers(c, t) {
		p.match(matches)
	}
	return p.positions
}

// placement holds the working state of Schema.place.
type placement struct {
	schema    *Schema
	parent    *Column
	typ       *datum.Type
	positions []int
	taken     []bool
}

func (p *placement) assign(field, at int) {
	p.positions[field] = at
	p.taken[at] = true
}

// matchStored assigns each field read from a data file to the field's original column, unless the column is retired.
func (p *placement) matchStored() {
	for i, f := range p.typ.Fields {
		if f.ColumnID == 0 {
			continue
		}
		at := slices.IndexFunc(p.parent.Children, func(c *Column) bool { return c.ID == f.ColumnID })
		if at >= 0 && !p.parent.Children[at].Retired {
			p.assign(i, at)
		}
	}
}

// match assigns each unassigned field to the first free column that matches the field and can hold the field's values.
func (p *placement) match(matches matcher) {
	for i := range p.typ.Fields {
		f := &p.typ.Fields[i]
		// Skip a field that is already assigned, that holds the values without a column (Rest), or whose old column has a joiner.
		if p.positions[i] >= 0 || f.Rest || p.parent.joinerOf(f.ColumnID) >= 0 {
			continue
		}
		for at, c := range p.parent.Children {
			if !p.taken[at] && matches(c, f) && p.schema.canHold(c, f) {
				p.assign(i, at)
				break
			}
		}
	}
}

// canHold reports whether a column can hold the values of a field, after a type promotion if necessary. A promotion never changes the
// result, so a field stays with the same column.
func (s *Schema) canHold(c *Column, f *datum.Field) bool {
	if s.IsLegacy() {
		return c.canHold(f.Type, false)
	}
	return c.Plain == f.Plain && c.canHold(f.Type, true)
}

// canHold reports whether the column can hold values of type t. converts allows the values to be converted to the column's type.
func (c *Column) canHold(t *datum.Type, converts bool) bool {
	switch {
	case c.IsDeclared():
		return true
	case c.IsLeaf() && converts:
		return c.canBecome(join(c.Type(), t))
	case c.IsLeaf():
		return c.canBecome(t)
	case c.Kind != t.Kind:
		return false
	case c.Kind == datum.List:
		return c.Children[0].canHold(t.Fields[0].Type, converts)
	case c.Kind == datum.Map:
		return c.Children[0].canHoldKey(t.Fields[0].Type, converts) && c.Children[1].canHold(t.Fields[1].Type, converts)
	}
	return true
}

// canHoldKey is canHold for the key column of a map. No type promotion is allowed, because Iceberg cannot promote map keys.
func (c *Column) canHoldKey(t *datum.Type, converts bool) bool {
	if converts {
		return join(c.Type(), t).Kind == c.Kind
	}
	return t.Kind == c.Kind
}

// widest maps both kinds of each Iceberg type promotion to the wider kind.
var widest = map[datum.Kind]datum.Kind{datum.Int: datum.Long, datum.Long: datum.Long, datum.Float: datum.Double, datum.Double: datum.Double}

// canBecome reports whether a primitive column is at least as wide as t, or can be promoted to t.
func (c *Column) canBecome(t *datum.Type) bool {
	if c.Kind != t.Kind {
		return widest[c.Kind] != 0 && widest[c.Kind] == widest[t.Kind]
	}
	return c.Scale == t.Scale
}

// Sources returns, for each child of c, the indexes of the fields of t whose values the child holds. If a child has several fields, the
// child gets the first non-null value. A field is the source of two columns while a rewrite replaces one column with the other.
func (s *Schema) Sources(c *Column, t *datum.Type) [][]int {
	sources := make([][]int, len(c.Children))
	positions := s.place(c, t)
	for i, at := range positions {
		if at >= 0 {
			sources[at] = []int{i}
		}
	}
	for i, at := range positions {
		id := t.Fields[i].ColumnID
		// A field without a column of its own may share a column with another field.
		if at < 0 && c.joinerOf(id) < 0 {
			at = s.sharedColumnOf(c, t, &t.Fields[i])
			if at >= 0 {
				sources[at] = append(sources[at], i)
			}
		}
		if at >= 0 {
			id = c.Children[at].ID
		}
		// The field also fills the column's joiner, unless t has a field for the joiner itself.
		if joiner := c.joinerOf(id); joiner >= 0 && !slices.Contains(positions, joiner) {
			sources[joiner] = append(sources[joiner], i)
		}
	}
	return sources
}

// sharedColumnOf returns the index of the child of c that holds field f together with another field of t, or -1. Fields share a column
// during a rewrite: one joiner replaces several columns, but the row types still have a field for each old column. The joiner of a declared
// field also takes the types and spellings that first appear during the rewrite.
func (s *Schema) sharedColumnOf(c *Column, t *datum.Type, f *datum.Field) int {
	if f.Rest || s.IsLegacy() {
		return -1
	}
	hasOwnColumn := slices.ContainsFunc(c.Children, func(child *Column) bool { return child.ID == f.ColumnID })
	// The field was read from a data file, from a struct column that c replaces.
	isFromReplacedStruct := f.ColumnID != 0 && !hasOwnColumn && !c.isRoot()
	// A child takes f if the child results from a join and has f's name, or accepts any spelling of the name.
	return slices.IndexFunc(c.Children, func(child *Column) bool {
		isJoiner := len(child.Joins) > 0 && (child.AnySpelling || !c.isJoining(child))
		isJoinedName := (isFromReplacedStruct || isJoiner) && child.isNamed(f)
		isJoinedSpelling := (isFromReplacedStruct || child.AnySpelling) && s.takesSpelling(c, child, f) &&
			(isFromReplacedStruct || !isSeparateSpelling(t, f))
		return (isJoinedName || isJoinedSpelling) && s.canHold(child, f)
	})
}

// ColumnsOf returns all columns of a top-level field. During a rewrite, these are the field's joiner, the columns that the joiner replaces,
// and the columns that the field has gained since the rewrite began. row is a RowType, which need not have the field. An upsert table uses
// ColumnsOf to copy a whole field from a key's earlier row.
func (s *Schema) ColumnsOf(row *datum.Type, name string) []*Column {
	own := s.columnOf(row, name)
	if own == nil {
		return nil
	}
	found := s.Root.fieldWith(func(c *Column) bool { return c == own })
	for _, joiner := range s.Root.Children {
		isJoined := func(c *Column) bool { return slices.Contains(joiner.Joins, c.ID) }
		isOwnJoiner := joiner == own || slices.ContainsFunc(found, isJoined)
		if !isOwnJoiner || !s.Root.isJoining(joiner) {
			continue
		}
		// Joins lists only the columns that existed when the rewrite began, so take the whole group of each listed column. A joiner has
		// several groups if it joins the spellings of a declared field.
		groups := slices.DeleteFunc(s.Root.fields(), func(group []*Column) bool { return !slices.ContainsFunc(group, isJoined) })
		return append(slices.Concat(groups...), joiner)
	}
	return found
}

// columnOf returns one column of a top-level field, regardless of the column's type, or nil. row is a result of RowType.
func (s *Schema) columnOf(row *datum.Type, name string) *Column {
	field := &datum.Field{Name: name}
	positions := s.place(s.Root, row)
	for i := Builtins; i < len(row.Fields); i++ {
		switch {
		case row.Fields[i].Name != name || row.Fields[i].Rest:
		case positions[i] >= 0:
			return s.Root.Children[positions[i]]
		default:
			// No column holds the field's current type. Search below by the field's names and number alone.
			field = &row.Fields[i]
		}
	}
	// A joiner may match too, because only the joiner of a declared field takes a spelling that first appears during the rewrite.
	for _, matches := range s.matchers(s.Root, row) {
		for _, c := range s.Root.ownChildren() {
			if matches(c, field) {
				return c
			}
		}
	}
	return nil
}
