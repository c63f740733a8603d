package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
)

// newProduction returns a stopped cluster with a record, whose archive has the address of its next start.
func newProduction(t *testing.T) (c *claimant, id string) {
	c = newClaimant(t)
	var err error
	c.config.Node.RaftAddr, err = loopback.FreeAddr()
	require.NoError(t, err)
	c.commit("a")
	return c, c.id()
}

func withoutForce(line string) string { return strings.Replace(line, " --force", "", 1) }

func TestRestoreFromBucketSparesARunningOwner(t *testing.T) {
	t.Parallel()
	prod, id := newProduction(t)
	copied := mirrorByHand(t, prod.bucket())
	prod.while(func(*server.Server, string) {
		for _, objects := range []string{prod.bucket(), copied} {
			runSteps(t, []step{{exitFailed, "", withoutForce(restoreLine(t, objects)), "was running at .* nothing was changed.* --force"}})
			require.Len(t, ownersOf(t, objects), 1)
		}
		require.NoFileExists(t, endMarker(prod.bucket(), id))
		typing(t, exitOK, "", restoreLine(t, prod.bucket()))
		require.FileExists(t, endMarker(prod.bucket(), id))
	})
}

func TestFailoverEndsTheSourceThatTheCopyRecords(t *testing.T) {
	t.Parallel()
	old, id := newProduction(t)
	line := withoutForce(restoreLine(t, mirrorByHand(t, old.bucket())))
	runSteps(t, []step{{exitOK, "", line, "(?s)waiting 15s.*the old cluster " + id + " is ended"}})
	old.requireEnds("has taken over", nil)
}

func TestRestoreOfAFileTakesOverOnlyFromAStoppedOwner(t *testing.T) {
	t.Parallel()
	prod, id := newProduction(t)
	unrelated, _ := newProduction(t)
	file := filepath.Join(t.TempDir(), "backup")
	restoreOn := func(owner *claimant, flags, output string) *claimant {
		c := newClaimant(t)
		c.config.ObjectStore = owner.config.ObjectStore
		line := "restore " + file + " --node-id a --data-dir " + c.config.Node.DataDir + " --object.store.url file://" + owner.bucket()
		runSteps(t, []step{{exitOK, "", line + flags, output}})
		return c
	}
	requireState := func(c *claimant, want store.ArchiveState) {
		c.while(func(s *server.Server, _ string) { require.Equal(t, want, s.Node().Lineage().Archive) })
	}
	prod.while(func(_ *server.Server, at string) {
		typing(t, exitOK, "", "backup "+file+at)
		requireState(restoreOn(prod, " --yes", "is read-only until .* was running at"), store.ArchiveReadOnly)
	})
	requireState(restoreOn(prod, " --force", "is read-only until .* not confirmed"), store.ArchiveReadOnly)
	requireState(restoreOn(unrelated, " --yes --force", "is read-only until .* has never owned"), store.ArchiveReadOnly)
	// This part of a base looks as if the owner had uploaded it during the restore.
	later := fmt.Sprintf("bases/%019d-%015d-%016x", 1, time.Now().Add(time.Hour).UnixMilli(), 1)
	later = filepath.Join(filepath.Dir(endMarker(prod.bucket(), id)), later)
	require.NoError(t, os.MkdirAll(later, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(later, "000000"), nil, 0o600))
	restoreOn(prod, " --yes --force", "is read-only until .* has run during this restore")
	require.NoError(t, os.RemoveAll(later))
	require.NoFileExists(t, endMarker(prod.bucket(), id))

	requireState(restoreOn(prod, " --yes", "the new cluster owns the prefix"), store.ArchiveOwned)
	require.FileExists(t, endMarker(prod.bucket(), id))
}

func TestFailoverFromAFileEndsTheSourceOrSaysSo(t *testing.T) {
	t.Parallel()
	old, id := newProduction(t)
	file := filepath.Join(t.TempDir(), "backup")
	old.while(func(_ *server.Server, at string) { typing(t, exitOK, "", "backup "+file+at) })
	copies := []string{mirrorByHand(t, old.bucket()), mirrorByHand(t, old.bucket()), mirrorByHand(t, old.bucket())}
	restoreOn := func(copied, flags, output string) *claimant {
		c := newClaimant(t)
		c.config.ObjectStore.Directory, c.config.ObjectStore.Prefix = copied, ""
		line := "restore " + file + " --node-id a --data-dir " + c.config.Node.DataDir + " --object.store.url file://" + copied
		runSteps(t, []step{{exitOK, "", line + flags, output}})
		return c
	}
	var drill *claimant
	old.while(func(*server.Server, string) {
		drill = restoreOn(copies[0], " --yes", "is read-only until .* was running at")
	})
	require.Len(t, ownersOf(t, copies[0]), 1)

	notEnded := "(?s)the old cluster " + id + " was NOT ended.* archive end --cluster " + id + " --object.store.url file://" + old.bucket()
	drill.while(func(s *server.Server, at string) {
		require.NoError(t, s.WaitReady(t.Context()))
		runSteps(t, []step{{exitOK, "", "archive claim --yes --force" + at, notEnded}})
	})
	require.NoError(t, os.Rename(old.bucket(), old.bucket()+"-unreachable"))
	restoreOn(copies[1], " --yes", notEnded)
	require.NoError(t, os.Rename(old.bucket()+"-unreachable", old.bucket()))
	require.NoFileExists(t, endMarker(old.bucket(), id))

	restored := restoreOn(copies[2], " --yes --force", "(?s)stops the mirror permanently.*the old cluster "+id+" is ended")
	restored.while(func(s *server.Server, _ string) {
		require.NoError(t, s.WaitReady(t.Context()))
		require.Equal(t, store.ArchiveOwned, s.Node().Lineage().Archive)
	})
	old.requireEnds("has taken over", nil)
}
