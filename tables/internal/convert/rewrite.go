package convert

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// BeginRewrite returns the schema with which a rewrite of the job's table begins.
func BeginRewrite(ctx context.Context, job *Job) (*columns.Schema, error) {
	schema := job.Schema
	if schema.IsLegacy() {
		d := newDecoders(job)
		d.knowsConnect = true
		keys, keysErr := d.typesOf(ctx, d.keySubject)
		values, valuesErr := d.typesOf(ctx, d.valueSubject)
		if err := errors.Join(keysErr, valuesErr); err != nil {
			return nil, err
		}
		schema = schema.Modernize(keys, values)
	}
	return schema.BeginRewrite(PlainKind(job.Table.Config)), nil
}

// Rewrite writes a new file for each of some entries, in a schema that BeginRewrite has returned. If they are the last, the result has
// the schema that ends the rewrite.
func Rewrite(ctx context.Context, job *Job, entries []iceberg.Entry, areLast bool) (*Result, error) {
	w := &rewriter{Job: job, decoders: newDecoders(job)}
	w.shapes = newShapes(job.Schema, w.inference)
	files := make([]storedFile, len(entries))
	err := eachAtOnce(ctx, len(files), func(ctx context.Context, i int) error { return files[i].load(ctx, job.Folder, &entries[i]) })
	for i := 0; i < len(files) && err == nil; i++ {
		err = w.findShapes(ctx, &files[i])
	}
	if err != nil {
		return nil, err
	}
	for i := range files {
		for n, waiting := range files[i].shapes {
			if waiting != nil {
				files[i].shapes[n] = w.shapes.settle(waiting)
			}
		}
	}
	layout := w.shapes.layout
	if areLast {
		layout = datafile.NewLayout(layout.Schema.EndRewrite())
	}
	result := &Result{Schema: layout.Schema, Entries: make([]iceberg.Entry, len(files))}
	err = eachAtOnce(ctx, len(files), func(ctx context.Context, i int) (err error) {
		result.Entries[i], err = w.replace(ctx, &files[i], layout, i)
		return err
	})
	result.Undecoded = w.failed.Load()
	return result, err
}

func eachAtOnce(ctx context.Context, count int, do func(context.Context, int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(uploads)
	for i := range count {
		group.Go(func() error { return do(ctx, i) })
	}
	return group.Wait()
}

type rewriter struct {
	*Job
	*decoders
	shapes *shapes
	failed atomic.Int64 // rows that have got an error
}

// storedFile is a data file that is being rewritten.
type storedFile struct {
	*iceberg.DataFile
	content []byte
	live    *datafile.Positions
	// shapes has one for each live row whose value is decoded anew, and nil for any other. It is empty if there can be no such row.
	shapes []*shape
}

func (f *storedFile) load(ctx context.Context, folder *iceberg.Folder, e *iceberg.Entry) error {
	f.DataFile = &e.File
	deleted, err := folder.ReadDeletes(ctx, e)
	if err != nil {
		return err
	}
	f.live = deleted.Others(f.Rows)
	f.content, err = folder.Read(ctx, f.Path, f.Bytes)
	return err
}

func (f *storedFile) open(root *columns.Column) (*datafile.Reader, error) {
	reader, err := datafile.NewReader(datafile.InMemory(f.content, f.Rows), root)
	reader.Only = f.live
	return reader, f.damage(err)
}

func (f *storedFile) damage(err error) error { return iceberg.AsDamage(f.DataFile, err) }

// retiredOf returns the positions of the fields of a stored row whose values are decoded anew.
func (w *rewriter) retiredOf(stored *datum.Type) (positions []int) {
	for _, c := range w.Schema.Root.Children {
		at := slices.IndexFunc(stored.Fields, func(f datum.Field) bool { return f.ColumnID == c.ID })
		if c.Retired && at >= 0 {
			positions = append(positions, at)
		}
	}
	return positions
}

// wholeValue returns the value of a stored row that has nothing but that, in a retired column.
func wholeValue(stored *datum.Value, retired []int) (value []byte, found bool) {
	for at := columns.Builtins; at < len(stored.Items); at++ {
		switch {
		case !stored.Items[at].Present:
		case !slices.Contains(retired, at):
			return nil, false
		default:
			value = append([]byte{}, stored.Items[at].Bytes...)
			found = true
		}
	}
	return value, found
}

func (w *rewriter) findShapes(ctx context.Context, f *storedFile) error {
	reader, err := f.open(w.Schema.Root)
	if err != nil {
		return err
	}
	retired := w.retiredOf(reader.Type)
	var arena datum.Arena
	for len(retired) > 0 && len(f.shapes) < int(f.live.Len()) {
		arena.Reset()
		stored, err := reader.Read(&arena)
		if err != nil {
			return f.damage(err)
		}
		var found *shape
		if value, isWhole := wholeValue(&stored, retired); isWhole {
			d, err := w.ofUnframed(ctx, value)
			if err != nil {
				return err
			}
			w.observe(d, value)
			found = w.shapes.of(nil, d.reader)
		}
		f.shapes = append(f.shapes, found)
	}
	return nil
}

func (w *rewriter) replace(ctx context.Context, f *storedFile, layout *datafile.Layout, n int) (iceberg.Entry, error) {
	release, err := w.Cores.Acquire(ctx)
	if err != nil {
		return iceberg.Entry{}, err
	}
	file := datafile.NewFile(layout)
	err = w.copyRows(ctx, f, file)
	release()
	f.content = nil
	if err != nil {
		return iceberg.Entry{}, err
	}
	return w.Folder.WriteDataFile(ctx, w.Origin.DataPath(f.Partition.Day, n), f.Partition.Day, file)
}

// copyRows keeps the row groups of the file, so that they need no more memory than they did.
func (w *rewriter) copyRows(ctx context.Context, f *storedFile, to *datafile.File) error {
	reader, err := f.open(w.Schema.Root)
	if err != nil {
		return err
	}
	c := rowCopier{stored: reader.Type, retired: w.retiredOf(reader.Type), types: map[*shape]*datum.Type{}}
	c.group = to.BeginRowGroup()
	group := 0
	for n := 0; ctx.Err() == nil; n++ {
		stored, err := reader.Read(&c.arena)
		if errors.Is(err, io.EOF) {
			w.failed.Add(c.failed)
			_, err = c.group.Commit()
			return err
		}
		if err != nil {
			return f.damage(err)
		}
		var decoded *shape
		if len(f.shapes) > 0 {
			decoded = f.shapes[n]
		}
		if reader.RowGroup() != group {
			group = reader.RowGroup()
			_, err = c.group.Commit()
			c.group = to.BeginRowGroup()
			c.arena.Spent = datum.Budget{}
		}
		if err == nil {
			err = c.add(&stored, decoded)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// rowCopier writes the rows of one stored file.
type rowCopier struct {
	encoder
	stored  *datum.Type
	retired []int
	types   map[*shape]*datum.Type
}

func (c *rowCopier) add(stored *datum.Value, decoded *shape) error {
	if hasError(stored) {
		c.failed-- // it was counted when it was added
	}
	if decoded == nil {
		c.group.Add(c.stored, stored, 0)
		return c.endRow(stored)
	}
	value, _ := wholeValue(stored, c.retired)
	r := row{shape: decoded, value: value, reason: "the value does not fit the schema of table.value.subject"}
	c.allow(&r)
	before := c.arena.Count
	v := r.decodeAnew(stored, &c.arena)
	if !c.group.Add(c.typeOf(r.shape), &v, c.arena.Count-before) {
		r.giveUp(errColumns)
		v = r.decodeAnew(stored, &c.arena)
		c.group.Add(c.typeOf(r.shape), &v, 0)
	}
	return c.endRow(&v)
}

// typeOf returns a shape's type with the stored _timestamp and _kafka.
func (c *rowCopier) typeOf(s *shape) *datum.Type {
	if c.types[s] == nil {
		fields := slices.Concat(c.stored.Fields[:columns.Builtins], s.typ.Fields[columns.Builtins:])
		c.types[s] = &datum.Type{Kind: datum.Struct, Fields: fields}
	}
	return c.types[s]
}

func (r *row) decodeAnew(stored *datum.Value, a *datum.Arena) datum.Value {
	fields := a.Values(len(r.shape.typ.Fields))
	copy(fields, stored.Items[:columns.Builtins])
	r.decodeInto(fields, a)
	return datum.Nested(fields)
}
