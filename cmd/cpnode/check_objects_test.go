package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/cmd/cpnode/objectcheck"
	"github.com/cpnode/cpnode/ops"
)

// objectsWorld is a node, and a directory of objects that differs from its files in every
// way.
type objectsWorld struct {
	*child
	t   *testing.T
	dir string
}

func newObjectsWorld(t *testing.T) *objectsWorld {
	w := &objectsWorld{startDev(t, filepath.Join(t.TempDir(), "data")), t, t.TempDir()}
	_, err := w.client.CreateTopics(t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: demoOrders.id, TopicName: "orders", NumPartitions: 1}}})
	require.NoError(t, err)
	return w
}

// put makes an object that is so old.
func (w *objectsWorld) put(key string, bytes int, age time.Duration) {
	path := filepath.Join(w.dir, key)
	require.NoError(w.t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(w.t, os.WriteFile(path, make([]byte, bytes), 0o600))
	require.NoError(w.t, os.Chtimes(path, time.Time{}, time.Now().Add(-age)))
}

func (w *objectsWorld) commit(key string) {
	batch := ops.PlainBatch(demoOrders.id, 0, 1).At(0, 512).Stamped(time.Now().UnixMilli())
	_, err := w.client.CommitFile(w.t.Context(), &ops.CommitFileRequest{ObjectKey: key, FileSize: 512, Batches: []ops.CommitBatch{batch}})
	require.NoError(w.t, err)
}

// check runs the verb with what a person types.
func (w *objectsWorld) check(typed string, args ...string) result {
	var stdout, stderr bytes.Buffer
	all := append([]string{
		"check", "--objects", "--endpoints", w.URL(), "--object.store.type=directory", "--object.store.directory=" + w.dir,
	}, args...)
	return result{run(w.t.Context(), all, strings.NewReader(typed), &stdout, &stderr), stdout.String(), stderr.String()}
}

func (w *objectsWorld) keys() (keys []string) {
	entries, err := os.ReadDir(w.dir)
	require.NoError(w.t, err)
	for _, e := range entries {
		keys = append(keys, e.Name())
	}
	return keys
}

// An operator finds what is wrong, and deletes orphans when that was confirmed.
func TestCheckObjects(t *testing.T) {
	t.Parallel()
	w := newObjectsWorld(t)
	r := w.check("", "--delete", "--yes")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "this cluster has no files")
	r = w.check("")
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Contains(t, r.stdout, "0 orphans")

	for _, key := range []string{"fine", "gone", "short"} {
		w.commit(key)
	}
	w.put("theirs", 10, 48*time.Hour)
	r = w.check("")
	require.Contains(t, r.stdout, "check the store", "an empty directory is most likely not mounted")
	require.NotContains(t, r.stdout, "delete-records")
	r = w.check("", "--delete", "--yes")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "none of this cluster's objects is in this store")
	require.Equal(t, []string{"theirs"}, w.keys())
	require.NoError(t, os.Remove(filepath.Join(w.dir, "theirs")))

	w.put("fine", 512, time.Hour)
	w.put("short", 511, 48*time.Hour)
	w.put("old-orphan", 10, 25*time.Hour)
	w.put("young-orphan", 20, time.Hour)
	r = w.check("", "-o", "json")
	require.Equal(t, exitFailed, r.code)
	var found objectcheck.Report
	require.NoError(t, json.Unmarshal([]byte(r.stdout), &found))
	require.False(t, found.Clean)
	kinds := map[string]string{}
	for _, f := range found.Findings {
		kinds[f.ObjectKey] = string(f.Kind)
	}
	require.Equal(t, map[string]string{"old-orphan": "orphan", "gone": "missing", "short": "size_differs"}, kinds)
	require.EqualValues(t, 2, found.Totals.YoungObjects)

	require.Equal(t, []objectcheck.LostRecords{{TopicID: demoOrders.id, TopicName: "orders", FirstOffset: 1, LastOffset: 1}}, found.Lost)

	r = w.check("", "--limit", "1")
	require.Regexp(t, `orders +0 +1 to 1\n`, r.stdout)
	require.Contains(t, r.stdout, " topic delete-records orders --before 0=2\n")
	require.Contains(t, r.stdout, "and 2 more: --limit 0 lists all")
	r = w.check("", "--delete", "--yes")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "is missing 1 of the cluster's objects")
	w.put("gone", 512, 0)
	r = w.check("n\n", "--delete")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "Delete 1 orphaned object (10 B) older than 24h0m0s from "+w.dir)
	require.Equal(t, []string{"fine", "gone", "old-orphan", "short", "young-orphan"}, w.keys())
	r = w.check("y\n", "--delete")
	require.Equal(t, exitFailed, r.code, "others are still wrong")
	require.Regexp(t, `orphan +old-orphan +10 +- +\S+ +deleted`, r.stdout)
	require.Equal(t, []string{"fine", "gone", "short", "young-orphan"}, w.keys())

	w.put("short", 512, 0)
	r = w.check("", "--delete", "--yes", "--older-than", "30m")
	require.Equal(t, exitOK, r.code, r.stdout)
	require.Equal(t, []string{"fine", "gone", "short"}, w.keys())

	require.Equal(t, "orders-0 starts at offset 2\n",
		mustRun(t, "topic", "delete-records", "orders", "--before=0=2", "--yes", "--endpoints="+w.URL()))
	r = cpnode(t, "topic", "delete-records", "orders", "--before=0=9,7=1", "--yes", "--endpoints="+w.URL())
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "orders-0: OFFSET_OUT_OF_RANGE\norders-7: UNKNOWN_TOPIC_OR_PARTITION\n")

	// What was deleted was fenced: a late commit of it is refused.
	_, err := w.client.CommitFile(t.Context(), &ops.CommitFileRequest{
		ObjectKey: "old-orphan", FileSize: 10, Batches: []ops.CommitBatch{ops.PlainBatch(demoOrders.id, 0, 1).At(0, 10)},
	})
	require.ErrorIs(t, err, &ops.Error{Code: ops.ObjectKeyFenced})
}

func TestCheckObjectsSaysWhatItNeeds(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args []string
		code int
		says string
	}{
		{nil, exitUsage, "object.store.type: no object store is configured"},
		{[]string{"--object.store.type=directory"}, exitUsage, "object.store.directory: is required"},
		{[]string{"--object.store.type=directory", "--object.store.directory=" + filepath.Join(t.TempDir(), "none")}, exitFailed,
			"no such file or directory: mount or create the directory"},
		{[]string{"--object.store.type=directory", "--object.store.directory=" + t.TempDir(), "--endpoints", "http://127.0.0.1:1"},
			exitFailed, "nothing is listening at"},
		{[]string{"dir"}, exitUsage, "does not accept dir"},
		{[]string{"--older-than=-1h"}, exitUsage, "--older-than"},
		{[]string{"--limit=-1"}, exitUsage, "--limit"},
	} {
		r := cpnode(t, append([]string{"check", "--objects"}, c.args...)...)
		require.Equal(t, c.code, r.code, "%v: %s", c.args, r.stderr)
		require.Contains(t, r.stderr, c.says)
	}
}

func TestObjectsOfOtherClustersAreNoOrphans(t *testing.T) {
	t.Parallel()
	w := newObjectsWorld(t)
	status, err := w.client.ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
	require.NoError(t, err)
	own, other, former := status.ClusterID, strings.Repeat("a", 32), strings.Repeat("b", 32)
	w.commit(former + "/restored")
	spared := []string{former + "/restored", other + "/1", "staging/" + other + "/1", "copy/" + own + "/1"}
	for _, key := range append(spared, own+"/1", former+"/1") {
		w.put(key, 512, 48*time.Hour)
	}

	r := w.check("", "--delete", "--yes")
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Contains(t, r.stdout, "skipped: 5 objects of other clusters ("+other+", "+former+", "+own+")")
	require.NoFileExists(t, filepath.Join(w.dir, own, "1"))
	require.FileExists(t, filepath.Join(w.dir, former, "1"))

	require.Equal(t, exitUsage, w.check("", "--former-cluster", "b").code)
	require.Equal(t, exitOK, w.check("", "--delete", "--yes", "--former-cluster", former).code)
	require.NoFileExists(t, filepath.Join(w.dir, former, "1"))
	for _, key := range spared {
		require.FileExists(t, filepath.Join(w.dir, key))
	}
}

// Objects that a copy of the cluster has written look orphaned to this one.
func TestCheckObjectsDeletesNothingIfTheArchiveHasAnotherHistory(t *testing.T) {
	t.Parallel()
	w := newObjectsWorld(t)
	status, err := w.client.ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
	require.NoError(t, err)
	w.commit("fine")
	w.put("fine", 512, time.Hour)
	w.put("newer", 10, 48*time.Hour)
	for name, reason := range map[string]string{
		"segments/0000000000000001000-0000000000000001001-000000000000001": "the archive has entries that are missing",
		"forked": "two copies of this cluster's data directories have run",
	} {
		key := ops.ArchivePrefix + status.ClusterID + "/" + name
		w.put(key, 1, 0)
		require.Contains(t, w.check("").stdout, "--delete is rejected: "+reason)
		r := w.check("", "--delete", "--yes")
		require.Equal(t, exitFailed, r.code)
		require.Contains(t, r.stderr, reason)
		require.FileExists(t, filepath.Join(w.dir, "newer"))
		require.NoError(t, os.Remove(filepath.Join(w.dir, key)))
	}
	require.Equal(t, exitOK, w.check("", "--delete", "--yes").code)
	require.NoFileExists(t, filepath.Join(w.dir, "newer"))
}

func TestCheckObjectsSparesTheNeighboursOfAPrefixWithoutASlash(t *testing.T) {
	t.Parallel()
	w := newObjectsWorld(t)
	status, err := w.client.ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
	require.NoError(t, err)
	orphan := "img" + status.ClusterID + "/1700000000000-0123456789abcdef/0000000001"
	foreign := []string{"img3/photo.png", "img/photo.png", "img.png"}
	w.commit("fine")
	for _, key := range append([]string{"imgfine", orphan}, foreign...) {
		w.put(key, 512, 48*time.Hour)
	}
	r := w.check("", "--object.store.prefix=img", "--delete", "--yes")
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Contains(t, r.stdout, "skipped: 3 foreign objects")
	for _, key := range foreign {
		require.FileExists(t, filepath.Join(w.dir, key))
		require.Regexp(t, `foreign +`+key+` .*skipped\n`, r.stdout)
	}
	require.FileExists(t, filepath.Join(w.dir, "imgfine"))
	require.NoFileExists(t, filepath.Join(w.dir, orphan))
}
