package iceberg

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
)

// Row is a row of a data file. A Row contains only the selected columns that exist in the file.
type Row struct {
	Position int64
	Type     *datum.Type
	Value    datum.Value
}

// SourceOf returns a Source that reads a data file with range requests. The Source is usable until ctx ends.
func (f *Folder) SourceOf(ctx context.Context, file *DataFile) datafile.Source {
	fetch := func(from, size int64) (content []byte, err error) {
		err = f.download(ctx, file.Path, size, func(ctx context.Context) (err error) {
			content, err = objectstore.GetRange(ctx, f.store, file.Path, from, size)
			return err
		})
		f.suspectIfFailed(ctx, file.Path, err)
		return content, err
	}
	return datafile.Source{Size: file.Bytes, Rows: file.Rows, Fetch: fetch}
}

// Scan reads the selected columns of a data file, and calls visit for each selected row. visit may retain the byte slices in a row, but no
// other part of the row.
func (f *Folder) Scan(
	ctx context.Context, file *DataFile, selected *columns.Column, rows datafile.Selection, visit func(*Row) error,
) error {
	err := f.scan(ctx, file, selected, rows, visit)
	if damage, isDamage := errors.AsType[*Damage](err); isDamage {
		f.Suspect(damage.Path)
	}
	return err
}

// scan reads the selected columns of a data file, and calls visit for each selected row. Unlike Scan, scan does not report corrupt
// content to the leader. A failed download is still reported, by the Source (see SourceOf).
func (f *Folder) scan(
	ctx context.Context, file *DataFile, selected *columns.Column, rows datafile.Selection, visit func(*Row) error,
) error {
	reader, err := datafile.NewReader(f.SourceOf(ctx, file), selected)
	if err != nil {
		return AsDamage(file, err)
	}
	reader.Selection = rows
	var arena datum.Arena
	for row := (Row{Type: reader.Type}); err == nil; {
		arena.Reset()
		row.Value, err = reader.Read(&arena)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return AsDamage(file, err)
		}
		row.Position = reader.Position()
		err = visit(&row)
	}
	return err
}

// FilledColumns returns the ids of the selected columns in which any of the given rows of a data file has a value.
func (f *Folder) FilledColumns(ctx context.Context, file *DataFile, selected *columns.Column, rows *datafile.Positions) ([]int, error) {
	filled := map[int]bool{}
	err := f.Scan(ctx, file, selected, datafile.Selection{Only: rows}, func(row *Row) error {
		collectFilled(row.Type, &row.Value, filled)
		return nil
	})
	return slices.Collect(maps.Keys(filled)), err
}

// collectFilled adds to filled the id of each column with a value within v.
func collectFilled(t *datum.Type, v *datum.Value, filled map[int]bool) {
	for i := range v.Items {
		if v.Items[i].Present {
			f := &t.Fields[i%len(t.Fields)]
			filled[f.ColumnID] = true
			collectFilled(f.Type, &v.Items[i], filled)
		}
	}
}

// AsDamage converts an error from reading a datafile.Source to a *Damage if the file is missing, truncated or corrupt. Any other error is
// returned unchanged.
func AsDamage(file *DataFile, err error) error {
	if errors.Is(err, datafile.ErrInvalid) || errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrShort) {
		return &Damage{file.Path, err}
	}
	return err
}
