package iceberg

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/cpnode/cpnode/tables/internal/columns"
)

// SchemaOf returns the schema of a retained snapshot. Only the current schema includes each column's columns.Note.
func (m *Metadata) SchemaOf(s *Snapshot) *columns.Schema {
	at := slices.IndexFunc(m.Schemas, func(schema *columns.Schema) bool { return schema.ID == s.SchemaID })
	if at < 0 {
		return m.Schema()
	}
	return m.Schemas[at]
}

// RemovedBy returns the data files that snapshot s removed from its parent snapshot. The error is a *Damage if the snapshot's manifests do
// not list all removed files, as in a snapshot written below feature level 10.
func (f *Folder) RemovedBy(ctx context.Context, parent, s *Snapshot) (removed []Entry, _ error) {
	before, beforeErr := strconv.Atoi(parent.Summary["total-data-files"])
	added, addedErr := strconv.Atoi(s.Summary["added-data-files"])
	after, afterErr := strconv.Atoi(s.Summary["total-data-files"])
	if err := errors.Join(beforeErr, addedErr, afterErr); err != nil {
		return nil, &Damage{f.ListPath(s), err}
	}
	// The summaries show how many files s has removed, whether or not the manifests list those files.
	expected := before + added - after
	if expected == 0 {
		return nil, nil
	}
	manifests, err := f.ReadList(ctx, s)
	if err != nil {
		return nil, err
	}
	for _, m := range manifests {
		if m.DeletedFiles == 0 || !m.HasData() {
			continue
		}
		stored, err := f.readEntries(ctx, f.PathOf(&m))
		if err != nil {
			return nil, err
		}
		removed = append(removed, stored.entries...)
	}
	if len(removed) != expected {
		return nil, &Damage{f.ListPath(s), errors.New("it does not list the files that its snapshot has removed")}
	}
	return removed, nil
}

// IsEarlierList reports whether path is the manifest list of an earlier commit than that of a metadata file.
func IsEarlierList(path, metadataPath string) bool {
	origin, _ := OriginOf(metadataPath)
	return strings.HasSuffix(path, listSuffix) && path != origin.listPath()
}
