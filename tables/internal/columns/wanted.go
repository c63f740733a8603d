package columns

import (
	"math"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// A rewrite may decode a row whose value needs a wider column. No column can widen while the rewrite runs, so the row stays undecoded, and
// the column records the value's type in Note.Wanted. A widening follows the rewrite, and a second rewrite then decodes the row.

// Wanting returns a schema that records the new columns of the joins as wanted types, instead of having these columns. The joins must come
// from JoinsSince(s). The result is nil if s has none of the joins' fields.
func (s *Schema) Wanting(joins []*Join) *Schema {
	e := s.evolution()
	e.eachJoin(joins, func(_ *Column, j *Join, members []*Column) {
		e.changed = true
		first := members[0]
		for _, c := range j.Columns[1:] {
			wanted := c.Type()
			if first.Wanted != nil {
				wanted = join(first.Wanted, wanted)
			}
			first.Wanted = wanted
		}
	})
	if !e.changed {
		return nil
	}
	return &e.Schema
}

// WantedJoins returns a Join for each column with a wanted type. The Join's second column has that type, and is not part of the schema.
func (s *Schema) WantedJoins() []*Join {
	var e *evolution // creates the second columns, and is rarely needed
	return s.Root.findJoins("", func(parent *Column, prefix string) (joins []*Join) {
		for _, c := range parent.Children {
			if c.Wanted == nil {
				continue
			}
			if e == nil {
				e = s.evolution()
				e.columnsLeft = math.MaxInt
			}
			second := e.create(&datum.Field{Name: c.Source, Type: c.Wanted, Plain: c.Plain})
			joins = append(joins, newJoin(prefix, []*Column{c, second}))
		}
		return joins
	})
}
