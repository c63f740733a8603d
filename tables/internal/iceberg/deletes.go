package iceberg

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/tables/internal/datafile"
)

// Only an upsert table has delete files. A delete file lists the positions of all deleted rows of one data file, and is replaced when more
// rows are deleted. An upsert table is not partitioned, and each commit rewrites all the table's manifests.
//
// In format version 2, a delete file is a position delete file. In version 3, it is a Puffin file with one deletion vector.

const vectorSuffix = ".puffin"

// The values of DataFile.Content and Manifest.Content.
const contentData, contentDeletes = 0, 1

// LiveRows returns the number of rows in a data file that are not deleted.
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

func (d *DataFile) isVector() bool { return d.Format == puffinFormat }

// target returns the URL of the data file that a delete file applies to.
func (d *DataFile) target() string {
	if d.ReferencedURL != nil {
		return *d.ReferencedURL
	}
	// A position delete file has the URL as the bound of its path column: see encodePositionDeletes.
	if len(d.LowerBounds) == 0 {
		return ""
	}
	return string(d.LowerBounds[0].Value)
}

// ReadDeletes returns the positions of a data file's deleted rows. The error is a *Damage if the delete file is missing or corrupt.
func (f *Folder) ReadDeletes(ctx context.Context, e *Entry) (*datafile.Positions, error) {
	if e.Deletes == nil {
		return &datafile.Positions{}, nil
	}
	file := &e.Deletes.File
	content, err := f.Read(ctx, file.Path, file.Bytes)
	if err != nil {
		return nil, err
	}
	deleted, err := file.decodeDeletes(content, e.File.Rows)
	if err != nil {
		return nil, &Damage{file.Path, err}
	}
	return deleted, nil
}

func (d *DataFile) decodeDeletes(content []byte, dataRows int64) (*datafile.Positions, error) {
	if d.isVector() {
		blob := datafile.Blob{Offset: valueOf(d.BlobOffset), Size: valueOf(d.BlobBytes)}
		return datafile.DecodeVector(content, blob, d.Rows, dataRows)
	}
	return datafile.DecodeDeletes(content, d.Rows, dataRows)
}

// WriteDeletes stores the commit's nth delete file, and returns its entry. of is the data file, and deleted holds all of the file's deleted
// rows.
func (f *Folder) WriteDeletes(
	ctx context.Context, version FormatVersion, origin Origin, n int, of *Entry, deleted *datafile.Positions,
) (*Entry, error) {
	encode := encodePositionDeletes
	if version >= V3 {
		encode = encodeVector
	}
	d, content, err := encode(fmt.Sprintf("data/%s.%d.deletes", origin, n), f.urlOf(of.File.Path), deleted)
	if err != nil {
		return nil, err
	}
	d.Content = contentDeletes
	d.Rows = deleted.Len()
	d.Bytes = int64(len(content))
	return &Entry{File: d}, f.writeBytes(ctx, d.Path, content)
}

func encodePositionDeletes(name, dataURL string, deleted *datafile.Positions) (DataFile, []byte, error) {
	content, err := datafile.EncodeDeletes(dataURL, deleted)
	// Equal bounds on the path column show query engines that the delete file applies to only this data file.
	bounds := []columnStat[[]byte]{{datafile.PathColumnID, []byte(dataURL)}}
	return DataFile{Path: name + ".parquet", Format: parquetFormat, LowerBounds: bounds, UpperBounds: bounds}, content, err
}

func encodeVector(name, dataURL string, deleted *datafile.Positions) (DataFile, []byte, error) {
	content, blob, err := datafile.EncodeVector(dataURL, deleted)
	d := DataFile{Path: name + vectorSuffix, Format: puffinFormat, ReferencedURL: &dataURL, BlobOffset: &blob.Offset, BlobBytes: &blob.Size}
	return d, content, err
}

// followMove rewrites the delete files that still refer to their data files by the table's previous URL. The rewrite must be part of the
// commit that changes the URLs of the data files, or the deleted rows would reappear.
func (f *Folder) followMove(ctx context.Context, version FormatVersion, c *Change) error {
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
		e.Deletes, err = f.WriteDeletes(ctx, version, c.Origin, i, e, deleted)
		if err != nil {
			return err
		}
	}
	return nil
}

// byContent separates data files from delete files. The returned deletes include the delete file attached to each data file.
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
