package main

import (
	"bufio"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLostObjectsAreRepairedOrGivenUp(t *testing.T) {
	t.Parallel()
	objects := t.TempDir()
	copied := t.TempDir()
	ownStore := "--object.store.url=file://" + objects
	node := startDev(t, filepath.Join(t.TempDir(), "data"), ownStore, "--archive.enable=true", "--kafka.listen.addr=127.0.0.1:0")
	at := "--endpoints=" + node.URL()
	mustRun(t, "topic", "create", "orders", "--partitions=1", "--config=diskless.latency=bucket", at)
	for _, value := range []string{"first", "second", "third"} {
		require.Zero(t, run(t.Context(), []string{"topic", "produce", "orders", at}, strings.NewReader(value), io.Discard, io.Discard))
	}
	mustRun(t, "worker", "run", "archiver", at)
	mustRun(t, "archive", "mirror", "--once", "--interval=10ms", "--target=file://"+copied, ownStore)
	paths, err := filepath.Glob(objects + "/*/*-*/0*")
	require.NoError(t, err)
	require.Len(t, paths, 3)
	flip := func(path string) {
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		content[len(content)-2] ^= 1
		require.NoError(t, os.WriteFile(path, content, 0o600))
	}
	require.NoError(t, os.Remove(paths[0]))
	flip(paths[1])
	flip(strings.Replace(paths[1], objects, copied, 1))

	repair := []string{"archive", "repair", "--from=file://" + copied, ownStore, at}
	swapped := cpnode(t, "archive", "repair", "--from=file://"+objects, "--object.store.url=file://"+copied, at)
	require.Contains(t, swapped.stderr, "is a mirror's copy")
	require.Contains(t, cpnode(t, append(repair, "--dry-run")...).stdout, "would repair 1,")
	require.NoFileExists(t, paths[0])
	require.Contains(t, mustRun(t, repair...), "repaired 1,")
	left := cpnode(t, append(repair, "--read-data")...)
	require.Equal(t, exitFailed, left.code)
	require.Contains(t, left.stdout, "(topic orders, partition 0, offsets 1 to 1); its copy is damaged")
	require.Contains(t, left.stdout, "files give-up")
	elsewhere := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(elsewhere, "unrelated"), nil, 0o600))
	mistaken := cpnode(t, "archive", "repair", "--from=file://"+elsewhere, "--read-data", ownStore, at)
	require.Contains(t, mistaken.stdout, "is not a mirror's copy of this cluster")
	require.NotContains(t, mistaken.stdout, "give-up")
	mustRun(t, "archive", "verify", ownStore)
	require.Equal(t, exitFailed, cpnode(t, "archive", "verify", "--read-data", ownStore).code)

	giveUp := []string{"files", "give-up", "--read-data", ownStore, at}
	unconfirmed := cpnode(t, giveUp...)
	require.NotEqual(t, exitOK, unconfirmed.code)
	require.Contains(t, unconfirmed.stderr, "topic orders, partition 0, offsets 1 to 1")
	mustRun(t, append(giveUp, "--yes")...)
	mustRun(t, "worker", "run", "archiver", at)
	mustRun(t, "archive", "verify", "--read-data", ownStore)
	require.Equal(t, "first\nthird\n", mustRun(t, "topic", "consume", "orders", "--exit", at))
}

func TestGivingUpRefusesAnObjectThatTheCopyHas(t *testing.T) {
	t.Parallel()
	objects := t.TempDir()
	copied := t.TempDir()
	ownStore := "--object.store.url=file://" + objects
	require.Contains(t, cpnode(t, "config", "validate", "--node-id=a", ownStore, "--repair.copy.url=file://"+objects).stderr,
		"repair.copy.url: file://"+objects)
	node := startDev(t, filepath.Join(t.TempDir(), "data"), ownStore, "--archive.enable=true", "--kafka.listen.addr=127.0.0.1:0",
		"--repair.copy.url=file://"+copied)
	at := "--endpoints=" + node.URL()
	mustRun(t, "topic", "create", "orders", "--partitions=1", "--config=diskless.latency=bucket", at)
	require.Zero(t, run(t.Context(), []string{"topic", "produce", "orders", at}, strings.NewReader("first"), io.Discard, io.Discard))
	mustRun(t, "worker", "run", "archiver", at)
	mustRun(t, "archive", "mirror", "--once", "--interval=10ms", "--target=file://"+copied, ownStore)
	paths, err := filepath.Glob(objects + "/*/*-*/0*")
	require.NoError(t, err)
	require.Len(t, paths, 1)
	require.NoError(t, os.Truncate(paths[0], 10))

	giveUp := []string{"files", "give-up", "--yes", ownStore, at}
	refused := cpnode(t, giveUp...)
	require.Equal(t, exitFailed, refused.code)
	require.Contains(t, refused.stdout, "is intact in the copy of repair.copy.url")
	require.Contains(t, mustRun(t, append(giveUp, "--force")...), "gave up the lost records of 1 object")
}

func TestConsumeReportsAnUnreadableOffsetAndWaits(t *testing.T) {
	t.Parallel()
	objects := t.TempDir()
	dataDir := filepath.Join(t.TempDir(), "data")
	flags := []string{"--object.store.url=file://" + objects, "--kafka.listen.addr=127.0.0.1:0", "--fetch.cache.max.bytes=0"}
	at := "--endpoints=" + startDev(t, dataDir, flags...).URL()
	mustRun(t, "topic", "create", "orders", "--partitions=1", "--config=diskless.latency=bucket", at)
	require.Zero(t, run(t.Context(), []string{"topic", "produce", "orders", at}, strings.NewReader("first"), io.Discard, io.Discard))
	paths, err := filepath.Glob(objects + "/*/*-*/0*")
	require.NoError(t, err)
	require.Len(t, paths, 1)
	hidden := filepath.Join(t.TempDir(), "object")
	require.NoError(t, os.Rename(paths[0], hidden))

	warnings, stderr := io.Pipe()
	var stdout strings.Builder
	exited := make(chan int, 1)
	go func() {
		defer stderr.Close()
		exited <- run(t.Context(), []string{"topic", "consume", "orders", "--exit", at}, strings.NewReader(""), &stdout, stderr)
	}()
	warning, err := bufio.NewReader(warnings).ReadString('\n')
	require.NoError(t, err)
	require.Contains(t, warning, "cannot read offset 0 of partition 0 (KAFKA_STORAGE_ERROR)")

	require.NoError(t, os.Rename(hidden, paths[0]))
	more, err := io.ReadAll(warnings)
	require.NoError(t, err)
	require.Empty(t, string(more))
	require.Equal(t, exitOK, <-exited)
	require.Equal(t, "first\n", stdout.String())
}
