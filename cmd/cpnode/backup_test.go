package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

// A backup of a running node is whole, is that node's state, and is never half there.
func TestBackupOfARunningNode(t *testing.T) {
	t.Parallel()
	n := startDev(t, filepath.Join(t.TempDir(), "data"))
	_, err := n.client.CreateTopics(t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: demoOrders.id, TopicName: "orders", NumPartitions: 3}}})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "state.cpnode")
	endpoint := "--endpoints=" + n.URL()
	var made backupOutput
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "backup", file, endpoint, "-o=json")), &made))
	require.NotZero(t, made.Index)
	out := mustRun(t, "check", file)
	require.Contains(t, out, "clean")
	require.Regexp(t, `logs +3 live`, out)
	left, err := os.ReadDir(filepath.Dir(file))
	require.NoError(t, err)
	require.Len(t, left, 1)

	restored(t, file, made)

	r := cpnode(t, "backup", file, endpoint)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "state.cpnode exists. Overwrite it? [y/N]")
	require.Contains(t, mustRun(t, "backup", file, endpoint, "--yes"), "everything up to index")

	through := cpnode(t, "backup", "-", endpoint)
	require.Equal(t, exitOK, through.code, through.stderr)
	require.Contains(t, through.stderr, "everything up to index")
	streamed := filepath.Join(t.TempDir(), "streamed")
	require.NoError(t, os.WriteFile(streamed, []byte(through.stdout), 0o600))
	require.Contains(t, mustRun(t, "check", streamed), "clean")
	r = cpnode(t, "dump", streamed)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "is a backup; dump needs a data directory, which")
	for _, path := range []string{os.DevNull, t.TempDir()} {
		r = cpnode(t, "backup", path, endpoint, "--yes")
		require.Equal(t, exitUsage, r.code)
		require.Contains(t, r.stderr, "is not a regular file")
	}

	require.Contains(t, mustRun(t, "backup", file, endpoint, "--yes", "--stale"), "everything up to index")

	n.Kill()
	before, err := os.ReadFile(file)
	require.NoError(t, err)
	r = cpnode(t, "backup", file, endpoint, "--yes")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "nothing is listening at")
	after, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, before, after)
	left, err = os.ReadDir(filepath.Dir(file))
	require.NoError(t, err)
	require.Len(t, left, 1)

	for name, damaged := range map[string][]byte{
		"cut": before[:len(before)-7], "longer": append(before[:len(before):len(before)], 0), "flipped": flipped(before, len(before)/2),
	} {
		path := filepath.Join(t.TempDir(), name)
		require.NoError(t, os.WriteFile(path, damaged, 0o600))
		r := cpnode(t, "check", path)
		require.Equal(t, exitFailed, r.code, name)
		require.Contains(t, r.stdout, "CORRUPT")
		dir := filepath.Join(t.TempDir(), "restored")
		r = cpnode(t, "restore", path, "--data-dir", dir, "--node-id", "dev")
		require.Equal(t, exitFailed, r.code, name)
		require.Contains(t, r.stderr, "cannot be restored")
		require.NoFileExists(t, filepath.Join(dir, "state.db"))
	}
}

func TestBackupKeepsItsObjects(t *testing.T) {
	t.Parallel()
	n := startDev(t, filepath.Join(t.TempDir(), "data"))
	endpoint, dir := "--endpoints="+n.URL(), t.TempDir()
	unheld := cpnode(t, "backup", filepath.Join(dir, "unheld"), "--keep=0", endpoint)
	require.Contains(t, unheld.stderr, "the backup has no hold")

	for days, flags := range map[time.Duration][]string{7: nil, 2: {"--keep=2d"}} {
		earliest := time.Now().Add(days * 24 * time.Hour).UnixMilli()
		r := cpnode(t, append([]string{"backup", filepath.Join(dir, "kept"), "--yes", endpoint, "-o=json"}, flags...)...)
		var made backupOutput
		require.NoError(t, json.Unmarshal([]byte(r.stdout), &made), r.stderr)
		require.GreaterOrEqual(t, made.CompleteUntil, earliest)
		require.LessOrEqual(t, made.CompleteUntil, time.Now().Add(days*24*time.Hour).UnixMilli())
		require.Regexp(t, `^complete until .*: the cluster keeps the backup's objects`, r.stderr)
	}

	require.Equal(t, exitFailed, cpnode(t, "backup", filepath.Join(dir, "missing", "file"), "--keep=2d", endpoint).code)
	for _, bad := range [][]string{{"--keep=2"}, {"--keep="}, {"--keep=2d", "--stale"}} {
		r := cpnode(t, append([]string{"backup", filepath.Join(dir, "bad"), endpoint}, bad...)...)
		require.Equal(t, exitUsage, r.code, bad)
		require.Contains(t, r.stderr, "--keep: ")
	}
	require.Equal(t, "released 2 holds\n", mustRun(t, "files", "release", "--yes", endpoint), "a failed backup leaves none")
}

// restored makes a node of a backup, which serves what the backup holds.
func restored(t *testing.T, file string, made backupOutput) {
	dir := filepath.Join(t.TempDir(), "restored")
	args := []string{"restore", file, "--data-dir", dir, "--node-id", "dev"}
	require.Contains(t, mustRun(t, args...), fmt.Sprintf("contains everything up to index %d", made.Index))
	require.Contains(t, mustRun(t, "check", dir), "clean")
	r := cpnode(t, args...)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "specify an empty or new directory")
	n := startDev(t, dir)
	found, err := n.client.ListTopics(t.Context(), &ops.ListTopicsRequest{Limit: 10})
	require.NoError(t, err)
	require.Equal(t, "orders", found.Topics[0].TopicName)
	n.Kill()
}

func flipped(data []byte, at int) []byte {
	out := append([]byte{}, data...)
	out[at] ^= 1
	return out
}

// backupOutput is a part of what `backup -o json` prints.
type backupOutput struct {
	Index         uint64 `json:"index"`
	CompleteUntil int64  `json:"complete_until"`
}
