package tables

import (
	"context"
	"strings"

	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/must"
	"github.com/cpnode/cpnode/test/framework/tablerows"
)

// What a run counts of files. One that comes and goes between two listings is not counted.
const (
	deletedData     = "deleted data files"
	deletedMetadata = "deleted metadata files"
)

// paths is a set of files in the table's folder.
type paths map[string]bool

// files is the table's folder, which all clusters of a run share.
type files struct {
	folder  *tablerows.Folder
	listed  paths
	deleted report.Counts
}

func newFiles(objects objectstore.Store, t *ops.DescribeTableResponse) *files {
	return &files{folder: tablerows.Open(objectstore.WithPrefix(objects, tables.DefaultPrefix+"/"), t.Folder), deleted: report.Counts{}}
}

// list also counts the files that have gone since the last call.
func (f *files) list(ctx context.Context) paths {
	listed := paths{}
	must.Do(f.folder.List(ctx, "", "", func(o objectstore.Object) bool {
		listed[o.Key] = true
		return true
	}))
	for path := range f.listed {
		switch {
		case listed[path]:
		case strings.HasSuffix(path, ".parquet"):
			f.deleted[deletedData]++
		default:
			f.deleted[deletedMetadata]++
		}
	}
	f.listed = listed
	return listed
}

// version is what an engine finds through one metadata file.
type version struct {
	*tablerows.Metadata
	needs paths // for all of its snapshots
}

// load fails with objectstore.ErrNotFound unless every file of every snapshot exists.
func (f *files) load(ctx context.Context, path string) version {
	metadata := must.Get(f.folder.Load(ctx, path))
	v := version{metadata, must.Get(f.folder.Needs(ctx, metadata))}
	v.needs[path] = true
	listed := f.list(ctx)
	for path := range v.needs {
		must.Hold(listed[path], "%s: %w", path, objectstore.ErrNotFound)
	}
	return v
}

// rows returns those of the current snapshot.
func (f *files) rows(ctx context.Context, v version) (rows []row) {
	for _, r := range must.Get(f.folder.Rows(ctx, v.Metadata)) {
		rows = append(rows, rowOf(r))
	}
	return rows
}
