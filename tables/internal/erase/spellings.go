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
	"github.com/cpnode/cpnode/tables/internal/rowkey"
)

// Below feature level 13, a broker of release 0.8.0 may run an erasure, and searches only the spellings that the request lists. A second
// search finds the values that such a broker would miss. The erase command adds their paths to the request, and repeats the search
// afterwards.

// maxSpellings bounds the paths that the search finds in JSON text.
const maxSpellings = 16

type spellings struct {
	mu    sync.Mutex
	paths map[string]bool // the columns, and the members of JSON text that have a match
}

// NewSpellingSearch returns a search for the values of an erasure in the spellings of its columns that the erasure does not list.
func NewSpellingSearch(table store.TableID, schema *columns.Schema, e *ops.TableErasure) *Search {
	s := NewSearch(table, schema, []ops.TableErasure{*e})
	s.spellings = &spellings{paths: map[string]bool{}}
	for _, path := range e.Columns {
		for _, c := range schema.FindNamesakes(path) {
			for _, leaf := range c.Leaves() {
				delete(s.wanted, leaf.ID)
				delete(s.inText, leaf.ID)
			}
		}
	}
	isUnlisted := func(c *columns.Column) bool { return s.wanted[c.Leaves()[0].ID] != nil }
	for _, path := range e.Columns {
		for _, other := range schema.OtherSpellings(path) {
			if slices.ContainsFunc(schema.Find(other), isUnlisted) {
				s.spellings.paths[other] = true
			}
		}
		s.respellTextAround(path)
	}
	return s
}

// respellTextAround gives the text columns around a path their own spellings, where wantTextAround has used the spelling of the path.
func (s *Search) respellTextAround(path string) {
	given := strings.Split(path, ".")
	for depth := 1; depth < len(given); depth++ {
		for _, other := range s.schema.OtherSpellings(strings.Join(given[:depth], ".")) {
			for _, c := range s.schema.Find(other) {
				if id := c.Leaves()[0].ID; s.around[id] != nil {
					s.around[id] = strings.Split(other, ".")
				}
			}
		}
	}
}

// OtherSpellings returns the paths that must be added to the erasure to cover what a result of NewSpellingSearch has found.
func (s *Search) OtherSpellings() []string { return slices.Sorted(maps.Keys(s.spellings.paths)) }

// searchSpellings checks whether a JSON value is wanted, and is stored under an unlisted spelling. names is the value's path.
func (s *Search) searchSpellings(names []string, value jsontext.Value, seen *rowResult) {
	for _, path := range s.paths {
		if path.leadsExactlyTo(names) {
			return
		}
	}
	for path, digests := range s.byPath {
		if !s.paths[path].leadsTo(names) {
			continue
		}
		text := rowkey.OfJSON(value)
		if _, isWanted := digests[DigestOf(s.table, text)]; !isWanted {
			continue
		}
		s.try(text, digests, seen)
		depth := 1
		for !s.paths[path].leadsTo(names[:depth]) {
			depth++
		}
		s.spellings.add(names[:depth])
	}
}

// leadsExactlyTo is leadsTo by the rules of release 0.8.0, which knows no spellings.
func (p fieldPath) leadsExactlyTo(names []string) bool {
	isNamed := func(known []string, name string) bool {
		return slices.Contains(known, name) || known[0] == columns.NameOf(name)
	}
	return len(names) >= len(p.names) && slices.EqualFunc(p.names, names[:len(p.names)], isNamed)
}

// add records a path at which a match was found. A name with a dot cannot be part of a dotted path, and so is recorded in the form of a
// column name.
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
