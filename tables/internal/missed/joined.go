package missed

import (
	"slices"

	"github.com/cpnode/cpnode/tables/internal/declared"
)

// AreSeparate reports whether a record or a schema has had two spellings of the field at a path.
func (s Spellings) AreSeparate(path string) bool {
	at := s.indexOf(path)
	return at >= 0 && s[at].IsSeparate
}

// ForgetJoined updates the ledger after a widening has joined the columns of the fields at some paths. stillSplit holds the paths of the
// fields that remain split. The rows are not recounted, so the count drops only if no other cause remains.
func (l *Ledger) ForgetJoined(paths, stillSplit []string) {
	c := &l.Written
	c.Spellings = slices.DeleteFunc(slices.Clone(c.Spellings), func(s Spelling) bool {
		isOwn := func(path string) bool { return declared.SpellingKey(path) == declared.SpellingKey(s.Path) }
		return !s.IsSeparate && slices.ContainsFunc(paths, isOwn)
	})
	isSplit := func(f Field) bool { return f.Cause == Split }
	if !slices.ContainsFunc(c.Fields, isSplit) {
		return
	}
	c.Fields = slices.DeleteFunc(slices.Clone(c.Fields), isSplit)
	for _, path := range stillSplit {
		c.Name(path, Split)
	}
	if len(c.Fields) == 0 {
		c.Rows = 0
	}
}
