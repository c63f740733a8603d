package columns

import (
	"math"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/declared"
)

// A widening replaces the columns of some fields with one column each. Like a rewrite, a widening first adds a joiner for each such field.
// Unlike a rewrite, a widening keeps the joiners out of the Iceberg schema until the end, and replaces only the files that have values in
// the old columns.

// Join is a field whose columns a widening replaces with one column.
type Join struct {
	// Path has the names of the fields that lead to the field, separated by dots.
	Path string
	// Columns are the field's columns. The new column takes over the name and the position of the first column.
	Columns []*Column
	// Type is the type of the new column.
	Type *datum.Type

	findings findings
}

func newJoin(prefix string, members []*Column) *Join {
	field := plannedField{columns: members}
	return &Join{Path: prefix + members[0].Source, Columns: members, Type: field.joinedType()}
}

// findJoins returns the joins that inStruct finds among the children of c, and of each struct within c that no join replaces. prefix is the
// path of c, with a trailing dot.
func (c *Column) findJoins(prefix string, inStruct func(parent *Column, prefix string) []*Join) []*Join {
	own := inStruct(c, prefix)
	joins := slices.Clip(own)
	for _, child := range c.Children {
		isReplaced := slices.ContainsFunc(own, func(j *Join) bool { return slices.Contains(j.Columns, child) })
		if inner := child.innermost(); !isReplaced && !inner.IsLeaf() {
			joins = append(joins, inner.findJoins(prefix+child.Source+".", inStruct)...)
		}
	}
	return joins
}

// JoinsSince returns a Join for each field that has gained another column since an earlier schema of the table. The Join has the field's
// first column and the new columns. Without OneColumnPerField, only a column of doubles beside a column of integers counts.
func (s *Schema) JoinsSince(earlier *Schema) []*Join {
	return s.Root.findJoins("", func(parent *Column, prefix string) (joins []*Join) {
		for _, group := range parent.fields() {
			members := group[:1:1]
			for _, c := range group[1:] {
				if c.ID > earlier.LastColumnID && (s.OneColumnPerField || isFractionalForm(group[0].Type(), c.Type())) {
					members = append(members, c)
				}
			}
			if len(members) > 1 {
				joins = append(joins, newJoin(prefix, members))
			}
		}
		return joins
	})
}

// HasSecondColumnSince reports whether a field has gained a column for another type or spelling since an earlier schema of the table.
func (s *Schema) HasSecondColumnSince(earlier *Schema) (found bool) {
	isNew := func(c *Column) bool { return c.ID > earlier.LastColumnID }
	s.Root.each(func(parent *Column) {
		for _, group := range parent.fieldsWithSpellings(func(string) bool { return false }) {
			found = found || slices.ContainsFunc(group[1:], isNew)
		}
	})
	return found
}

// isFractionalForm reports whether two types differ only in that whole has integers where fractional has doubles. JavaScript writes 2.0
// as 2, so a field of plain JSON often gets an integer column before the first fractional value arrives.
func isFractionalForm(whole, fractional *datum.Type) bool {
	if whole.Kind == datum.List && fractional.Kind == datum.List {
		return isFractionalForm(whole.Fields[0].Type, fractional.Fields[0].Type)
	}
	return whole.Kind == datum.Long && fractional.Kind == datum.Double
}

// StoredJoins returns a Join for each field that already has several columns, for several types or spellings, unless the joined type would
// turn values into text. The stored values may still rule a Join out (see Survey). Fields without a column id above checkedID are skipped.
// isSeparate reports whether the spellings of the field at a path are known to be different fields.
func (s *Schema) StoredJoins(checkedID int, isSeparate func(path string) bool) []*Join {
	return s.Root.findJoins("", func(parent *Column, prefix string) (joins []*Join) {
		isInKey := strings.HasPrefix(prefix, "_kafka.") // nothing records whether a key's schema has had both spellings
		for _, members := range parent.fieldsWithSpellings(func(name string) bool { return isInKey || isSeparate(prefix+name) }) {
			isUnchecked := slices.ContainsFunc(members, func(c *Column) bool { return c.ID > checkedID })
			// Only a requested rewrite applies a declaration, because a declared type may reject values.
			hasDeclaration := slices.ContainsFunc(members, func(c *Column) bool { return c.AnySpelling || c.IsDeclared() })
			if len(members) == 1 || !isUnchecked || hasDeclaration {
				continue
			}
			j := newJoin(prefix, members)
			if !slices.ContainsFunc(members, func(c *Column) bool { return !keepsValues(c.Type(), j.Type) }) {
				joins = append(joins, j)
			}
		}
		return joins
	})
}

// fieldsWithSpellings is like fields, but returns the columns of all spellings of a field as one group.
func (c *Column) fieldsWithSpellings(isSeparate func(name string) bool) (groups [][]*Column) {
	byKey := map[string]int{}
	for _, group := range c.fields() {
		key := declared.SpellingKey(group[0].Source)
		earlier, isRespelled := byKey[key]
		switch {
		// A plain column holds no field, and a Distinct column is known to hold a different field.
		case group[0].Plain || group[0].Distinct:
		case !isRespelled:
			byKey[key] = len(groups)
		case !isSeparate(group[0].Source):
			groups[earlier] = slices.Concat(groups[earlier], group)
			continue
		}
		groups = append(groups, group)
	}
	return groups
}

// SplitPaths returns the path of each split field.
func (s *Schema) SplitPaths() (paths []string) {
	for _, j := range s.WithOneColumnPerField().JoinsSince(&Schema{}) {
		paths = append(paths, j.Path)
	}
	return paths
}

// NeedsRewrite reports whether files written with the committed schema must be rewritten for the join. No rewrite is needed if the
// committed schema does not have the field, or if Iceberg can promote the field's first column.
func (j *Join) NeedsRewrite(committed *Schema) bool {
	return j.Columns[0].ID <= committed.LastColumnID && !j.isPromotion()
}

func (j *Join) isPromotion() bool {
	return j.Columns[0].innermost().IsLeaf() && j.Columns[0].canHold(j.Type, false)
}

// Joined returns the schema with one column for each of the joins, none of which may need a rewrite. No rewrite may be running.
func (s *Schema) Joined(joins []*Join) *Schema {
	promotions := slices.DeleteFunc(slices.Clone(joins), func(j *Join) bool { return !j.isPromotion() })
	joined := s.BeginWidening(slices.DeleteFunc(slices.Clone(joins), (*Join).isPromotion)).EndRewrite()
	joined.eachJoin(promotions, func(parent *Column, j *Join, members []*Column) {
		leaf, wider := members[0].innermost(), innermostOf(j.Type)
		leaf.Kind = wider.Kind
		leaf.Precision = wider.Precision
		leaf.Semantic = wider.Semantic
		parent.Children = slices.DeleteFunc(parent.Children, func(c *Column) bool { return slices.Contains(members[1:], c) })
	})
	return joined
}

// eachJoin calls visit for each join whose first column is in the schema. The joins may come from an uncommitted later schema, so members
// holds those of the join's columns that s has.
func (s *Schema) eachJoin(joins []*Join, visit func(parent *Column, j *Join, members []*Column)) {
	lastID := s.LastColumnID // visit may assign the ids that the later schema has used for other columns
	s.Root.each(func(parent *Column) {
		for _, j := range joins {
			var members []*Column
			for _, member := range j.Columns {
				at := slices.IndexFunc(parent.Children, func(child *Column) bool { return child.ID == member.ID })
				if at >= 0 && member.ID <= lastID {
					members = append(members, parent.Children[at])
				}
			}
			if len(members) > 0 {
				visit(parent, j, members)
			}
		}
	})
}

// BeginWidening returns the schema of the files that a widening writes, which has both the old columns and their joiners.
// EndRewrite returns the schema that follows. s must not be a legacy schema, because the new columns must convert the earlier types.
func (s *Schema) BeginWidening(joins []*Join) *Schema {
	e := s.evolution()
	e.columnsLeft = math.MaxInt // no limit, because the table has no more columns than before when the widening ends
	e.eachJoin(joins, func(parent *Column, j *Join, members []*Column) {
		parent.Children = append(parent.Children, e.newJoiner(parent, members, j.Type, members[0].AnySpelling))
	})
	return &e.Schema
}

// After returns a copy of the schema whose id follows the id of another schema of the table, and that reserves the column ids of both.
func (s *Schema) After(other *Schema) *Schema {
	next := *s
	next.ID = max(s.ID, other.ID) + 1
	next.LastColumnID = max(s.LastColumnID, other.LastColumnID)
	return &next
}

// eachJoiner calls visit for each joiner of the running rewrite or widening within c. prefix is the path of c, with a trailing dot.
func (c *Column) eachJoiner(prefix string, visit func(parent, joiner *Column, prefix string)) {
	for _, child := range c.Children {
		if c.isJoining(child) {
			visit(c, child, prefix)
		}
		if inner := child.innermost(); !inner.IsLeaf() {
			inner.eachJoiner(prefix+child.Source+".", visit)
		}
	}
}

// Joining returns the new type of each field that the running widening joins, by the field's path.
func (s *Schema) Joining() map[string]string {
	types := map[string]string{}
	s.Root.eachJoiner("", func(_, joiner *Column, prefix string) { types[prefix+joiner.Source] = joiner.TypeName() })
	return types
}

// Changing returns the ids of the columns whose values a query sees in another column, or in another form, once the running rewrite or
// widening has ended. A number in the first column of a field does not count if the number stays a number.
func (s *Schema) Changing() map[int]bool {
	ids := map[int]bool{}
	for _, c := range s.Root.Children {
		if c.Retired {
			ids[c.ID] = true
		}
	}
	s.Root.eachJoiner("", func(parent, joiner *Column, _ string) {
		for _, c := range parent.Children {
			isUnchanged := c.ID == joiner.Joins[0] && c.innermost().IsLeaf() && keepsValues(c.Type(), joiner.Type())
			if slices.Contains(joiner.Joins, c.ID) && !isUnchanged {
				ids[c.ID] = true
			}
		}
	})
	return ids
}

// Affected returns the columns by which the running widening selects files: a file must be rewritten if any of its rows has a value in one
// of these columns. The result normally consists of the replaced columns.
//
// Parquet records the presence of a struct or a list only in its primitive columns. If a file lost all of them, a struct of nulls would
// become null. The result therefore has the enclosing column instead, unless an older column within it remains. A file has every column
// that is older than any of its columns.
func (s *Schema) Affected() []*Column { return s.Root.affected() }

// affected is Schema.Affected for the columns within c. The result is c itself if c may lose all its primitive columns in some file.
func (c *Column) affected() (found []*Column) {
	oldestKept, oldestLost := math.MaxInt, math.MaxInt
	for _, child := range c.Children {
		within := child.affected()
		if c.IsReplaced(child) {
			within = []*Column{child}
		}
		found = append(found, within...)
		if slices.Contains(within, child) {
			oldestLost = min(oldestLost, child.ID)
		} else {
			oldestKept = min(oldestKept, child.ID)
		}
	}
	// A map is unreadable without its values, although the key is older.
	if oldestLost < oldestKept || (c.Kind == datum.Map && oldestLost != math.MaxInt) {
		return []*Column{c}
	}
	return found
}
