package columns

import (
	"math"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/declared"
	"github.com/cpnode/cpnode/tables/internal/dotted"
)

// Forms is a path that has a column for the dotted form and another column for the nested form, such as log_level and log.level.
type Forms struct {
	// Path is the dotted.Key of the path.
	Path    string
	Columns []*Column
	// MayBeOneField means that two forms got their columns below feature level 13. From that level, a second form gets a column only if a
	// record or a schema has both forms.
	MayBeOneField bool

	formOf map[int]string // the form of each column, by id
}

// SeveralForms returns the paths that have columns for several forms.
func (s *Schema) SeveralForms() []*Forms {
	search := formSearch{byPath: map[[2]string]*Forms{}}
	search.visit(s.Root, "", "", "")
	firstNewID := math.MaxInt
	for _, c := range s.Find("_kafka." + LossesName) { // the first column that a table gains at level 13
		firstNewID = c.ID
	}
	isOld := func(c *Column) bool { return slices.Min(append([]int{c.ID}, c.Joins...)) < firstNewID }
	several := slices.DeleteFunc(search.all, func(f *Forms) bool { return !f.HasSeveral(func(*Column) bool { return true }) })
	for _, f := range several {
		f.MayBeOneField = f.HasSeveral(isOld)
	}
	return several
}

// HasSeveral reports whether the selected columns belong to more than one form.
func (f *Forms) HasSeveral(isSelected func(*Column) bool) bool {
	var first string
	for _, c := range f.Columns {
		switch {
		case !isSelected(c):
		case first == "":
			first = f.formOf[c.ID]
		case first != f.formOf[c.ID]:
			return true
		}
	}
	return false
}

type formSearch struct {
	all    []*Forms
	byPath map[[2]string]*Forms // by the key of the scope's path, and the key of the path within the scope
}

// visit adds the columns within a struct. scope is the key of the enclosing list's path. key and form describe the struct's path within the
// scope, and only form distinguishes a dot within a name. All three are empty or end with a dot.
func (s *formSearch) visit(parent *Column, scope, key, form string) {
	for _, c := range parent.ownChildren() {
		ownKey, ownForm := key+dotted.Key(c.Source), form+declared.SpellingKey(c.Source)
		switch {
		case c.Plain:
		case c.Kind == datum.Struct:
			s.visit(c, scope, ownKey+".", ownForm+".")
		case strings.Contains(ownKey, "."):
			s.add(c, [2]string{scope, ownKey}, ownForm)
		}
		if element := c.withinLists(); element != c && element.Kind == datum.Struct {
			s.visit(element, scope+ownKey+".", "", "")
		}
	}
}

func (s *formSearch) add(c *Column, path [2]string, form string) {
	f := s.byPath[path]
	if f == nil {
		f = &Forms{Path: path[0] + path[1], formOf: map[int]string{}}
		s.byPath[path] = f
		s.all = append(s.all, f)
	}
	f.Columns = append(f.Columns, c)
	f.formOf[c.ID] = form
}
