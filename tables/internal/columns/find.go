package columns

import (
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/datum"
)

// Find returns all columns of the field at a path of column names, such as after.email. The first has the name that the field keeps
// after a rewrite. A path passes through lists and the values of maps.
func (s *Schema) Find(path string) []*Column {
	found := []*Column{s.Root}
	for name := range strings.SplitSeq(path, ".") {
		var children []*Column
		for _, parent := range found {
			children = append(children, parent.innermost().fieldNamed(name)...)
		}
		found = children
	}
	return found
}

func (c *Column) innermost() *Column {
	for c.Kind == datum.List || c.Kind == datum.Map {
		c = c.Children[len(c.Children)-1]
	}
	return c
}

// fieldNamed ignores the case only if no field has exactly that name, since id and ID can be two fields.
func (c *Column) fieldNamed(name string) []*Column {
	if found := c.fieldWith(func(child *Column) bool { return child.Name == name }); found != nil {
		return found
	}
	for _, group := range c.fields() { // the field may have been renamed, or have another name than its column
		if slices.ContainsFunc(group, func(child *Column) bool { return child.hasName(name) }) {
			return group
		}
	}
	return c.fieldWith(func(child *Column) bool { return strings.EqualFold(child.Name, name) })
}

func (c *Column) fieldWith(isNamed func(*Column) bool) []*Column {
	for _, group := range c.fields() {
		if slices.ContainsFunc(group, isNamed) {
			return group
		}
	}
	if at := slices.IndexFunc(c.Children, isNamed); at >= 0 && !c.isJoining(c.Children[at]) {
		return c.Children[at : at+1 : at+1]
	}
	return nil
}

// LastingPath returns the path that a field has also after a rewrite, or "" if there is no such field.
func (s *Schema) LastingPath(path string) string {
	var names []string
	given := strings.Split(path, ".")
	for i := range given {
		found := s.Find(strings.Join(given[:i+1], "."))
		if len(found) == 0 {
			return ""
		}
		names = append(names, found[0].Name)
	}
	return strings.Join(names, ".")
}

// Unstructured returns the columns that hold values whole, or the fields that have no column.
func (s *Schema) Unstructured() []*Column {
	kafka := s.Root.Children[Kafka].Children
	return append(s.plainColumns(), kafka[RawValue], kafka[OtherFields])
}
