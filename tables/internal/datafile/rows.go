package datafile

import (
	"github.com/parquet-go/parquet-go"

	"github.com/cpnode/cpnode/internal/datum"
)

const (
	// maxRowCells bounds the values that one row gives the columns.
	maxRowCells = 1 << 20
	// The columns get their values in portions that fit into the processor's cache, but of several rows.
	flushCells, flushRows = 2 << 10, 8
)

// RowGroup collects rows for a file. Several can be filled at once.
type RowGroup struct {
	file     *File
	writer   *parquet.ConcurrentRowGroupWriter
	bindings map[*datum.Type]*binding
	values   [][]parquet.Value // by column
	cells    int
}

// BeginRowGroup returns an empty row group.
func (f *File) BeginRowGroup() *RowGroup {
	f.mu.Lock()
	defer f.mu.Unlock()
	values := make([][]parquet.Value, len(f.Layout.leaves))
	return &RowGroup{file: f, writer: f.writer.BeginRowGroup(), bindings: map[*datum.Type]*binding{}, values: values}
}

// Add adds a row of a RowType to which the file's schema has evolved. size is the number of values within it. The row's bytes
// must stay unchanged until the next Flush. Add reports false, and adds nothing, if the row would take too much memory.
func (g *RowGroup) Add(t *datum.Type, row *datum.Value, size int) bool {
	b := g.bindings[t]
	if b == nil {
		b = bind(g.file.Layout.Schema, g.file.Layout.root, t)
		g.bindings[t] = b
	}
	if size*len(g.values) > maxRowCells && b.cells(row) > maxRowCells {
		return false
	}
	b.keepRest(row)
	g.add(b, row, 0, 0)
	return true
}

// add appends v to the columns of b. ifNull is the definition level of a null.
func (g *RowGroup) add(b *binding, v *datum.Value, repetition, ifNull int) {
	if b.cast != nil && v.Present {
		v = new(b.cast(&datum.Arena{}, v))
	}
	switch {
	case !v.Present:
		g.addNulls(b.leaves, repetition, ifNull)
	case len(b.children) == 0:
		leaf := b.leaves[0]
		g.values[leaf] = append(g.values[leaf], b.valueOf(v).Level(repetition, b.defined, leaf))
		g.cells++
	case b.Kind == datum.Struct:
		g.addNulls(b.absent, repetition, b.defined)
		for _, part := range b.parts {
			s := choose(part, v.Items)
			g.add(s.binding, &v.Items[s.field], repetition, b.defined)
		}
	case len(v.Items) == 0:
		g.addNulls(b.leaves, repetition, b.defined)
	default:
		for i := range v.Items {
			if i == len(b.parts) {
				repetition = b.repeated + 1
			}
			g.add(b.item(i), &v.Items[i], repetition, b.defined+1)
		}
	}
}

func (g *RowGroup) addNulls(leaves []int, repetition, definition int) {
	for _, leaf := range leaves {
		g.values[leaf] = append(g.values[leaf], parquet.Value{}.Level(repetition, definition, leaf))
	}
	g.cells += len(leaves)
}

// NeedsFlush reports whether enough values wait for a Flush.
func (g *RowGroup) NeedsFlush() bool { return g.cells >= max(flushCells, flushRows*len(g.values)) }

// Flush copies the values of the rows so far to their columns, which compress them.
func (g *RowGroup) Flush() error {
	for i, column := range g.writer.ColumnWriters() {
		if _, err := column.WriteRowValues(g.values[i]); err != nil {
			return err
		}
		g.values[i] = g.values[i][:0]
	}
	g.cells = 0
	return nil
}

// Commit adds the row group to its file, and returns the bytes that it takes there.
func (g *RowGroup) Commit() (int64, error) {
	if err := g.Flush(); err != nil {
		return 0, err
	}
	g.file.mu.Lock()
	defer g.file.mu.Unlock()
	before := g.file.content.size
	_, err := g.writer.Commit()
	return g.file.content.size - before, err
}
