package columns

import (
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// JavaScript writes 2.0 as 2, so a field of plain JSON often gets an integer column before the first fractional value arrives. The fraction
// splits the field. A small table immediately replaces the integer column with the double column, before committing any row of the split.

// isFractionalForm reports whether two types differ only in that whole has integers where fractional has doubles.
func isFractionalForm(whole, fractional *datum.Type) bool {
	if whole.Kind == datum.List && fractional.Kind == datum.List {
		return isFractionalForm(whole.Fields[0].Type, fractional.Fields[0].Type)
	}
	return whole.Kind == datum.Long && fractional.Kind == datum.Double
}

// NumberSplit is a field that is split into an integer column and a later double column.
type NumberSplit struct{ Whole, Fractional *Column }

// NumberSplitsSince returns the fields whose first column holds integers and that have gained a double column since an earlier schema of
// the table.
func (s *Schema) NumberSplitsSince(earlier *Schema) (splits []NumberSplit) {
	s.Root.each(func(parent *Column) {
		for _, group := range parent.fields() {
			isNewForm := func(c *Column) bool {
				return c.ID > earlier.LastColumnID && isFractionalForm(group[0].Type(), c.Type())
			}
			if at := slices.IndexFunc(group, isNewForm); at >= 0 {
				splits = append(splits, NumberSplit{group[0], group[at]})
			}
		}
	})
	return splits
}

// JoinNumbers returns a schema in which the double column of each split has taken over the position and the name of the integer column. The
// commit that makes this schema current must rewrite every file that has the old columns.
func (s *Schema) JoinNumbers(splits []NumberSplit) *Schema {
	e := s.evolution()
	e.Root.each(func(c *Column) {
		for _, split := range splits {
			if c.ID == split.Fractional.ID {
				c.Joins = []int{split.Whole.ID}
			}
		}
	})
	return e.EndRewrite()
}
