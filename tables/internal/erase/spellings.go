package erase

import (
	"encoding/json/jsontext"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/declared"
	"github.com/cpnode/cpnode/tables/internal/rowkey"
)

// An erasure by the column email does not search the field Email, because names such as id and ID may be different fields. A second search
// examines only the other spellings, so that the user learns which values would remain.

// maxSpellings bounds the paths that the search finds in _kafka.other_fields.
const maxSpellings = 16

type spellings struct {
	keys map[string][]string // the spelling keys of each requested path

	mu    sync.Mutex
	paths map[string]bool // the columns, and the members of _kafka.other_fields that have a match
}

// NewSpellingSearch returns a search for the values of an erasure in the other spellings of the erasure's columns. For an erasure by email,
// for example, the search examines the field Email. The search only shows the user which values the erasure would leave behind.
func NewSpellingSearch(table store.TableID, schema *columns.Schema, e *ops.TableErasure) *Search {
	s := NewSearch(table, schema, []ops.TableErasure{*e})
	s.spellings = &spellings{keys: map[string][]string{}, paths: map[string]bool{}}
	// own holds the columns that the erasure already covers, which this search omits.
	own := s.wanted
	s.wanted = map[int]map[Digest]ends{}
	s.selected = map[int]bool{s.partitionID: true, s.offsetID: true, s.otherFieldsID: true, s.rawValueID: true}
	for _, path := range e.Columns {
		s.spellings.keys[path] = schema.SpellingKeys(path)
		for _, other := range schema.OtherSpellings(path) {
			for _, c := range schema.Find(other) {
				leaves := slices.DeleteFunc(c.Leaves(), func(leaf *columns.Column) bool { return own[leaf.ID] != nil })
				s.want(leaves, e)
				if len(leaves) > 0 {
					s.spellings.paths[schema.LastingSpelling(other)] = true
				}
			}
		}
	}
	return s
}

// OtherSpellings returns the paths that must be added to the erasure to cover what the search has found.
func (s *Search) OtherSpellings() []string { return slices.Sorted(maps.Keys(s.spellings.paths)) }

// HasOtherColumns reports whether the table has a column with another spelling of a requested path.
func (s *Search) HasOtherColumns() bool { return len(s.wanted) > 0 }

// searchSpellings checks whether a JSON value is wanted and is stored under another spelling of a requested path. names is the value's
// path.
func (s *Search) searchSpellings(names []string, value jsontext.Value, seen *rowResult) {
	for path := range s.byPath {
		// The erasure already covers this value.
		if s.paths[path].leadsTo(names) {
			return
		}
	}
	hasKey := func(key, name string) bool { return key == declared.SpellingKey(name) }
	for path, keys := range s.spellings.keys {
		if len(names) < len(keys) || !slices.EqualFunc(keys, names[:len(keys)], hasKey) {
			continue
		}
		text := rowkey.OfJSON(value)
		if _, isWanted := s.byPath[path][DigestOf(s.table, text)]; isWanted {
			s.try(text, s.byPath[path], seen)
			s.spellings.add(names[:len(keys)])
		}
	}
}

// add records a path at which a match was found, up to maxSpellings paths. A name with a dot cannot be part of a dotted path, and so is
// recorded in the form of a column name.
func (s *spellings) add(names []string) {
	path := slices.Clone(names)
	for i, name := range names {
		if strings.Contains(name, ".") {
			path[i] = columns.NameOf(name)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.paths) < maxSpellings {
		s.paths[strings.Join(path, ".")] = true
	}
}
