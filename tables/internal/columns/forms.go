package columns

import (
	"slices"
	"strings"

	"github.com/cpnode/cpnode/tables/internal/declared"
)

// An erasure by column must find a field under all spellings, and in both forms: {"log.level": 3} and {"log": {"level": 3}}. Each may have
// its own column, because a record had both, or because the table is from before feature level 13.

// CutField reports whether a dotted path begins with any spelling of a field's name, and returns the rest of the path. The rest is also
// empty if the name has dots and continues beyond the path, as log.level does for the path log.
func CutField(path, name string) (rest string, found bool) {
	for end := range len(path) + 1 {
		if (end == len(path) || path[end] == '.') && declared.AreSpellings(path[:end], name) {
			return path[min(end+1, len(path)):], true
		}
	}
	for end := range len(name) {
		if name[end] == '.' && declared.AreSpellings(name[:end], path) {
			return "", true
		}
	}
	return "", false
}

// SourcePath returns a path with the names of fields in place of the names of their columns, such as Email for Email_2.
func (s *Schema) SourcePath(path string) string {
	given := strings.Split(path, ".")
	names := slices.Clone(given)
	for i := range given {
		if found := s.Find(strings.Join(given[:i+1], ".")); len(found) > 0 {
			names[i] = found[0].Source
		}
	}
	return strings.Join(names, ".")
}

// FindSpellings is like FindNamesakes, but also returns the columns of all other spellings and forms of the path.
func (s *Schema) FindSpellings(path string) []*Column {
	found := s.FindNamesakes(path)
	s.Root.visitSpellings("", s.SourcePath(path), func(_ string, c *Column) {
		if !slices.Contains(found, c) {
			found = append(found, c)
		}
	})
	return found
}

// OtherSpellings returns the paths of the columns that FindSpellings finds, and FindNamesakes does not.
func (s *Schema) OtherSpellings(path string) (others []string) {
	named := s.FindNamesakes(path)
	s.Root.visitSpellings("", s.SourcePath(path), func(own string, c *Column) {
		if !slices.Contains(named, c) {
			others = append(others, s.LastingSpelling(s.LastingPath(own)))
		}
	})
	return slices.DeleteFunc(slices.Compact(others), func(other string) bool { return other == "" })
}

// visitSpellings calls visit with the path of each column within c at any spelling of the path rest. prefix is the path of c, with a
// trailing dot.
func (c *Column) visitSpellings(prefix, rest string, visit func(path string, c *Column)) {
	for _, child := range c.innermost().ownChildren() {
		for _, name := range slices.Concat([]string{child.Source}, child.Also) {
			switch after, found := CutField(rest, name); {
			case !found:
			case after == "":
				visit(prefix+child.Name, child)
			default:
				child.visitSpellings(prefix+child.Name+".", after, visit)
			}
		}
	}
}
