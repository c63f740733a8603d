package columns

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// Splits returns a message for each field whose values are stored in several columns. decodes means that values without a schema are now
// decoded into columns. Splits then also reports that earlier rows have their whole value in a plain column.
func (s *Schema) Splits(decodes bool) []string {
	lines := s.Root.splits("")
	if plain := s.plainColumns(); decodes && len(plain) > 0 {
		lines = slices.Insert(lines, 0, fmt.Sprintf("earlier rows have their whole record in the column %s", plain[0].Name))
	}
	return lines
}

// splits returns a message for each split field within c. path is the path of c, with a trailing dot.
func (c *Column) splits(path string) (lines []string) {
	for _, group := range c.fields() {
		if len(group) > 1 {
			var described []string
			for _, member := range group {
				described = append(described, fmt.Sprintf("%s%s (%.60s)", path, member.Name, member.TypeName()))
			}
			all := strings.Join(described, " and ")
			lines = append(lines, fmt.Sprintf("the field %.100q is split over the columns %s", group[0].Source, all))
		}
	}
	for _, child := range c.Children {
		if !child.IsLeaf() {
			lines = append(lines, child.splits(path+child.Name+".")...)
		}
	}
	return lines
}

// fields returns the children of a struct, grouped by field. The built-in columns and the joiners of a running rewrite are omitted.
func (c *Column) fields() (groups [][]*Column) {
	if c.Kind != datum.Struct {
		return nil
	}
	byIdentity := map[string]int{}
	for _, child := range c.ownChildren() {
		if c.isJoining(child) {
			continue
		}
		identities := child.identities()
		// The child joins the earliest group with the same name or number, or else starts a group. A Distinct child only reuses the name of
		// a renamed field, and always starts a group.
		group := len(groups)
		for _, identity := range identities {
			if earlier, isKnown := byIdentity[identity]; isKnown && !child.Distinct {
				group = min(group, earlier)
			}
		}
		if group == len(groups) {
			groups = append(groups, nil)
		}
		groups[group] = append(groups[group], child)
		for _, identity := range identities {
			byIdentity[identity] = group
		}
	}
	return groups
}

// identities returns the names and numbers that identify the column's field. Columns that share an identity hold the same field.
func (c *Column) identities() (all []string) {
	if c.Plain {
		return []string{"plain"}
	}
	for _, name := range slices.Concat([]string{c.Source}, c.Also) {
		all = append(all, "name "+name)
	}
	for _, number := range c.Numbers {
		all = append(all, "number "+number)
	}
	return all
}

// plainColumns returns the columns that store values without a schema. A legacy table does not mark such columns, so they are recognized by
// name and type: a field of a real schema is seldom the first column and named value.
func (s *Schema) plainColumns() (plain []*Column) {
	for i, c := range s.Root.ownChildren() {
		isPlain := c.Plain
		if s.IsLegacy() && c.Source == plainName {
			isPlain = c.Kind == datum.Binary
			// A string column counts only if it is the first own column, or comes after another plain column.
			if c.Kind == datum.String {
				isPlain = i == 0 || len(plain) > 0
			}
		}
		if isPlain {
			plain = append(plain, c)
		}
	}
	return plain
}

// Displaced returns the ids of the second and later columns of each split field. A query of the field does not read the later columns,
// because the first column has the field's name.
func (c *Column) Displaced() (ids []int) {
	for _, group := range c.fields() {
		for _, member := range group[1:] {
			ids = append(ids, member.ID)
		}
	}
	return ids
}

// IsReplaced reports whether the running rewrite replaces a child with a joiner.
func (c *Column) IsReplaced(child *Column) bool { return c.joinerOf(child.ID) >= 0 }

// AreJoined reports whether the running rewrite joins the two children with the given ids.
func (c *Column) AreJoined(a, b int) bool {
	return c.joinerOf(a) >= 0 && c.joinerOf(a) == c.joinerOf(b)
}

// Unfed returns the table's own top-level fields that row, a RowType, does not feed: no field of row is stored in any of their columns.
// Each field is returned as the list of its columns, and plain columns are omitted. An upsert table uses Unfed to detect the columns that
// the source database has dropped.
func (s *Schema) Unfed(row *datum.Type) [][]*Column {
	fed := map[int]bool{}
	for _, at := range s.place(s.Root, row) {
		if at >= 0 {
			fed[s.Root.Children[at].ID] = true
		}
	}
	return slices.DeleteFunc(s.Root.fields(), func(group []*Column) bool {
		return group[0].Plain || slices.ContainsFunc(group, func(c *Column) bool { return fed[c.ID] })
	})
}
