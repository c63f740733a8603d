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

// ends has, by partition, the first offset that was appended after the request of an erasure. Nil covers all rows.
type ends []int64

func (e ends) covers(partition, offset int64) bool {
	return e == nil || (partition < int64(len(e)) && offset < e[partition])
}

// Search looks for the rows of several erasures at once.
type Search struct {
	table  store.TableID
	schema *columns.Schema
	// wanted has the digests by column: a primitive one, or that of decoded keys.
	wanted   map[int]map[Digest]ends
	selected map[int]bool // the primitive columns that are read
	// The ids of _kafka.key, .partition and .offset.
	keyID, partitionID, offsetID int
	// bytesIDs are the columns that hold values whole, or those fields that have no column.
	bytesIDs   map[int]bool
	countsKeys bool // that name a schema, but are not decoded
}

// NewSearch takes erasures, the oldest first, whose columns the schema may lack. Those match no row.
func NewSearch(table store.TableID, schema *columns.Schema, erasures []ops.TableErasure) *Search {
	s := &Search{table: table, schema: schema, wanted: map[int]map[Digest]ends{}, bytesIDs: map[int]bool{}}
	kafka := schema.Root.Children[columns.Kafka].Children
	key := kafka[columns.Key]
	s.keyID = key.ID
	s.partitionID = kafka[columns.Partition].ID
	s.offsetID = kafka[columns.Offset].ID
	s.selected = map[int]bool{s.partitionID: true, s.offsetID: true}
	for _, e := range erasures {
		if len(e.Columns) == 0 {
			s.want(append(schema.Find("_kafka.decoded_key"), key), &e)
		}
		for _, path := range e.Columns {
			for _, c := range schema.Find(path) {
				s.want(c.Leaves(), &e)
			}
		}
	}
	return s
}

func (s *Search) want(searched []*columns.Column, e *ops.TableErasure) {
	for _, c := range searched {
		if s.wanted[c.ID] == nil {
			s.wanted[c.ID] = map[Digest]ends{}
		}
		for digest := range slices.Chunk(e.Digests, digestBytes) {
			s.wanted[c.ID][Digest(digest)] = e.Ends // which cover what those of an earlier erasure do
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
	return found, folder.Scan(ctx, file, selected, datafile.Selection{}, func(row *iceberg.Row) error {
		var seen sighting
		s.look(row.Type, &row.Value, &seen)
		switch {
		case slices.ContainsFunc(seen.matches, func(e ends) bool { return e.covers(seen.partition, seen.offset) }):
			found.Rows.Add(row.Position)
		case seen.hasBytes && !seen.hasValue:
			found.Unsearched.Add(row.Position)
		}
		return nil
	})
}

// sighting is what a row has.
type sighting struct {
	partition, offset  int64
	matches            []ends
	hasValue, hasBytes bool
}

func (s *Search) look(t *datum.Type, v *datum.Value, seen *sighting) {
	for i := range v.Items {
		f := &t.Fields[i%len(t.Fields)]
		item := &v.Items[i]
		if !item.Present {
			continue
		}
		switch {
		case f.ColumnID == s.partitionID:
			seen.partition = item.Int
		case f.ColumnID == s.offsetID:
			seen.offset = item.Int
		case s.countsKeys && f.ColumnID == s.keyID:
			_, seen.hasBytes = schemaframe.OfKey(item.Bytes, nil)
		}
		if digests := s.wanted[f.ColumnID]; digests != nil {
			seen.hasValue = seen.hasValue || f.ColumnID != s.keyID
			s.match(f, item, digests, seen)
		}
		seen.hasBytes = seen.hasBytes || s.bytesIDs[f.ColumnID]
		s.look(f.Type, item, seen)
	}
}

// match tries each text by which a value may have been asked for.
func (s *Search) match(f *datum.Field, v *datum.Value, digests map[Digest]ends, seen *sighting) {
	try := func(text []byte) {
		if e, isWanted := digests[DigestOf(s.table, text)]; isWanted {
			seen.matches = append(seen.matches, e)
		}
	}
	try(rowkey.Of(f.Type, v))
	switch {
	case f.ColumnID == s.keyID:
		try(rowkey.OfPlain(v.Bytes))
		try(rowkey.JSONWithNames(v.Bytes))
	case f.Type.Kind == datum.JSON:
		try(rowkey.OfJSON(v.Bytes))
		try(rowkey.JSONWithNames(v.Bytes))
	case f.Type.Kind == datum.Struct:
		try(rowkey.WithNames(f.Type, v))
	case f.Type.Kind == datum.Decimal:
		try([]byte(datum.TextOf(f.Type, v)))
	}
}
