package datafile

import (
	"errors"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"

	"github.com/cpnode/cpnode/internal/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
)

// Reader reads the rows of a file that was written with a schema or an earlier one.
type Reader struct {
	// Type has the fields of those columns that were asked for, and that the file has. It is nil if there are none.
	Type *datum.Type

	root    *node
	groups  []parquet.RowGroup
	left    int64 // rows in the current row group
	cursors []cursor
}

// cursor is a position in a primitive column.
type cursor struct {
	index  int // in the file
	pages  parquet.Pages
	buffer []parquet.Value
	values []parquet.Value // those of the current page that are still to come
	err    error
}

// NewReader takes the root of a schema, or a selection of it.
func NewReader(content io.ReaderAt, size, rows int64, root *columns.Column) (*Reader, error) {
	r := &Reader{}
	return r, open(content, size, func(source *parquet.File) error {
		if source.NumRows() != rows {
			return fmt.Errorf("it has %d rows instead of %d", source.NumRows(), rows)
		}
		present := map[int]*parquet.Column{}
		indexColumns(source.Root(), present)
		selected := root.Select(func(c *columns.Column) bool { return present[c.ID] != nil })
		if selected == nil {
			return nil
		}
		layout := NewLayout(&columns.Schema{Root: selected})
		r.Type = selected.Type()
		r.root = layout.root
		r.groups = source.RowGroups()
		for _, leaf := range layout.leaves {
			r.cursors = append(r.cursors, cursor{index: present[leaf.ID].Index()})
		}
		return nil
	})
}

// Read returns the next row, or io.EOF. Its nested values are in the arena.
func (r *Reader) Read(a *datum.Arena) (row datum.Value, err error) {
	defer recoverInvalid(&err)
	for r.left == 0 {
		if len(r.groups) == 0 {
			return row, io.EOF
		}
		r.enter(r.groups[0])
		r.groups = r.groups[1:]
	}
	r.left--
	row = r.fields(r.root, a)
	for i := 0; i < len(r.cursors) && err == nil; i++ {
		err = r.cursors[i].err
	}
	return row, err
}

// EndsRowGroup reports whether the row that was just read is the last of its row group.
func (r *Reader) EndsRowGroup() bool { return r.left == 0 }

// enter begins a row group. Pages are neither closed nor released, since the values of earlier rows refer to them.
func (r *Reader) enter(group parquet.RowGroup) {
	r.left = group.NumRows()
	chunks := group.ColumnChunks()
	for i := range r.cursors {
		c := &r.cursors[i]
		c.pages = chunks[c.index].Pages()
		c.values = nil
	}
}

// peek returns the zero value at the end of the row group.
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
	case defined == n.defined:
		r.skip(n)
		return datum.Nested(nil)
	}
	var items []datum.Value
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

// skip passes a null, or an empty list or map, which takes one value in each of its columns.
func (r *Reader) skip(n *node) {
	for _, leaf := range n.leaves {
		r.cursors[leaf].next()
	}
}

// datumOf is the reverse of valueOf, also for a value from before the column's promotion.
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
