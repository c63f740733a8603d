package objectstore_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
)

// TestDirectoryStaysInside: neither keys nor links lead out of the directory.
func TestDirectoryStaysInside(t *testing.T) {
	t.Parallel()
	outside := t.TempDir()
	victim := filepath.Join(outside, "victim")
	require.NoError(t, os.WriteFile(victim, []byte("x"), 0o600))
	dir := filepath.Join(outside, "store")
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, os.Symlink(outside, filepath.Join(dir, "out")))
	require.NoError(t, os.Symlink(victim, filepath.Join(dir, "link")))
	s := openDirectory(t, dir)

	for _, key := range []string{"../victim", "a/../../victim", "/victim", victim, "./victim", "a//b", "a/", "..", ".", "a\x00b", "\xff", ".incoming/x", "out/victim"} {
		require.Error(t, s.Put(t.Context(), key, strings.NewReader("y"), 1), key)
		require.Error(t, s.Delete(t.Context(), []string{key})[0], key)
		_, err := s.Stat(t.Context(), key)
		require.Error(t, err, key)
		_, err = s.Get(t.Context(), key)
		require.Error(t, err, key)
		require.NotErrorIs(t, err, objectstore.ErrNotFound, key)
	}
	require.Empty(t, list(t, s, "", "", 10), "links are no objects")
	for _, prefix := range []string{"out/", "../", "./", "/", ".incoming/", "a\x00b/"} {
		require.Empty(t, list(t, s, prefix, "", 10), prefix)
	}
	require.NoError(t, s.Delete(t.Context(), []string{"link"})[0])
	_, err := os.Lstat(filepath.Join(dir, "link"))
	require.NoError(t, err)
	content, err := os.ReadFile(victim)
	require.NoError(t, err)
	require.Equal(t, "x", string(content))
}

// TestDirectoryUnfinished: what a crash left of a Put is no object, in nobody's way, and gone when it is old.
func TestDirectoryUnfinished(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, ".incoming"), 0o700))
	young, old := filepath.Join(dir, ".incoming", "young"), filepath.Join(dir, ".incoming", "old")
	for _, path := range []string{young, old} {
		require.NoError(t, os.WriteFile(path, []byte("half"), 0o600))
	}
	before := time.Now().Add(-25 * time.Hour)
	require.NoError(t, os.Chtimes(old, before, before))
	s := openDirectory(t, dir)
	put(t, s, "a", "x")
	require.Equal(t, []string{"a"}, list(t, s, "", "", 10))
	require.FileExists(t, young)
	require.NoFileExists(t, old)
}

// TestDirectoryPutAgain: a key that is taken gets the new content, and nothing is left beside.
func TestDirectoryPutAgain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := openDirectory(t, dir)
	for _, content := range []string{"first", "second"} {
		put(t, s, "a/b", content)
		stored, err := os.ReadFile(filepath.Join(dir, "a", "b"))
		require.NoError(t, err)
		require.Equal(t, content, string(stored))
	}
	left, err := os.ReadDir(filepath.Join(dir, ".incoming"))
	require.NoError(t, err)
	require.Empty(t, left)
}

// TestDirectoryPartialFailure: one key that cannot be removed fails alone.
func TestDirectoryPartialFailure(t *testing.T) {
	t.Parallel()
	if os.Getuid() == 0 {
		t.Log("root may remove anything: a link out of the store stands for what it may not")
	}
	dir := t.TempDir()
	require.NoError(t, os.Symlink(t.TempDir(), filepath.Join(dir, "bad")))
	s := openDirectory(t, dir)
	put(t, s, "a", "x")
	put(t, s, "b/c", "x")
	errs := s.Delete(t.Context(), []string{"a", "bad/x", "b/c"})
	require.NoError(t, errs[0])
	require.Error(t, errs[1])
	require.NoError(t, errs[2])
	require.Empty(t, list(t, s, "", "", 10))
}

// TestDeletedDirectoryHasNoMissingObjects replaces the directory with a copy, as an operator does who restores a backup.
func TestDeletedDirectoryHasNoMissingObjects(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "store")
	require.NoError(t, os.Mkdir(dir, 0o700))
	s := openDirectory(t, dir)
	put(t, s, "a/b", "x")
	require.NoError(t, os.CopyFS(dir+".copy", os.DirFS(dir)))
	require.NoError(t, os.RemoveAll(dir))
	require.NoError(t, os.Rename(dir+".copy", dir))

	_, statErr := s.Stat(t.Context(), "a/b")
	_, getErr := s.Get(t.Context(), "a/b")
	for request, err := range map[string]error{
		"stat":   statErr,
		"get":    getErr,
		"put":    s.Put(t.Context(), "a/c", strings.NewReader("y"), 1),
		"list":   s.List(t.Context(), "", "", func(objectstore.Object) bool { return true }),
		"delete": s.Delete(t.Context(), []string{"a/b"})[0],
	} {
		require.ErrorContains(t, err, "was deleted after this process opened it", request)
		require.Equal(t, objectstore.CauseNoBucket, objectstore.CauseOf(err), request)
		require.NotErrorIs(t, err, objectstore.ErrNotFound, request)
	}
	require.Equal(t, []string{"a/b"}, list(t, openDirectory(t, dir), "", "", 10))
}

func TestDirectoryListingDoesNotReadTheSiblingsOfItsPrefix(t *testing.T) {
	s := openDirectory(t, t.TempDir())
	allocationsWith := func(tables int) float64 {
		for i := range tables {
			require.NoError(t, s.Put(t.Context(), fmt.Sprintf("tables/%d/data", i), strings.NewReader("x"), 1))
		}
		return testing.AllocsPerRun(5, func() { require.Equal(t, []string{"tables/0/data"}, list(t, s, "tables/0/", "", 10)) })
	}
	const tables = 40
	alone := allocationsWith(1)
	require.Less(t, allocationsWith(tables), alone+tables)
}
