package iceberg

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/tables/internal/datafile"
)

// Only an upsert table has delete files. Each names the positions of all deleted rows of one data file, and is replaced when more are
// deleted. Such a table has no partitions, and each of its commits writes all its manifests anew.

// The values of DataFile.Content and Manifest.Content.
const contentData, contentDeletes = 0, 1

// LiveRows returns the rows of a data file that are not deleted.
func (e *Entry) LiveRows() int64 {
	if e.Deletes == nil {
		return e.File.Rows
	}
	return e.File.Rows - e.Deletes.File.Rows
}

// ReadFiles returns the data files of an upsert table, with their delete files.
func (f *Folder) ReadFiles(ctx context.Context, t *Table) ([]Entry, error) {
	var files []Entry
	deletes := map[string]*Entry{}
	for _, m := range t.Live() {
		entries, err := f.ReadManifest(ctx, &m)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if e.File.Content == contentData {
				files = append(files, e)
			} else {
				deletes[f.pathOf(e.File.target())] = &e
			}
		}
	}
	for i := range files {
		files[i].Deletes = deletes[files[i].File.Path]
	}
	return files, nil
}

// target returns the URL of the data file whose rows a delete file names.
func (d *DataFile) target() string {
	if len(d.LowerBounds) == 0 {
		return ""
	}
	return string(d.LowerBounds[0].Value)
}

// ReadDeletes returns the deleted rows of a data file, or a *Damage.
func (f *Folder) ReadDeletes(ctx context.Context, e *Entry) (*datafile.Positions, error) {
	if e.Deletes == nil {
		return &datafile.Positions{}, nil
	}
	file := &e.Deletes.File
	content, err := f.Read(ctx, file.Path, file.Bytes)
	if err != nil {
		return nil, err
	}
	deleted, err := datafile.DecodeDeletes(content, file.Rows, e.File.Rows)
	if err != nil {
		return nil, &Damage{file.Path, err}
	}
	return deleted, nil
}

// WriteDeletes stores the commit's nth delete file, and returns its entry.
func (f *Folder) WriteDeletes(ctx context.Context, origin Origin, n int, of *Entry, deleted *datafile.Positions) (*Entry, error) {
	url := f.urlOf(of.File.Path)
	content, err := datafile.EncodeDeletes(url, deleted)
	if err != nil {
		return nil, err
	}
	// Equal bounds tell engines that the file concerns only this data file.
	bounds := []columnStat[[]byte]{{datafile.PathColumnID, []byte(url)}}
	d := DataFile{
		Content: contentDeletes, Path: fmt.Sprintf("data/%s.%d.deletes.parquet", origin, n), Format: parquetFormat,
		Rows: deleted.Len(), Bytes: int64(len(content)), LowerBounds: bounds, UpperBounds: bounds,
	}
	return &Entry{File: d}, f.writeBytes(ctx, d.Path, content)
}

// followMove replaces the delete files that name their data files by the URL of another folder. It must happen in the commit that
// changes the URLs of those, or the deleted rows would be back.
func (f *Folder) followMove(ctx context.Context, c *Change) error {
	for i := range c.Open {
		e := &c.Open[i]
		if e.Deletes == nil || e.Deletes.File.target() == f.urlOf(e.File.Path) {
			continue
		}
		deleted, err := f.ReadDeletes(ctx, e)
		if err != nil {
			return err
		}
		c.Removed = append(c.Removed, *e.Deletes)
		e.Deletes, err = f.WriteDeletes(ctx, c.Origin, i, e, deleted)
		if err != nil {
			return err
		}
	}
	return nil
}

// byContent separates data files from delete files, which include those of the data files.
func byContent(entries []Entry) (data, deletes []Entry) {
	for _, e := range entries {
		if e.Deletes != nil {
			deletes = append(deletes, *e.Deletes)
		}
		if e.File.Content == contentDeletes {
			deletes = append(deletes, e)
		} else {
			data = append(data, e)
		}
	}
	return data, deletes
}
