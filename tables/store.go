package tables

import (
	"context"

	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// Store is the object store that holds the tables, with one directory for each table.
type Store struct {
	Objects objectstore.Store
	// URL is the location of the store, as query engines address it.
	URL string
}

func (s Store) folderOf(t *ops.TableInfo) *iceberg.Folder {
	return iceberg.NewFolder(s.Objects, s.URL, t.Folder)
}

// Check compares the current snapshot of a table with the table's directory, and describes each missing or corrupt file.
func (s Store) Check(ctx context.Context, t *ops.TableInfo) (damage []string, _ error) {
	damaged, err := check(ctx, s.folderOf(t), t)
	for _, d := range damaged {
		damage = append(damage, d.Error())
	}
	return damage, err
}

// CheckMetadata is a fast variant of Check that skips the data files. The result describes the first missing or corrupt file, if any.
func (s Store) CheckMetadata(ctx context.Context, t *ops.TableInfo) (damage string, _ error) {
	err := s.folderOf(t).CheckMetadata(ctx, t.Metadata)
	if isDamage(err) {
		return err.Error(), nil
	}
	return "", err
}

// ReadMetadata returns a table's current metadata in Iceberg's standard format, with only the current snapshot.
func (s Store) ReadMetadata(ctx context.Context, t *ops.TableInfo) ([]byte, error) {
	metadata, _, err := s.folderOf(t).ReadMetadata(ctx, t.Metadata)
	if err != nil {
		return nil, err
	}
	return metadata.WithoutHistory().Encode()
}
