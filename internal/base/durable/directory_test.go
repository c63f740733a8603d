package durable_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/durable"
)

func TestMake(t *testing.T) {
	dir := t.TempDir()
	root, err := os.OpenRoot(dir)
	require.NoError(t, err)
	defer root.Close()
	for range 2 { // again does nothing
		require.NoError(t, durable.Make(root, "a/b/c"))
		require.NoError(t, durable.Make(durable.Machine, filepath.Join(dir, "d/e")))
	}
	require.DirExists(t, filepath.Join(dir, "a/b/c"))
	require.DirExists(t, filepath.Join(dir, "d/e"))
	require.ErrorIs(t, durable.Sync(root, "none"), os.ErrNotExist)
}
