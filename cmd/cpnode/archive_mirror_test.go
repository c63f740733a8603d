package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAMirrorCopiesTablesFromAStoreOfTheirOwn(t *testing.T) {
	t.Parallel()
	objects := t.TempDir()
	lake := t.TempDir()
	archiveTable(t, objects, "file://"+lake)
	copied := t.TempDir()
	mirror := []string{"archive", "mirror", "--once", "--interval=10ms", "--target=file://" + copied}
	failed := cpnode(t, append(mirror, "--object.store.url=file://"+objects)...)
	require.Equal(t, exitFailed, failed.code)
	require.Contains(t, failed.stderr, "set table.store.url as the cluster has it")

	source := filepath.Join(t.TempDir(), "source.yaml")
	require.NoError(t, os.WriteFile(source, []byte("object.store.url: file://"+objects+"\ntable.store.url: file://"+lake+"\n"), 0o600))
	mirror = append(mirror, "--config", source)
	require.Contains(t, mustRun(t, mirror...), "the copy has cluster")
	files, err := filepath.Glob(copied + "/cpnode-archive/tables/*/data/*/*.parquet")
	require.NoError(t, err)
	require.Len(t, files, 1)
	require.Contains(t, mustRun(t, mirror...), "copied 0 objects")

	require.NoError(t, os.Remove(files[0]))
	removeMatching(t, lake+"/*/data/*/*.parquet")
	failed = cpnode(t, mirror...)
	require.Equal(t, exitFailed, failed.code)
	require.Contains(t, failed.stdout, "it LACKS 1 object")
}

func TestAMirrorRejectsMistakes(t *testing.T) {
	t.Parallel()
	source := "file://" + t.TempDir()
	target := "--target=file://" + t.TempDir()
	for want, args := range map[string][]string{
		"--target or --target-config: is required": nil,
		"overlaps the source":                      {"--target=" + source + "/copy"},
		"--window:":                                {target, "--window=0s"},
		"--rate:":                                  {target, "--rate=fast"},
		"--interval:":                              {target, "--interval=0s"},
	} {
		got := cpnode(t, append([]string{"archive", "mirror", "--once", "--object.store.url", source}, args...)...)
		require.Equal(t, exitUsage, got.code, want)
		require.Contains(t, got.stderr, want)
	}
}
