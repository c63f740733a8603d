package datafile

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// rowGroupBytes is the size at which a merged file starts a new row group.
const rowGroupBytes = 16 << 20

// Append copies the rows of a source file, except for the omitted rows. The source must have been written with this schema or an earlier
// schema. lineage is the lineage that the source's first row inherits, and matters only if the layout keeps lineage.
//
// Append must not be mixed with BeginRowGroup. Append returns ErrInvalid or an error of the Source. After an error, the File is unusable.
func (f *File) Append(source Source, omitted *Positions, lineage Lineage) error {
	w := newWindow(source)
	return w.classify(open(w, source.Size, func(file *parquet.File) error {
		if file.NumRows() != source.Rows {
			return fmt.Errorf("it has %d rows instead of %d", file.NumRows(), source.Rows)
		}
		present := map[int]*parquet.Column{}
		indexColumns(file.Root(), present)
		var first int64
		for i, group := range file.RowGroups() {
			var wanted []part
			for _, chunk := range file.Metadata().RowGroups[i].Columns {
				wanted = append(wanted, partOf(&chunk.MetaData))
			}
			w.move(wanted)
			isOmitted := func(row int64) bool { return omitted.Has(first + row) }
			if err := f.appendGroup(group, present, lineage.at(first), isOmitted); err != nil {
				return err
			}
			first += group.NumRows()
		}
		return nil
	}))
}

// appendGroup copies one row group column by column. present holds the source file's columns by id.
func (f *File) appendGroup(group parquet.RowGroup, present map[int]*parquet.Column, first Lineage, isOmitted func(row int64) bool) error {
	for i, leaf := range f.Layout.leaves {
		if err := leaf.copyColumn(f.writer.ColumnWriters()[i], group, present, isOmitted); err != nil {
			return err
		}
	}
	if f.Layout.keepsLineage {
		if err := f.appendLineage(group, present, first, isOmitted); err != nil {
			return err
		}
	}
	// The difference is the size of the buffered row group. Small row groups of the sources accumulate until the size reaches
	// rowGroupBytes.
	if f.writer.Size()-f.content.size < rowGroupBytes {
		return nil
	}
	return f.writer.Flush()
}

// Verify reads all pages of a file, which verifies the pages' checksums.
func Verify(content []byte) error {
	return read(content, func(source *parquet.File) (err error) {
		for _, group := range source.RowGroups() {
			for _, chunk := range group.ColumnChunks() {
				err = errors.Join(err, eachPage(chunk, func([]parquet.Value) error { return nil }))
			}
		}
		return err
	})
}

func read(content []byte, use func(*parquet.File) error) error {
	return open(bytes.NewReader(content), int64(len(content)), use)
}

// recoverInvalid turns a panic of the Parquet library into an error. A footer has no checksum, and the library trusts its content.
func recoverInvalid(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the Parquet library has failed: %v", cause)
	}
}

// open calls use with an opened Parquet file. A panic in the Parquet library becomes an error.
func open(content io.ReaderAt, size int64, use func(*parquet.File) error) (err error) {
	defer recoverInvalid(&err)
	source, err := parquet.OpenFile(content, size,
		parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true), parquet.SkipMagicBytes(true))
	if err != nil {
		return err
	}
	return use(source)
}

// indexColumns adds all columns below c to byID, under their Iceberg field ids.
func indexColumns(c *parquet.Column, byID map[int]*parquet.Column) {
	for _, child := range c.Columns() {
		if child.ID() != 0 {
			byID[child.ID()] = child
		}
		indexColumns(child, byID)
	}
}

// copyColumn copies the values of the primitive column n from a row group. If the column was added after the source file was written,
// copyColumn writes nulls. The levels of the nulls must agree with the enclosing structs and lists, so they are derived from another column
// within the same struct. present holds the source file's columns by id.
func (n *node) copyColumn(
	to *parquet.ColumnWriter, group parquet.RowGroup, present map[int]*parquet.Column, isOmitted func(row int64) bool,
) error {
	// shared is n if the source file has the column, and otherwise the closest enclosing column that the file has.
	shared := n
	for shared.parent != nil && present[shared.ID] == nil {
		shared = shared.parent
	}
	var from *parquet.Column
	for from = present[max(shared.ID, 1)]; !from.Leaf(); { // the root has id 0, and column 1 exists in every file
		from = from.Columns()[0]
	}
	var rows int64
	err := eachPage(group.ColumnChunks()[from.Index()], func(values []parquet.Value) error {
		kept := values[:0]
		for _, v := range values {
			repetition := v.RepetitionLevel()
			if repetition == 0 {
				rows++
			}
			switch {
			case isOmitted(rows - 1):
			case shared == n:
				kept = append(kept, n.promote(v).Level(repetition, v.DefinitionLevel(), n.leaves[0]))
			// Write one null for each value of shared. Higher repetition levels belong to lists within the other column.
			case repetition <= shared.repeated:
				kept = append(kept, parquet.Value{}.Level(repetition, min(v.DefinitionLevel(), shared.defined), n.leaves[0]))
			}
		}
		_, err := to.WriteRowValues(kept)
		return err
	})
	if err == nil && rows != group.NumRows() {
		return fmt.Errorf("column %d has %d rows instead of %d", from.ID(), rows, group.NumRows())
	}
	return err
}

// promote converts a value that was written before a type promotion to the column's current type.
func (n *node) promote(v parquet.Value) parquet.Value {
	switch {
	case v.IsNull():
	case n.Kind == datum.Decimal:
		return n.decimalOf(unscaledOf(v))
	case n.Kind == datum.Long && v.Kind() == parquet.Int32:
		return parquet.Int64Value(int64(v.Int32()))
	case n.Kind == datum.Double && v.Kind() == parquet.Float:
		return parquet.DoubleValue(float64(v.Float()))
	}
	return v
}

// eachPage calls use with the values of each page. A page always holds whole rows.
func eachPage(chunk parquet.ColumnChunk, use func([]parquet.Value) error) error {
	pages := chunk.Pages()
	defer pages.Close()
	var values []parquet.Value
	for {
		page, err := pages.ReadPage()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		values, err = readValues(page, values)
		if err == nil {
			err = use(values)
		}
		parquet.Release(page)
		if err != nil {
			return err
		}
	}
}

// readValues returns all values of a page. It reuses the memory of buffer.
func readValues(page parquet.Page, buffer []parquet.Value) ([]parquet.Value, error) {
	values := append(buffer[:0], make([]parquet.Value, page.NumValues())...)
	reader := page.Values()
	for done := 0; done < len(values); {
		n, err := reader.ReadValues(values[done:])
		done += n
		if err != nil && done < len(values) {
			return nil, err
		}
	}
	return values, nil
}
