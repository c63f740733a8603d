package archive_test

import (
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive"
	internalrestore "github.com/cpnode/cpnode/cmd/cpnode/restore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// recoverCopy stops n, recovers a copy of n's data directory, and starts n again.
func recoverCopy(t *testing.T, n *node) (restarted *node, recovered server.Config) {
	require.NoError(t, n.Close())
	recovered = configOf(t, n.objects.another())
	require.NoError(t, os.CopyFS(recovered.Node.DataDir, os.DirFS(n.config.Node.DataDir)))
	peers := []raftnode.Peer{{ID: "a", Addr: recovered.Node.RaftAddr}}
	_, err := raftnode.RecoverDir(t.Context(), store.Child{}, recovered.Node.DataDir, peers, false)
	require.NoError(t, err)
	return start(t, n.config), recovered
}

// setOther changes the lineage of a stopped node to what release 0.3.0 wrote.
func setOther(t *testing.T, c server.Config, other string) {
	changeLineage(t, c, func(l *store.Lineage) { l.Other = other })
}

func changeLineage(t *testing.T, c server.Config, change func(*store.Lineage)) {
	s, err := store.Open(filepath.Join(c.Node.DataDir, datadir.StateFile), store.Options{})
	require.NoError(t, err)
	require.NoError(t, s.Update(func(tx *store.WriteTx) error {
		lineage, err := tx.Lineage()
		require.NoError(t, err)
		change(&lineage)
		return tx.SetLineage(lineage)
	}))
	require.NoError(t, s.Close())
}

func TestRecoveryFromAStaleDiskLeavesTheArchiveAlone(t *testing.T) {
	for _, when := range []string{"before", "during the claim"} {
		t.Run("archived "+when, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				objects := newBucket()
				old, c := recoverCopy(t, startOwner(t, objects))
				if when == "before" {
					old.archiveWrites(1)
				} else {
					c.Objects.(*view).hook(func(verb, key string) error {
						if verb == "put" && strings.Contains(key, "/owners/") {
							old.archiveWrites(1)
						}
						return nil
					})
				}
				stale := start(t, c)
				require.Equal(t, store.ArchiveReadOnly, stale.state())
				require.Equal(t, old.id(), stale.status().Owner)
				stale.mustRun("file-cleaner")
				if when == "before" {
					require.Zero(t, stale.objects.putCount(""))
				}
				require.EqualValues(t, 1, startRestored(t, objects.another(), archive.RestoreOptions{}).highWatermark())
			})
		})
	}
}

// A deposed leader's log may be longer than the archive, with entries that were never committed.
func TestArchiveOfALaterTermIsAhead(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		n := startOwner(t, newBucket())
		n.archiveWrites(1)
		at := n.meta()
		require.Greater(t, at.AppliedTerm, uint64(1))
		for log, want := range map[store.RestoreOrigin]bool{
			{Term: at.AppliedTerm, Index: at.AppliedIndex}:           false,
			{Term: at.AppliedTerm, Index: at.AppliedIndex - 1}:       true,
			{Term: at.AppliedTerm - 1, Index: at.AppliedIndex + 100}: true,
			{Term: at.AppliedTerm + 1, Index: at.AppliedIndex + 1}:   false,
		} {
			log.ClusterID = n.id()
			ahead, _, err := archive.Ahead(t.Context(), n.objects, log)
			require.NoError(t, err)
			require.Equal(t, want, ahead, log)
		}
	})
}

func TestDirectoriesOfAnEarlierReleaseKeepTheirMeaning(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		production := startOwner(t, newBucket())
		drill := restoreFile(t, production)
		setOther(t, drill, "")
		require.Equal(t, store.ArchiveReadOnly, start(t, drill).state())

		production, recovered := recoverCopy(t, production)
		require.NoError(t, production.Close())
		setOther(t, recovered, production.id())
		require.Equal(t, store.ArchiveOwned, start(t, recovered).state())
	})
}

func TestRestoredFileIsReadOnlyUntilItOwnsThePrefix(t *testing.T) {
	for _, wasUnclaimed := range []bool{false, true} {
		t.Run(fmt.Sprint("left unclaimed by an earlier release: ", wasUnclaimed), func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				production := startOwner(t, newBucket())
				theirs := production.mustWrite()
				production.mustRun("archiver")
				c := restoreFile(t, production)
				if wasUnclaimed {
					changeLineage(t, c, func(l *store.Lineage) { *l = store.Lineage{LeaderEpoch: l.LeaderEpoch, Other: production.id()} })
				}
				c.Objects = &view{Store: &slowStore{Store: production.objects.Store, perObject: 100 * time.Millisecond}}
				restored := launch(t, c)
				require.Error(t, restored.writeAsFirstThing())
				restored.awaitReady()
				requireReadOnly(t, restored.writeAsFirstThing())
				restored.deleteRecords()
				restored.mustRun("file-cleaner")
				require.True(t, restored.exists(theirs))
				due, err := restored.Plane().GetFilesToDelete(t.Context(), &ops.GetFilesToDeleteRequest{MarkedBefore: math.MaxInt64})
				require.NoError(t, err)
				require.Empty(t, due.Files, "other cleaners obey too")
				require.Zero(t, restored.objects.putCount(restored.id()))
				require.Equal(t, []string{"read-only", production.id()}, []string{restored.status().State, restored.status().Owner})

				require.ErrorContains(t, restored.claim(), "is running at")
				production.mustRun("archiver")
				require.NoError(t, production.Close())
				if wasUnclaimed {
					require.ErrorContains(t, restored.claim(), "by an earlier release")
					return
				}
				require.NoError(t, restored.claim())
				restored.mustWrite()
				restored.mustRun("archiver")
				restored.requireRestorable()
			})
		})
	}
}

func restoreFileReadOnly(t *testing.T, n *node) server.Config {
	return restoreBackup(t, n, func(from io.Reader, dir string, self raftnode.Peer) (raftnode.RestoreReport, error) {
		return datadir.RestoreReadOnly(from, dir, self, "")
	})
}

func TestVerifyBesideDeletionFindsNothing(t *testing.T) {
	for name, isRace := range map[string]func(verb, key string) bool{
		"of an object": func(verb, _ string) bool { return verb == "stat" },
		"of a segment": func(verb, key string) bool { return verb == "get" && strings.Contains(key, "/complete-") },
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				objects := newBucket()
				n := startOwner(t, objects, func(c *server.Config) { c.Archive.BaseSegments = 3 })
				n.archiveWrites(1)
				reader, raced, first := objects.another(), false, objects.keys(t, "/bases/")[0]
				reader.hook(func(verb, key string) error {
					if !raced && isRace(verb, key) {
						raced = true
						eventually(t, func() bool {
							n.mustWrite()
							n.deleteRecords()
							n.mustRun("file-cleaner")
							return !n.exists(first)
						}, "the first base is deleted")
					}
					return nil
				})
				v, err := internalrestore.Verify(t.Context(), archive.Source{Objects: reader})
				require.NoError(t, err)
				require.True(t, raced && v.Clean, v)
			})
		})
	}
}
