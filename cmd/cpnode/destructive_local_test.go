package main

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
)

// localTrials are for the destructive commands that act on files, where no endpoint can count or interrupt requests.
var localTrials = map[string]struct{ wrongCluster, interruption func(*testing.T) }{
	"restore":        {restoreOfAnotherCluster, interruptRestore},
	"archive end":    {endOfAnotherCluster, interruptEnd},
	"recover":        {recoverOfAnotherCluster, interruptRecover},
	"profile delete": {changesOnlyItsProfile("profile delete prod"), interruptProfileChange("profile delete prod")},
	"profile set":    {changesOnlyItsProfile("profile set prod --user ada"), interruptProfileChange("profile set prod --user ada")},
}

func TestLocalDestructiveCommands(t *testing.T) { // not in parallel: it sets variables
	for verb, trials := range localTrials {
		t.Run(verb+"/wrong cluster", trials.wrongCluster)
		t.Run(verb+"/interruption", trials.interruption)
	}
}

// interruptAtQuestion presses Ctrl-C at the confirmation, whose answer is already typed. It returns what was printed.
func interruptAtQuestion(t *testing.T, args ...string) string {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	out := &questionWatcher{onQuestion: interrupt}
	require.Equal(t, exitInterrupted, run(ctx, args, strings.NewReader("yes\n"), out, out), out.String())
	require.Contains(t, out.String(), "interrupted; nothing was changed")
	return out.String()
}

// interruptWhileReading turns a file into a pipe, and presses Ctrl-C once the command has opened it. Then it gets the content.
func interruptWhileReading(t *testing.T, path string, args ...string) {
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.Remove(path))
	require.NoError(t, syscall.Mkfifo(path, 0o600))
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	go func() {
		pipe, err := os.OpenFile(path, os.O_WRONLY, 0)
		interrupt()
		if err == nil {
			_, _ = pipe.Write(content) // the command may stop reading
			_ = pipe.Close()
		}
	}()
	var out bytes.Buffer
	require.Equal(t, exitInterrupted, run(ctx, args, strings.NewReader(""), &out, &out), out.String())
	require.Contains(t, out.String(), "interrupted; nothing was changed")
}

func ownersOf(t *testing.T, dir string) []archive.Owner {
	objects, err := objectstore.OpenDirectory(dir)
	require.NoError(t, err)
	defer objects.Close()
	owners, err := archive.Owners(t.Context(), objects)
	require.NoError(t, err)
	return owners
}

func restoreArgs(objects, dir string) []string {
	return []string{"restore", "--from-bucket", "--force", "--node-id=a", "--data-dir=" + dir, "--object.store.url=file://" + objects}
}

func restoreOfAnotherCluster(t *testing.T) {
	objects, _ := archivedCluster(t)
	owners, otherDir, otherID := ownersOf(t, objects), stoppedDev(t), strings.Repeat("a", 32)
	r := cpnode(t, append(restoreArgs(objects, t.TempDir()), "--yes", "--cluster", otherID)...)
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, otherID)

	before := mustRun(t, "check", otherDir)
	require.Equal(t, exitFailed, cpnode(t, append(restoreArgs(objects, otherDir), "--yes")...).code)
	require.Equal(t, before, mustRun(t, "check", otherDir))

	require.Contains(t, cpnode(t, restoreArgs(objects, t.TempDir())...).stderr, "Cluster "+owners[0].ClusterID+": Take over the prefix")
	require.Equal(t, owners, ownersOf(t, objects))
}

func interruptRestore(t *testing.T) {
	objects, _ := archivedCluster(t)
	owners, dir := ownersOf(t, objects), t.TempDir()
	interruptAtQuestion(t, restoreArgs(objects, dir)...)
	require.Equal(t, owners, ownersOf(t, objects))

	backup := filepath.Join(t.TempDir(), "backup")
	mustRun(t, "backup", backup, "--endpoints", startDev(t, filepath.Join(t.TempDir(), "data")).URL())
	interruptWhileReading(t, backup, "restore", backup, "--node-id=a", "--data-dir="+dir)
	mustRun(t, append(restoreArgs(objects, dir), "--yes")...) // neither has left anything in the way
}

func recoverOfAnotherCluster(t *testing.T) {
	dir, other := stoppedDev(t), stoppedDev(t)
	var found []raftnode.RecoverReport
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "recover", dir, "--dry-run", "-o=json")), &found))
	before := mustRun(t, "check", dir) + mustRun(t, "check", other)
	require.Equal(t, exitUsage, cpnode(t, "recover", dir, other, "--yes").code)
	require.Contains(t, cpnode(t, "recover", dir).stderr, "Cluster "+found[0].ClusterID+": Create a new cluster")
	require.Equal(t, before, mustRun(t, "check", dir)+mustRun(t, "check", other))
}

func interruptRecover(t *testing.T) {
	dir := stoppedDev(t)
	before := mustRun(t, "check", dir)
	interruptAtQuestion(t, "recover", dir)
	require.Equal(t, before, mustRun(t, "check", dir))
}

// changesOnlyItsProfile runs a line that names prod, while everything else selects staging.
func changesOnlyItsProfile(line string) func(*testing.T) {
	return func(t *testing.T) {
		ownProfiles(t)
		typing(t, exitOK, "", "profile set prod --endpoints http://127.0.0.1:1")
		typing(t, exitOK, "", "profile set staging --endpoints http://127.0.0.1:2")
		typing(t, exitOK, "", "profile use staging")
		t.Setenv("CPNODE_PROFILE", "staging")
		t.Setenv("CPNODE_ENDPOINTS", "http://127.0.0.1:2")
		_, before, err := connection.ReadProfiles()
		require.NoError(t, err)
		typing(t, exitOK, "", line)
		_, after, err := connection.ReadProfiles()
		require.NoError(t, err)
		require.Equal(t, "staging", after.Current)
		require.Equal(t, before.Profiles["staging"], after.Profiles["staging"])
		require.NotEqual(t, before.Profiles["prod"], after.Profiles["prod"])
		require.NotContains(t, after.Profiles["prod"].Endpoints, "http://127.0.0.1:2")
	}
}

func interruptProfileChange(line string) func(*testing.T) {
	return func(t *testing.T) {
		path := ownProfiles(t)
		typing(t, exitOK, "", "profile set prod --endpoints http://127.0.0.1:1")
		interruptWhileReading(t, path, strings.Fields(line)...)
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Equal(t, os.ModeNamedPipe, info.Mode().Type(), "a change would have replaced the file")
	}
}
