package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func TestFilesListShowsWhatIsAlive(t *testing.T) {
	t.Parallel()
	w := newObjectsWorld(t)
	e := "--endpoints=" + w.URL()
	mustRun(t, "topic", "create", "orders", "--partitions=2", e)
	_, err := w.client.CommitFile(t.Context(), &ops.CommitFileRequest{ObjectKey: "shared", FileSize: 400, Batches: []ops.CommitBatch{
		ops.PlainBatch(demoOrders.id, 0, 1).At(0, 300), ops.PlainBatch(demoOrders.id, 1, 1).At(300, 100)}})
	require.NoError(t, err)
	w.commit("whole")
	mustRun(t, "topic", "delete-records", "orders", "--before=0=1", "--yes", e)
	require.Regexp(t, `shared .* 100 B \(25%\)\n.*whole .* 512 B \(100%\)\nalive: 612 B \(67%\) of 912 B\n`,
		mustRun(t, "files", "list", "--alive", e))
	require.Regexp(t, `"batch_count": ?1,\s*"alive_bytes": ?100\b`, mustRun(t, "files", "list", "--alive", "--limit=1", "-o=json", e))
}

func TestRestoreLooksForItsObjects(t *testing.T) {
	t.Parallel()
	w := newObjectsWorld(t)
	for _, key := range []string{"fine", "gone", "short"} {
		w.put(key, 512, 0)
		w.commit(key)
	}
	file := filepath.Join(t.TempDir(), "state.cpnode")
	mustRun(t, "backup", file, "--endpoints="+w.URL())
	var dir string
	restore := func(flags ...string) []string {
		dir = filepath.Join(t.TempDir(), "my data")
		return append([]string{"restore", file, "--data-dir", dir, "--node-id", "n1"}, flags...)
	}
	objects := []string{"--object.store.type", "directory", "--object.store.directory", w.dir}
	said := mustRun(t, restore(objects...)...)
	require.Contains(t, said, "objects: 3 needed, none missing\n")
	require.Contains(t, said, " --data-dir '"+dir+"' ")
	require.Contains(t, said, " --object.store.directory "+w.dir+" --object.store.type directory\n")
	settings := filepath.Join(t.TempDir(), "cpnode.yaml")
	require.NoError(t, os.WriteFile(settings, []byte("object.store.url: file://"+w.dir+"\n"), 0o600))
	require.Regexp(t, `\nnext: .* --raft-addr \S+ --object.store.url file://`+w.dir+`\n$`, mustRun(t, restore("--config", settings)...))
	require.Regexp(t, `(?s)3 needed, NOT CHECKED.*until its hold ends`, mustRun(t, restore()...))
	require.Equal(t, exitUsage, cpnode(t, restore(objects[:2]...)...).code)
	require.NoDirExists(t, dir)

	require.NoError(t, os.Remove(filepath.Join(w.dir, "gone")))
	w.put("short", 1, 0)
	r := cpnode(t, restore(objects...)...)
	require.Equal(t, exitFailed, r.code)
	require.Regexp(t, `(?s)3 needed, 2 MISSING.*\n  gone\n  short\n.*the time until a restore.\nnext: `, r.stdout)
	require.Contains(t, mustRun(t, "check", dir), "clean")
}

func TestLeaderCountsOrphans(t *testing.T) {
	t.Parallel()
	w := &objectsWorld{t: t, dir: t.TempDir()}
	w.put("old", 10, 25*time.Hour)
	w.put("young", 20, time.Hour)
	n := startDev(t, filepath.Join(t.TempDir(), "data"), "--object.store.type=directory", "--object.store.directory="+w.dir)
	mustRun(t, "worker", "run", "orphan-scanner", "--endpoints="+n.URL())
	require.Contains(t, metricsPage(t, n), "cpnode_orphan_scanner_orphan_bytes 10\n")
	require.Subset(t, w.keys(), []string{"old", "young"}, "the scanner deletes nothing")
}
