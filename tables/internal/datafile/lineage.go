package datafile

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
)

// In Iceberg v3, each row has an id and the sequence number of the commit that added the row. A file of new rows stores neither, and the
// rows inherit both from the file's manifest entry. A file of copied rows stores both, in two columns that follow the columns of the
// schema.

// lineageRoot has the names and ids that Iceberg reserves for the two columns.
var lineageRoot = &columns.Column{Kind: datum.Struct, Children: []*columns.Column{
	{ID: 2147483540, Name: "_row_id", Kind: datum.Long},
	{ID: 2147483539, Name: "_last_updated_sequence_number", Kind: datum.Long},
}}

// Lineage is the row id and the sequence number of a row.
type Lineage struct{ RowID, SequenceNumber int64 }

// at returns the inherited lineage of a position, given the lineage of the file's first row.
func (l Lineage) at(position int64) Lineage { return Lineage{l.RowID + position, l.SequenceNumber} }

// values returns the lineage in the order of lineageRoot.
func (l Lineage) values() [2]int64 { return [2]int64{l.RowID, l.SequenceNumber} }

// NewCopyLayout returns the layout for files of copied rows. With keepsLineage, the files have the lineage columns.
func NewCopyLayout(schema *columns.Schema, keepsLineage bool) *Layout {
	l := NewLayout(schema)
	if keepsLineage {
		root := &columns.Column{Kind: datum.Struct, Children: slices.Concat(schema.Root.Children, lineageRoot.Children)}
		l.parquet = parquet.NewSchema("table", groupOf(root))
		l.keepsLineage = true
	}
	return l
}

// lineageValue returns a value of the nth lineage column.
func (l *Layout) lineageValue(n int, value int64) parquet.Value {
	return parquet.Int64Value(value).Level(0, 1, len(l.leaves)+n)
}

// AddLineage adds the lineage of one row. If the layout keeps lineage, AddLineage must be called once for each row, in the order of the
// rows.
func (g *RowGroup) AddLineage(lineage Lineage) {
	layout := g.file.Layout
	for n, value := range lineage.values() {
		index := len(layout.leaves) + n
		g.values[index] = append(g.values[index], layout.lineageValue(n, value))
	}
}

// appendLineage writes the lineage columns of a row group that Append copies. first is the inherited lineage of the group's first row. The
// lineage is copied if the source file stores lineage, and is computed from first otherwise. present holds the source file's columns by id.
func (f *File) appendLineage(group parquet.RowGroup, present map[int]*parquet.Column, first Lineage, isOmitted func(row int64) bool) error {
	for n, column := range lineageRoot.Children {
		index := len(f.Layout.leaves) + n
		to := f.writer.ColumnWriters()[index]
		var err error
		if present[column.ID] != nil {
			stored := &node{Column: column, leaves: []int{index}}
			err = stored.copyColumn(to, group, present, isOmitted)
		} else {
			inherited := func(row int64) parquet.Value { return f.Layout.lineageValue(n, first.at(row).values()[n]) }
			err = fillColumn(to, group.NumRows(), inherited, isOmitted)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fillColumn writes a computed value for each row that is not omitted.
func fillColumn(to *parquet.ColumnWriter, rows int64, valueOf func(row int64) parquet.Value, isOmitted func(row int64) bool) error {
	values := make([]parquet.Value, 0, min(rows, flushCells))
	for row := range rows {
		if !isOmitted(row) {
			values = append(values, valueOf(row))
		}
		if len(values) < flushCells && row < rows-1 {
			continue
		}
		if _, err := to.WriteRowValues(values); err != nil {
			return err
		}
		values = values[:0]
	}
	return nil
}

// LineageReader reads the lineage of a file's rows, whether stored or inherited.
type LineageReader struct {
	stored *Reader
	first  Lineage
	arena  datum.Arena
}

// NewLineageReader returns a reader for a file's lineage. first is the lineage that the file's first row inherits if the file stores none.
func NewLineageReader(source Source, first Lineage) (*LineageReader, error) {
	stored, err := NewReader(source, lineageRoot)
	return &LineageReader{stored: stored, first: first}, err
}

// At returns the lineage of the row at a position. Positions must ascend from call to call.
func (r *LineageReader) At(position int64) (Lineage, error) {
	// The file has no lineage columns, so the rows inherit their lineage.
	if r.stored.Type == nil {
		return r.first.at(position), nil
	}
	for {
		r.arena.Reset()
		row, err := r.stored.Read(&r.arena)
		switch {
		case err != nil && !errors.Is(err, io.EOF):
			return Lineage{}, err
		case len(row.Items) != len(lineageRoot.Children):
			return Lineage{}, fmt.Errorf("%w: row %d has no lineage", ErrInvalid, position)
		case r.stored.Position() == position:
			return Lineage{row.Items[0].Int, row.Items[1].Int}, nil
		}
	}
}
