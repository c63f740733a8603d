package erase

import (
	"context"
	"slices"

	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// Count holds the matches that a search has found in some of a table's current files.
type Count struct {
	Rows     int64
	ByDigest map[Digest]int64
	// Unsearched counts the rows that have no value in the searched columns, but have an undecoded key or value.
	Unsearched int64
	// HasMatched means that some row has matched, even if the row is deleted.
	HasMatched bool
}

// CountUndecodedKeys makes Count also count the rows whose keys refer to a schema that was unknown. Only a search by key is affected.
func (s *Search) CountUndecodedKeys() { s.countsKeys = !s.isByColumn() }

// Count searches a file, and adds the matching rows to c. Deleted rows only affect c.HasMatched. A row is unsearched if the row has
// undecoded bytes and no value in a searched column.
func (s *Search) Count(ctx context.Context, folder *iceberg.Folder, e *iceberg.Entry, c *Count) error {
	deleted, err := folder.ReadDeletes(ctx, e)
	if err != nil {
		return err
	}
	return s.scan(ctx, folder, &e.File, func(position int64, seen *rowResult) {
		c.HasMatched = c.HasMatched || s.isErased(seen, deleted.Has(position))
		switch {
		case deleted.Has(position):
		case len(seen.matches) > 0:
			c.Rows++
			for digest := range seen.matches {
				c.ByDigest[digest]++
			}
		case seen.isUnsearched():
			c.Unsearched++
		}
	})
}

// InOrder returns the row count for each digest. digests holds the concatenated digests, as in an erasure request.
func (c *Count) InOrder(digests []byte) (rows []int64) {
	for digest := range slices.Chunk(digests, digestBytes) {
		rows = append(rows, c.ByDigest[Digest(digest)])
	}
	return rows
}

// NamedColumns returns the paths of the columns whose field name equals a wanted key or value. An erasure removes rows but not column
// names, so the user is warned about these columns.
func (s *Search) NamedColumns() []string { return s.schema.NamedBy(s.isWantedName()) }

// isWantedName returns a function that reports whether a field name equals a wanted key or value. Plain JSON may use data as member names,
// as in {"alice@example.com": 3}. The data to erase is then also the name of a column, which would outlast the erased rows. A name belongs
// to no offset, so the erasures' ends are ignored.
func (s *Search) isWantedName() func(field string) bool {
	var digests map[Digest]ends
	for _, e := range s.erasures {
		digests = withDigests(digests, &e)
	}
	return func(field string) bool {
		_, isWanted := digests[DigestOf(s.table, []byte(field))]
		return isWanted
	}
}
