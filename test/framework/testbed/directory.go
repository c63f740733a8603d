package testbed

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
)

// OpenDirectory returns a directory store whose objects are dated by the bed's clock. A test needs it if the age of an object
// matters, because the file system dates files by the real clock.
func (b *Bed) OpenDirectory(dir string) objectstore.Store {
	b.Helper()
	directory, err := objectstore.OpenDirectory(dir)
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, directory.Close()) })
	return datedDirectory{directory, dir}
}

type datedDirectory struct {
	*objectstore.Directory
	dir string
}

// Put implements objectstore.Store.
func (d datedDirectory) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if err := d.Directory.Put(ctx, key, body, size); err != nil {
		return err
	}
	err := os.Chtimes(filepath.Join(d.dir, key), time.Time{}, time.Now())
	if errors.Is(err, fs.ErrNotExist) { // it has been deleted already
		return nil
	}
	return err
}
