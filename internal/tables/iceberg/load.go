package iceberg

import (
	"context"
	"errors"
	"fmt"

	"github.com/cpnode/cpnode/internal/tables/columns"
)

// Table is one version of a table's metadata, with the manifests of its current snapshot. It is never changed.
type Table struct {
	*Metadata
	Path      string // of the metadata file; empty for a table that was never committed
	Manifests []Manifest
	// Repaired is the metadata file or the manifest list that was replaced from the other one, or nil. The next commit writes both anew.
	Repaired *Damage
}

// NewTable returns the base for the first commit of a table.
func NewTable(uuid string) *Table {
	return &Table{Metadata: &Metadata{UUID: uuid, Schemas: []*columns.Schema{columns.New()}}}
}

// ReadMetadata returns a metadata file. If that is lost or damaged, it returns the copy in the manifest list, with the damage.
func (f *Folder) ReadMetadata(ctx context.Context, path string) (m *Metadata, repaired *Damage, err error) {
	content, err := f.Read(ctx, path, 0)
	if err == nil {
		m, err = DecodeMetadata(content)
		if err == nil {
			return m, nil, nil
		}
		err = &Damage{path, err}
	}
	damage, isDamage := errors.AsType[*Damage](err)
	if !isDamage {
		return nil, nil, err
	}
	origin, _ := OriginOf(path)
	content, _, err = f.readList(ctx, origin.listPath())
	if err != nil {
		return nil, nil, fmt.Errorf("%s, and its copy cannot be read: %w", damage.Error(), err)
	}
	m, err = DecodeMetadata(content)
	return m, damage, err
}

// Load reads the version of the table that has this metadata file.
func (f *Folder) Load(ctx context.Context, path string) (*Table, error) {
	m, repaired, err := f.ReadMetadata(ctx, path)
	if err != nil {
		return nil, err
	}
	t := &Table{Metadata: m, Path: path, Repaired: repaired}
	t.Manifests, err = f.ReadList(ctx, m.Current())
	if damage, isDamage := errors.AsType[*Damage](err); isDamage && len(m.Snapshots) > 1 {
		t.Repaired = damage
		t.Manifests, err = f.rebuildList(ctx, t)
	}
	return t, err
}

// rebuildList derives the current manifests from those of the snapshot before. Only an append has rows that that one lacks. It has
// added one manifest, whose name is known.
func (f *Folder) rebuildList(ctx context.Context, t *Table) ([]Manifest, error) {
	manifests, err := f.ReadList(ctx, &t.Snapshots[len(t.Snapshots)-2])
	if err != nil || t.Current().Summary[operationKey] != string(Append) {
		return manifests, err
	}
	origin, _ := OriginOf(t.Path)
	path := origin.manifestPath(0, openSuffix)
	entries, size, err := f.readManifest(ctx, path)
	if err != nil {
		return nil, err
	}
	return append(manifests, describeManifest(f.urlOf(path), size, t.Current(), entries)), nil
}
