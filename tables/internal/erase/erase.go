// Package erase finds the rows that an erasure removes. It knows their keys or values only by digests.
package erase

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/cpnode/cpnode/internal/datum"
	"github.com/cpnode/cpnode/internal/schemaframe"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/rowkey"
)

const digestBytes = 16

// Digest stands for a text in the requests of one table.
type Digest [digestBytes]byte

// DigestOf is as ops.EraseTableRowsRequest describes.
func DigestOf(table store.TableID, text []byte) Digest {
	var buffer [128]byte
	sum := sha256.Sum256(append(append(buffer[:0], table[:]...), text...))
	return Digest(sum[:digestBytes])
}

// Search looks for the rows of several erasures at once.
type Search struct {
	table  store.TableID
	schema *columns.Schema
	// wanted has the digests by column: a primitive one, or that of decoded keys.
	wanted   map[int]map[Digest]bool
	selected map[int]bool // the primitive columns that are read
	keyID    int          // of _kafka.key
	// bytesIDs are the columns that hold values whole, or those fields that have no column.
	bytesIDs   map[int]bool
	countsKeys bool // that name a schema, but are not decoded
}

// NewSearch takes erasures whose columns the schema may lack. Those match no row.
func NewSearch(table store.TableID, schema *columns.Schema, erasures []ops.TableErasure) *Search {
	s := &Search{table: table, schema: schema, wanted: map[int]map[Digest]bool{}, selected: map[int]bool{}, bytesIDs: map[int]bool{}}
	key := schema.Root.Children[columns.Kafka].Children[columns.Key]
	s.keyID = key.ID
	for _, e := range erasures {
		if len(e.Columns) == 0 {
			s.want(append(schema.Find("_kafka.decoded_key"), key), e.Digests)
		}
		for _, path := range e.Columns {
			for _, c := range schema.Find(path) {
				s.want(c.Leaves(), e.Digests)
			}
		}
	}
	return s
}

func (s *Search) want(searched []*columns.Column, digests []byte) {
	for _, c := range searched {
		if s.wanted[c.ID] == nil {
			s.wanted[c.ID] = map[Digest]bool{}
		}
		for digest := range slices.Chunk(digests, digestBytes) {
			s.wanted[c.ID][Digest(digest)] = true
		}
		for _, leaf := range c.Leaves() {
			s.selected[leaf.ID] = true
		}
	}
}

// CountUnsearched makes Find count the rows whose values may be anywhere in their bytes.
func (s *Search) CountUnsearched() {
	for _, c := range s.schema.Unstructured() {
		s.bytesIDs[c.ID] = true
		s.selected[c.ID] = true
	}
}

// CountUndecodedKeys makes Find count the rows whose keys name a schema that was unknown.
func (s *Search) CountUndecodedKeys() { s.countsKeys = true }

// Found is the result for one file. It includes rows that are deleted.
type Found struct {
	Rows datafile.Positions
	// Unsearched are the rows that have nothing in the searched columns, but have bytes or fields outside all columns.
	Unsearched datafile.Positions
}

// Find reads only the searched columns of a file.
func (s *Search) Find(ctx context.Context, folder *iceberg.Folder, file *iceberg.DataFile) (*Found, error) {
	found := &Found{}
	selected := s.schema.Root.Select(func(c *columns.Column) bool { return s.selected[c.ID] })
	if selected == nil {
		return found, nil
	}
	return found, folder.Scan(ctx, file, selected, datafile.Selection{}, func(row *iceberg.Row) error {
		var seen sighting
		s.look(row.Type, &row.Value, &seen)
		switch {
		case seen.matches:
			found.Rows.Add(row.Position)
		case seen.hasBytes && !seen.hasValue:
			found.Unsearched.Add(row.Position)
		}
		return nil
	})
}

// sighting is what a row has.
type sighting struct{ matches, hasValue, hasBytes bool }

func (s *Search) look(t *datum.Type, v *datum.Value, seen *sighting) {
	for i := range v.Items {
		f := &t.Fields[i%len(t.Fields)]
		item := &v.Items[i]
		if !item.Present {
			continue
		}
		if s.countsKeys && f.ColumnID == s.keyID {
			_, seen.hasBytes = schemaframe.OfKey(item.Bytes, nil)
		}
		if digests := s.wanted[f.ColumnID]; digests != nil {
			seen.hasValue = seen.hasValue || f.ColumnID != s.keyID
			seen.matches = seen.matches || s.matches(f, item, digests)
		}
		seen.hasBytes = seen.hasBytes || s.bytesIDs[f.ColumnID]
		s.look(f.Type, item, seen)
	}
}

func (s *Search) matches(f *datum.Field, v *datum.Value, digests map[Digest]bool) bool {
	has := func(text []byte) bool { return digests[DigestOf(s.table, text)] }
	switch {
	case has(rowkey.Of(f.Type, v)):
		return true
	case f.ColumnID == s.keyID:
		return has(rowkey.OfPlain(v.Bytes))
	case f.Type.Kind == datum.JSON:
		return has(rowkey.OfJSON(v.Bytes))
	}
	return f.Type.Kind == datum.Decimal && has([]byte(datum.TextOf(f.Type, v)))
}
