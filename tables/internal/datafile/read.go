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

// Reader reads the rows of a file written with the given schema or an earlier schema. The methods return ErrInvalid or an error of the
// Source.
type Reader struct {
	// Type has a field for each requested column that exists in the file. Type is nil if the file has none of the requested columns.
	Type *datum.Type
	Selection

	window   *window
	root     *node
	file     *parquet.File
	group    int   // the next row group
	next     int64 // the position of the next row
	groupEnd int64 // the position of the next row group's first row
	cursors  []cursor
}

// Selection specifies which rows Read returns. The zero value selects all rows.
type Selection struct {
	// Only restricts the selection to the given rows, if not nil.
	Only *Positions
	// Accepts, if not nil, filters rows by their bytes in the column ColumnID, which must be among the columns read. Rejected rows are
	// skipped cheaply. With Accepts, no requested column may be within a list or a map.
	Accepts  func(value []byte) bool
	ColumnID int
}

// cursor is a position in a primitive column.
type cursor struct {
	id     int
	index  int // the column's index in the file
	pages  parquet.Pages
	buffer []parquet.Value
	values []parquet.Value // the unread values of the current page
	err    error
}

// NewReader returns a reader for the columns of root, which is the root of a schema or the result of Column.Select on such a root.
func NewReader(source Source, root *columns.Column) (*Reader, error) {
	r := &Reader{window: newWindow(source)}
	return r, r.window.classify(open(r.window, source.Size, func(file *parquet.File) error {
		if file.NumRows() != source.Rows {
			return fmt.Errorf("it has %d rows instead of %d", file.NumRows(), source.Rows)
		}
		present := map[int]*parquet.Column{}
		indexColumns(file.Root(), present)
		selected := root.Select(func(c *columns.Column) bool { return present[c.ID] != nil })
		if selected == nil {
			return nil
		}
		layout := NewLayout(&columns.Schema{Root: selected})
		r.Type = selected.Type()
		r.root = layout.root
		r.file = file
		for _, leaf := range layout.leaves {
			r.cursors = append(r.cursors, cursor{id: leaf.ID, index: present[leaf.ID].Index()})
		}
		return nil
	}))
}

// Read returns the next selected row, or io.EOF. The row's nested values are allocated in the arena.
func (r *Reader) Read(a *datum.Arena) (datum.Value, error) {
	row, found, err := r.advance(a)
	if err == nil && !found {
		return row, io.EOF
	}
	return row, r.window.classify(err)
}

// advance reads rows up to the next selected row. found is false at the end of the file. Rows rejected by Accepts are skipped without
// decoding. Rows outside Only are decoded and discarded.
func (r *Reader) advance(a *datum.Arena) (row datum.Value, found bool, err error) {
	defer recoverInvalid(&err)
	for !found && err == nil && r.enter() {
		if rejected := r.countRejected(); rejected > 0 {
			r.dropRows(rejected)
		} else {
			found = r.Only == nil || r.Only.Has(r.next)
			r.next++
			row = r.fields(r.root, a)
		}
		for i := 0; i < len(r.cursors) && err == nil; i++ {
			err = r.cursors[i].err
		}
	}
	return row, found, err
}

// countRejected returns how many of the next rows Accepts rejects, up to the end of the current page.
func (r *Reader) countRejected() (count int) {
	if r.Accepts == nil {
		return 0
	}
	c := &r.cursors[slices.IndexFunc(r.cursors, func(c cursor) bool { return c.id == r.ColumnID })]
	c.peek()
	values := c.values[:min(int64(len(c.values)), r.groupEnd-r.next)]
	for count < len(values) && !r.Accepts(values[count].ByteArray()) {
		count++
	}
	return count
}

// dropRows skips count rows without decoding them. Each row must have exactly one value in each column.
func (r *Reader) dropRows(count int) {
	r.next += int64(count)
	for i := range r.cursors {
		c := &r.cursors[i]
		for left := count; left > 0 && c.err == nil; {
			c.next() // reads the next page if necessary
			others := min(left-1, len(c.values))
			c.values = c.values[others:]
			left -= 1 + others
		}
	}
}

// Position returns the position of the last row read.
func (r *Reader) Position() int64 { return r.next - 1 }

// RowGroup returns the index of the row group of the last row read.
func (r *Reader) RowGroup() int { return r.group - 1 }

// enter reports whether another row remains. At the end of a row group, enter opens the next row group with a row that Only selects.
func (r *Reader) enter() bool {
	for r.next == r.groupEnd {
		if r.file == nil || r.group == len(r.file.RowGroups()) {
			return false
		}
		r.groupEnd += r.file.RowGroups()[r.group].NumRows()
		if r.isWanted() {
			r.openPages()
		} else {
			r.next = r.groupEnd
		}
		r.group++
	}
	return true
}

// isWanted reports whether the rest of the row group contains a row that Only selects.
func (r *Reader) isWanted() bool {
	for row := r.next; row < r.groupEnd; row++ {
		if r.Only == nil || r.Only.Has(row) {
			return true
		}
	}
	return false
}

// openPages fetches the column chunks of the next row group, and points the cursors at them. Earlier pages are neither closed nor released,
// because the values of earlier rows refer to the pages.
func (r *Reader) openPages() {
	var wanted []part
	for _, c := range r.cursors {
		wanted = append(wanted, partOf(&r.file.Metadata().RowGroups[r.group].Columns[c.index].MetaData))
	}
	r.window.move(wanted)
	chunks := r.file.RowGroups()[r.group].ColumnChunks()
	for i := range r.cursors {
		c := &r.cursors[i]
		c.pages = chunks[c.index].Pages()
		c.values = nil
	}
}

// peek returns the next value without advancing, or the zero value at the end of the row group.
func (c *cursor) peek() parquet.Value {
	for len(c.values) == 0 {
		page, err := c.pages.ReadPage()
		if err == nil {
			c.buffer, err = readValues(page, c.buffer)
			c.values = c.buffer
		}
		if err != nil {
			if !errors.Is(err, io.EOF) {
				c.err = err
			}
			return parquet.Value{}
		}
	}
	return c.values[0]
}

func (c *cursor) next() parquet.Value {
	v := c.peek()
	if len(c.values) > 0 {
		c.values = c.values[1:]
	} else if c.err == nil {
		c.err = errors.New("a column has too few values")
	}
	return v
}

// read assembles the next value of column n from the definition and repetition levels of n's primitive columns.
func (r *Reader) read(n *node, a *datum.Arena) datum.Value {
	first := &r.cursors[n.leaves[0]]
	defined := first.peek().DefinitionLevel()
	switch {
	case defined < n.defined:
		r.skip(n)
		return datum.Value{}
	case n.IsLeaf():
		return n.datumOf(first.next())
	case n.Kind == datum.Struct:
		return r.fields(n, a)
	// The list or map is empty.
	case defined == n.defined:
		r.skip(n)
		return datum.Nested(nil)
	}
	var items []datum.Value
	// Read items for as long as the repetition level shows that the same list or map continues.
	for len(items) == 0 || first.peek().RepetitionLevel() == n.repeated+1 {
		for _, child := range n.children {
			items = append(items, r.read(child, a))
		}
	}
	a.Count += len(items)
	return datum.Nested(items)
}

func (r *Reader) fields(n *node, a *datum.Arena) datum.Value {
	items := a.Values(len(n.children))
	for i, child := range n.children {
		items[i] = r.read(child, a)
	}
	return datum.Nested(items)
}

// skip consumes a null or an empty list or map, which takes one value in each of n's primitive columns.
func (r *Reader) skip(n *node) {
	for _, leaf := range n.leaves {
		r.cursors[leaf].next()
	}
}

// datumOf converts a Parquet value of column n to a datum.Value, and also accepts a value written before a type promotion of the column.
func (n *node) datumOf(v parquet.Value) datum.Value {
	if n.Kind == datum.Decimal {
		return datum.Bytes(unscaledOf(v))
	}
	switch v.Kind() {
	case parquet.Boolean:
		return datum.Bool(v.Boolean())
	case parquet.Int32:
		return datum.Integer(int64(v.Int32()))
	case parquet.Int64:
		return datum.Integer(v.Int64())
	case parquet.Float:
		return datum.Real(float64(v.Float()))
	case parquet.Double:
		return datum.Real(v.Double())
	}
	return datum.Bytes(v.ByteArray())
}
