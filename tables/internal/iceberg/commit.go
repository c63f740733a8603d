package iceberg

import (
	"context"
	"encoding/json"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/columns"
)

const (
	// maxSnapshots has room for a day of commits every five minutes, with their maintenance.
	maxSnapshots = 400
	// maxSchemas bounds the metadata file of a wide table whose schema changes with every commit.
	maxSchemas   = 16
	operationKey = "operation"
)

// Change is the difference between a table's current snapshot and the next.
type Change struct {
	Origin    Origin
	Operation Operation
	Schema    *columns.Schema
	// Kept are the manifests that stay. Open and Settled are the entries of new ones.
	Kept    []Manifest
	Open    []Entry
	Settled [][]Entry
	Totals  store.TableTotals
	Offsets []int64 // the table's after the change, by partition
	// Snapshots from before ExpireBefore leave the metadata.
	Now, ExpireBefore time.Time
}

// Prepare writes the metadata of the next version. That becomes the table once its path is committed to the log.
func (f *Folder) Prepare(ctx context.Context, base *Table, c *Change) (*Table, error) {
	next := &Table{Metadata: f.nextMetadata(base.Metadata, c), Path: c.Origin.metadataPath(base.Path), Manifests: slices.Clone(c.Kept)}
	files := map[string][]byte{}
	suffix := openSuffix
	for n, entries := range slices.Concat([][]Entry{c.Open}, c.Settled) {
		if len(entries) > 0 {
			path := c.Origin.manifestPath(n, suffix)
			content, described, err := f.encodeManifest(next.Metadata, path, entries)
			if err != nil {
				return nil, err
			}
			files[path] = content
			next.Manifests = append(next.Manifests, described)
		}
		suffix = settledSuffix
	}
	for i := range next.Manifests {
		next.ManifestPaths = append(next.ManifestPaths, f.PathOf(&next.Manifests[i]))
	}
	if len(c.Offsets) > 0 {
		next.Progress = &Progress{Offsets: c.Offsets, Totals: c.Totals}
	}
	var err error
	files[c.Origin.listPath()], err = encodeList(next)
	if err == nil {
		files[next.Path], err = next.encodeFile()
	}
	if err != nil {
		return nil, err
	}
	// The order does not matter, because nothing refers to these files before the commit.
	writes, ctx := errgroup.WithContext(ctx)
	for path, content := range files {
		writes.Go(func() error { return f.writeBytes(ctx, path, content) })
	}
	return next, writes.Wait()
}

func (f *Folder) nextMetadata(base *Metadata, c *Change) *Metadata {
	snapshot := Snapshot{
		ID: 1 + rand.Int64N(math.MaxInt64), SequenceNumber: 1, TimestampMs: c.Now.UnixMilli(),
		ManifestList: f.urlOf(c.Origin.listPath()), Summary: summarize(c), SchemaID: c.Schema.ID,
	}
	if len(base.Snapshots) > 0 {
		parent := base.Current()
		snapshot.ParentID = parent.ID
		snapshot.SequenceNumber = parent.SequenceNumber + 1
		snapshot.TimestampMs = max(snapshot.TimestampMs, parent.TimestampMs+1) // engines reject a history that runs backwards
	}
	m := &Metadata{UUID: base.UUID, Location: f.URL, Schemas: base.Schemas, Snapshots: append(slices.Clip(base.Snapshots), snapshot)}
	if c.Schema.ID != base.Schema().ID {
		m.Schemas = append(slices.Clip(m.Schemas), c.Schema)
	}
	oldestSchema := m.Schemas[max(len(m.Schemas)-maxSchemas, 0)].ID
	kept := 1
	for _, s := range slices.Backward(base.Snapshots) {
		if kept == maxSnapshots || s.TimestampMs < c.ExpireBefore.UnixMilli() || s.SchemaID < oldestSchema || base.Location != f.URL {
			break
		}
		kept++
	}
	return m.keeping(kept)
}

// summarize returns the counts that engines use for their plans, and by which they follow a table.
func summarize(c *Change) map[string]string {
	var added store.TableTotals
	for _, e := range slices.Concat(slices.Concat(c.Settled...), c.Open) {
		if e.SnapshotID == 0 {
			added.Files++
			added.Rows += e.File.Rows
			added.Bytes += e.File.Bytes
		}
	}
	summary := map[string]string{operationKey: string(c.Operation)}
	for key, count := range map[string]int64{
		"added-data-files": added.Files, "added-records": added.Rows, "added-files-size": added.Bytes,
		"total-data-files": c.Totals.Files, "total-records": c.Totals.Rows, "total-files-size": c.Totals.Bytes,
		"total-delete-files": 0, "total-position-deletes": 0, "total-equality-deletes": 0,
	} {
		summary[key] = strconv.FormatInt(count, 10)
	}
	return summary
}

func (f *Folder) encodeManifest(m *Metadata, path string, entries []Entry) ([]byte, Manifest, error) {
	snapshot := m.Current()
	entries = slices.Clone(entries)
	for i := range entries {
		e := &entries[i]
		e.File.Path = f.urlOf(e.File.Path)
		e.Status = statusExisting
		if e.SnapshotID == 0 {
			*e = Entry{statusAdded, snapshot.ID, snapshot.SequenceNumber, snapshot.SequenceNumber, e.File}
		}
	}
	schema, err := json.Marshal(m.Schema())
	if err != nil {
		return nil, Manifest{}, err
	}
	content, err := encodeAll(entrySchema, map[string][]byte{
		"schema": schema, "schema-id": digits(m.Schema().ID), "content": []byte("data"),
		"partition-spec": []byte(partitionFields), "partition-spec-id": digits(0),
	}, entries)
	return content, describeManifest(f.urlOf(path), len(content), snapshot, entries), err
}

func encodeList(t *Table) ([]byte, error) {
	copied, err := t.keeping(1).Encode()
	if err != nil {
		return nil, err
	}
	return encodeAll(manifestSchema, map[string][]byte{
		"snapshot-id": digits(t.Current().ID), "sequence-number": digits(t.Current().SequenceNumber),
		metadataKey: copied, countKey: digits(len(t.Manifests)),
	}, t.Manifests)
}

func digits[T int | int64](n T) []byte { return strconv.AppendInt(nil, int64(n), 10) }
