package columns

import (
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// A rewrite drops an empty inferred column in two cases. An empty column of a split field is dropped, so that an erased value does not
// determine the field's type. The only column of a field is dropped only with the caller's permission, because queries of the field then
// fail.

// DropCandidates returns the ids of the primitive columns that a rewrite may drop if they are empty. mayDropField reports whether a
// primitive column may be dropped even if the field is then left without a column. Every leaf of a split field is a candidate.
func (s *Schema) DropCandidates(mayDropField func(id int) bool) map[int]bool {
	candidates := map[int]bool{}
	s.Root.eachField(func(group []*Column) {
		for _, member := range group {
			for _, leaf := range member.Leaves() {
				// In a field that is not split, only a primitive column or a list of primitives counts here. eachField visits the fields of
				// a struct separately.
				if len(group) > 1 || (leaf == member.withinLists() && mayDropField(leaf.ID)) {
					candidates[leaf.ID] = true
				}
			}
		}
	})
	return candidates
}

// eachField calls visit with the columns of each field within c, at all levels. eachField skips plain columns and maps, and does not
// descend into a split field.
func (c *Column) eachField(visit func(group []*Column)) {
	for _, group := range c.withinLists().fields() {
		if group[0].Plain || group[0].withinLists().Kind == datum.Map {
			continue
		}
		visit(group)
		if len(group) == 1 {
			group[0].eachField(visit)
		}
	}
}

// Dropped returns the ids of the primitive columns that a rewrite drops. empty holds the DropCandidates that have no values. mayDropField
// reports whether a column may be dropped even if the field is then left without a column.
func (s *Schema) Dropped(empty map[int]bool, mayDropField func(id int) bool) map[int]bool {
	dropped := map[int]bool{}
	isEmpty := func(c *Column) bool {
		return !slices.ContainsFunc(c.Leaves(), func(leaf *Column) bool { return !empty[leaf.ID] })
	}
	s.Root.eachField(func(group []*Column) {
		members := slices.DeleteFunc(slices.Clone(group), func(c *Column) bool { return !isEmpty(c) })
		mayDropAll := !slices.ContainsFunc(group[0].Leaves(), func(leaf *Column) bool { return !mayDropField(leaf.ID) })
		// All columns of the field are empty. Keep the first, so that queries of the field still work.
		if len(members) == len(group) && !mayDropAll {
			members = members[1:]
		}
		for _, member := range members {
			for _, leaf := range member.Leaves() {
				dropped[leaf.ID] = true
			}
		}
	})
	return dropped
}

// drop removes primitive columns. If the first column of a split field is removed, the next column takes over the position and the name.
func (e *evolution) drop(ids map[int]bool) {
	stays := func(c *Column) bool { return !ids[c.ID] }
	e.Root.eachField(func(group []*Column) {
		if at := slices.IndexFunc(group, func(c *Column) bool { return c.Select(stays) != nil }); at > 0 {
			first := *group[0]
			*group[0] = *group[at]
			group[0].Name = first.Name
			*group[at] = first
		}
	})
	e.Root = e.Root.Select(stays)
}
