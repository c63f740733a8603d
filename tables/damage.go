package tables

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// maxListed limits the files that a table's Damage field lists. The state stores that field as a string with one line for each missing or
// corrupt file.
const maxListed = 6

// isDamage reports whether err describes a missing or corrupt file.
func isDamage(err error) bool { return errors.As(err, new(*iceberg.Damage)) }

// describeDamage formats missing or corrupt files for a table's Damage field.
func describeDamage(all []*iceberg.Damage) string {
	var lines []string
	for _, d := range all[:min(len(all), maxListed)] {
		lines = append(lines, strings.ToValidUTF8(d.Error(), ""))
	}
	if len(all) > maxListed {
		lines = append(lines, fmt.Sprintf("and %d more", len(all)-maxListed))
	}
	return strings.Join(lines, "\n")
}

// withDamage adds a file to the value of a Damage field, unless the file is already listed or the list is full.
func withDamage(text string, d *iceberg.Damage) string {
	if strings.Contains(text, d.Path) || strings.Count(text, "\n") >= maxListed-1 {
		return text
	}
	return strings.TrimSpace(text + "\n" + describeDamage([]*iceberg.Damage{d}))
}

// withoutFile removes a file from the value of a Damage field.
func withoutFile(text, path string) string {
	lines := slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return strings.HasPrefix(line, path+" ") })
	return strings.Join(lines, "\n")
}

// anySize stands for the size of a manifest list, which is not recorded.
const anySize = -1

// check compares a table's current snapshot, and the manifest lists of the earlier snapshots, with the table's directory. The result lists
// the missing or corrupt files. For a data file, check compares only the size, unless t.Damage already lists the file. Such a file is
// downloaded and verified.
func check(ctx context.Context, folder *iceberg.Folder, t *ops.TableInfo) (damaged []*iceberg.Damage, _ error) {
	if t.Metadata == "" {
		return nil, nil
	}
	// collect records a missing or corrupt file, and returns any other error.
	collect := func(err error) error {
		if damage, ok := errors.AsType[*iceberg.Damage](err); ok {
			damaged = append(damaged, damage)
			return nil
		}
		return err
	}
	table, err := folder.Load(ctx, t.Metadata)
	// If this process looks in another location than the table's, a failed load does not prove that a file is lost.
	if err != nil && t.Location != folder.URL {
		return nil, explainLoad(folder, t, err)
	}
	if err != nil {
		err = collect(err)
		return damaged, err
	}
	// Load has rebuilt a lost metadata file or manifest list in memory, but the stored file is still missing or corrupt.
	if table.Repaired != nil {
		damaged = append(damaged, table.Repaired)
	}
	sizes := map[string]int64{}
	for i := range table.Snapshots[:len(table.Snapshots)-1] {
		sizes[folder.ListPath(&table.Snapshots[i])] = anySize
	}
	for i := range table.Manifests {
		entries, err := folder.ReadManifest(ctx, &table.Manifests[i])
		if err := collect(err); err != nil {
			return nil, err
		}
		for _, e := range entries {
			sizes[e.File.Path] = e.File.Bytes
		}
	}
	err = checkDataFiles(ctx, folder, sizes, t.Damage, collect)
	return damaged, err
}

// checkDataFiles lists the directory, and calls collect for each file in sizes (the expected size by path) that is missing or has the wrong
// size. named is the table's Damage field. The files listed in named are also downloaded and verified.
func checkDataFiles(ctx context.Context, folder *iceberg.Folder, sizes map[string]int64, named string, collect func(error) error) error {
	var failure error
	err := folder.List(ctx, func(o objectstore.Object) bool {
		size, isLive := sizes[o.Key]
		delete(sizes, o.Key)
		switch {
		case isLive && size != o.Size && size != anySize:
			failure = collect(&iceberg.Damage{Path: o.Key, Err: fmt.Errorf("it has %d bytes instead of %d", o.Size, size)})
		case isLive && strings.Contains(named, o.Key):
			failure = collect(verify(ctx, folder, o))
		}
		return failure == nil
	})
	if err := errors.Join(err, failure); err != nil {
		return err
	}
	for _, path := range slices.Sorted(maps.Keys(sizes)) {
		_ = collect(&iceberg.Damage{Path: path, Err: objectstore.ErrNotFound}) // collect returns nil for a Damage
	}
	return nil
}

// verify downloads a file, and returns an *iceberg.Damage if the content is corrupt.
func verify(ctx context.Context, folder *iceberg.Folder, o objectstore.Object) error {
	content, err := folder.Read(ctx, o.Key, o.Size)
	if err != nil {
		return err
	}
	if err := iceberg.CheckFile(o.Key, content); err != nil {
		return &iceberg.Damage{Path: o.Key, Err: err}
	}
	return nil
}
