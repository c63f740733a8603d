package datafile

import (
	"github.com/parquet-go/parquet-go"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/missed"
)

const (
	// maxRowCells limits the number of cells in one row.
	maxRowCells = 1 << 20
	// Values are passed to the column writers in chunks that fit into the CPU cache, but that span several rows.
	flushCells, flushRows = 2 << 10, 8
	// flushBytes limits the buffered bytes, because a few rows may contain long strings.
	flushBytes = 1 << 20
)

// RowGroup collects rows for a file. Several row groups of a file can be filled concurrently.
type RowGroup struct {
	// Budget limits each row: Steps limits the row's cells, and Bytes limits the field names that are written as JSON.
	Budget datum.Budget
	// Missed counts the rows with a value that could not be stored in its column.
	Missed missed.Tally

	file     *File
	writer   *parquet.ConcurrentRowGroupWriter
	bindings map[*datum.Type]*binding
	values   [][]parquet.Value // buffered until the next Flush, by column
	cells    int
	bytes    int          // the size of the buffered values
	flushed  datum.Budget // the cells and bytes already flushed
	size     int64
	scratch  datum.Arena
}

// BeginRowGroup returns an empty row group.
func (f *File) BeginRowGroup() *RowGroup {
	f.mu.Lock()
	defer f.mu.Unlock()
	values := make([][]parquet.Value, len(f.Layout.parquet.Columns()))
	writer := f.writer.BeginRowGroup()
	return &RowGroup{Budget: datum.MaxBudget, file: f, writer: writer, bindings: map[*datum.Type]*binding{}, values: values}
}

// Add adds a row of type t, a result of Schema.RowType that the file's schema already covers. size is the number of values within the row.
// The row's bytes must stay unchanged until the next Flush. Add reports false, and adds nothing, if the row would take too much memory. A
// size of 0 skips that check. losses lists what the row has lost in decoding. Add also sets the row's _kafka.other_fields and
// _kafka.error, and counts the row in g.Missed if queries would miss a value.
func (g *RowGroup) Add(t *datum.Type, row *datum.Value, size int, losses ...datum.Loss) bool {
	b := g.bindings[t]
	if b == nil {
		b = bind(g.file.Layout.Schema, g.file.Layout.root, t)
		b.longestName = longestName(t)
		g.bindings[t] = b
	}
	if !g.isWithinBudget(b, row, size) {
		return false
	}
	all := TakeLosses(t, row)
	all.Add(losses...)
	all.Add(b.keepRest(row)...)
	kafka := row.Items[columns.Kafka].Items
	if len(all) > 0 {
		kafka[columns.Error] = datum.Bytes([]byte(all.String()))
	}
	b.recordMisses(row, &g.Missed, false)
	g.Missed.EndRow(all, kafka[columns.OtherFields].Bytes)
	g.add(b, row, 0, 0)
	g.addLosses(all)
	return true
}

// isWithinBudget reports whether a row is within the budget. The row is walked only if an upper bound computed from size exceeds the
// budget. size is the number of values within the row. The budget limits the row's cells, and the bytes of field names in the row's rest.
func (g *RowGroup) isWithinBudget(b *binding, row *datum.Value, size int) bool {
	maxCells := min(maxRowCells, g.Budget.Steps)
	if size*len(g.file.Layout.leaves) > maxCells && b.cells(row) > maxCells {
		return false
	}
	return size*b.longestName <= g.Budget.Bytes || b.restNameBytes(row) <= g.Budget.Bytes
}

// Added returns the totals of all added rows: their cells as Steps, and their bytes as Bytes.
func (g *RowGroup) Added() datum.Budget {
	return datum.Budget{Steps: g.flushed.Steps + g.cells, Bytes: g.flushed.Bytes + g.bytes}
}

// Size returns the approximate memory that the column writers used after the last Flush.
func (g *RowGroup) Size() int64 { return g.size }

// add appends v to the columns of b. ifNull is the definition level of a null. repetition is the Parquet repetition level of v's first
// cell.
func (g *RowGroup) add(b *binding, v *datum.Value, repetition, ifNull int) {
	if b.cast != nil && v.Present {
		g.scratch.Losses = g.scratch.Losses[:0] // keepRest has collected the losses
		v = new(b.cast(&g.scratch, v))
	}
	switch {
	case !v.Present:
		g.addNulls(b.leaves, repetition, ifNull)
	case len(b.children) == 0:
		leaf := b.leaves[0]
		g.values[leaf] = append(g.values[leaf], b.valueOf(v).Level(repetition, b.defined, leaf))
		g.cells++
		g.bytes += len(v.Bytes)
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
			// The second element of a list, or the second entry of a map, begins here.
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

// NeedsFlush reports whether enough values are buffered to call Flush.
func (g *RowGroup) NeedsFlush() bool {
	return g.cells >= max(flushCells, flushRows*len(g.values)) || g.bytes >= flushBytes
}

// Flush passes the buffered values to the column writers, which copy and compress them.
func (g *RowGroup) Flush() error {
	for i, column := range g.writer.ColumnWriters() {
		if _, err := column.WriteRowValues(g.values[i]); err != nil {
			return err
		}
		g.values[i] = g.values[i][:0]
	}
	g.flushed = g.Added()
	g.size = g.writer.Size()
	g.cells = 0
	g.bytes = 0
	return nil
}

// Commit adds the row group to its file, and returns the row group's size in the file.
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
