package columns

import (
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/declared"
)

// Below feature level 13, the fields amount and Amount get the columns amount and Amount_2. SQL is case-insensitive, so a query of either
// name reads only the first column. The two spellings are probably one field, unless some record has both.

// Respelled finds the children whose field names differ from an earlier field only in spelling. The result maps the id of each such child
// to the column ids of the earlier fields, for example from the column Amount_2 to the column amount. If the user has declared both
// spellings, they count as different fields.
func (c *Column) Respelled() map[int][]int {
	respelled := map[int][]int{}
	byKey := map[string][]int{}
	declaredKeys := map[string]bool{}
	for _, group := range c.fields() {
		// A plain column holds no field, and a Distinct column is known to hold a different field.
		if group[0].Plain || group[0].Distinct {
			continue
		}
		key := declared.SpellingKey(group[0].Source)
		earlier := byKey[key]
		// AnySpelling marks a declared column, or a struct around a declared column.
		areBothDeclared := declaredKeys[key] && group[0].AnySpelling
		for _, member := range group {
			if len(earlier) > 0 && !areBothDeclared {
				respelled[member.ID] = earlier
			}
			byKey[key] = append(slices.Clip(byKey[key]), member.ID)
		}
		declaredKeys[key] = declaredKeys[key] || group[0].AnySpelling
	}
	return respelled
}

// SpelledLeaves returns the ids of the primitive columns within the fields that have several spellings.
func (s *Schema) SpelledLeaves() map[int]bool {
	ids := map[int]bool{}
	s.Root.each(func(parent *Column) {
		for later, earlier := range parent.Respelled() {
			for _, child := range parent.Children {
				if child.ID != later && !slices.Contains(earlier, child.ID) {
					continue
				}
				for _, leaf := range child.Leaves() {
					ids[leaf.ID] = true
				}
			}
		}
	})
	return ids
}

// isSeparateSpelling reports whether a struct has another spelling of a field's name, which is a different field. If f.IsAlternative is
// set, no record has had both spellings, so they count as one field.
func isSeparateSpelling(t *datum.Type, f *datum.Field) bool {
	key := declared.SpellingKey(f.Name)
	isOtherSpelling := func(other datum.Field) bool { return other.Name != f.Name && declared.SpellingKey(other.Name) == key }
	return !f.IsAlternative && slices.ContainsFunc(t.Fields, isOtherSpelling)
}

// SeparateSpellings returns the paths of the fields of t that are spelled like an earlier field of the same struct, but are different
// fields. For example, the result is ID for a schema that has both id and ID.
func SeparateSpellings(t *datum.Type) (paths []string) { return appendSeparate(nil, "", t) }

// appendSeparate appends the SeparateSpellings of t to paths. prefix is the path of t, with a trailing dot.
func appendSeparate(paths []string, prefix string, t *datum.Type) []string {
	firstNames := map[string]string{}
	for _, f := range t.Fields {
		if t.Kind != datum.Struct {
			paths = appendSeparate(paths, prefix, f.Type)
			continue
		}
		key := declared.SpellingKey(f.Name)
		first, isRepeated := firstNames[key]
		switch {
		case !isRepeated:
			firstNames[key] = f.Name
		// An alternative never occurs in the same record as the earlier spelling, so the two count as one field.
		case first != f.Name && !f.IsAlternative:
			paths = append(paths, prefix+f.Name)
		}
		if len(f.Type.Fields) > 0 {
			paths = appendSeparate(paths, prefix+f.Name+".", f.Type)
		}
	}
	return paths
}

// LastingSpelling returns the path with field names in place of the column names of later spellings, such as Email for the column Email_2.
// Unlike the column name, the field name still finds the values after a rewrite has joined the spellings.
func (s *Schema) LastingSpelling(path string) string {
	names := strings.Split(path, ".")
	parent := s.Root
	for i := range names {
		found := s.Find(strings.Join(names[:i+1], "."))
		if len(found) == 0 {
			break
		}
		c := found[0]
		byField := strings.Join(append(slices.Clone(names[:i]), c.Source), ".")
		// Use the field name only if the name has no dot, and if the resulting path finds the same column.
		if parent.Respelled()[c.ID] != nil && !strings.Contains(c.Source, ".") && slices.Contains(s.Find(byField), c) {
			names[i] = c.Source
		}
		parent = c.innermost()
	}
	return strings.Join(names, ".")
}

// IsMixed reports whether the table has both a plain column and columns for fields. A query of the fields then misses the rows that have no
// schema.
func (s *Schema) IsMixed() bool {
	own := s.Root.ownChildren()
	hasPlain := slices.ContainsFunc(own, func(c *Column) bool { return c.Plain })
	return hasPlain && slices.ContainsFunc(own, func(c *Column) bool { return !c.Plain })
}
