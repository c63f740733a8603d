package tables

import (
	"context"
	"strings"

	"github.com/cpnode/cpnode/internal/tables"
	"github.com/cpnode/cpnode/internal/tables/iceberg"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/must"
	"github.com/cpnode/cpnode/test/tablerows"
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
	folder  *iceberg.Folder
	listed  paths
	deleted report.Counts
}

func newFiles(objects objectstore.Store, t *ops.DescribeTableResponse) *files {
	store := tables.Store{Objects: objectstore.WithPrefix(objects, tables.DefaultPrefix+"/")}
	return &files{folder: store.FolderOf(&t.TableInfo), deleted: report.Counts{}}
}

// list also counts the files that have gone since the last call.
func (f *files) list(ctx context.Context) paths {
	listed := paths{}
	must.Do(f.folder.List(ctx, func(o objectstore.Object) bool {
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
	*iceberg.Table
	needs paths // for all of its snapshots
}

// load fails with an *iceberg.Damage unless every file of every snapshot exists.
func (f *files) load(ctx context.Context, metadata string) version {
	v := version{must.Get(f.folder.Load(ctx, metadata)), paths{metadata: true}}
	if v.Repaired != nil {
		must.Do(v.Repaired)
	}
	for i := range v.Snapshots {
		v.needs[f.folder.ListPath(&v.Snapshots[i])] = true
		for _, m := range must.Get(f.folder.ReadList(ctx, &v.Snapshots[i])) {
			f.addManifest(ctx, &m, v.needs)
		}
	}
	listed := f.list(ctx)
	for path := range v.needs {
		if !listed[path] {
			must.Do(&iceberg.Damage{Path: path, Err: objectstore.ErrNotFound})
		}
	}
	return v
}

func (f *files) addManifest(ctx context.Context, m *iceberg.Manifest, to paths) {
	if to[f.folder.PathOf(m)] {
		return
	}
	to[f.folder.PathOf(m)] = true
	for _, e := range must.Get(f.folder.ReadManifest(ctx, m)) {
		to[e.File.Path] = true
	}
}

// rows returns those of the current snapshot.
func (f *files) rows(ctx context.Context, v version) (rows []row) {
	for _, r := range must.Get(tablerows.Read(ctx, f.folder, v.Manifests)) {
		rows = append(rows, rowOf(r))
	}
	return rows
}
