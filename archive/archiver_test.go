package archive_test

import (
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestEveryPointOfTheWindowHasItsDigest(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects, func(c *server.Config) { c.Archive.BaseSegments, c.ArchiveWindow = 3, time.Hour })
		type point struct {
			store.Meta
			at time.Time
		}
		var points []point
		for i := range 24 {
			if n.mustWrite(); i%5 == 4 {
				n.deleteRecords()
			}
			points = append(points, point{n.meta(), time.Now()})
			if n.nextMillisecond(); i%3 == 2 {
				n.mustRun("archiver")
				n.mustRun("file-cleaner")
			}
		}
		eventually(t, func() bool { return len(objects.keys(t, "/complete-")) > 1 }, "a base follows three segments")
		for _, p := range points {
			for _, from := range []archive.Source{{Objects: objects, ToIndex: p.AppliedIndex}, {Objects: objects, ToTime: p.at}} {
				reached, err := replay(t, from)
				require.NoError(t, err)
				require.Equal(t, []any{p.AppliedIndex, p.Digest.String()}, []any{reached.Index, reached.Digest})
			}
		}
		require.Len(t, objects.keys(t, n.id()+"/1"), 24, "nothing in the window is deleted")
	})
}

func TestChangesAreArchivedWithinTheIntervalAndIdlenessPutsNothing(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects, func(c *server.Config) {
			c.Archive.Interval, c.Node.CheckpointInterval = 10*time.Millisecond, time.Millisecond
		})
		n.mustWrite()
		// The state's index may be the index of a later checkpoint, which alone causes no upload. The state still has the digest from after
		// the write.
		written := n.meta().Digest.String()
		eventually(t, func() bool {
			reached, err := replay(t, archive.Source{Objects: objects})
			return err == nil && reached.Digest == written && uint64(n.status().ArchivedIndex) >= uint64(reached.Index)
		}, "archived without being asked")
		n.mustRun("file-cleaner")

		puts, looks := objects.putCount(""), make(chan struct{}, 1)
		objects.hook(func(verb, key string) error {
			if verb == "get" && strings.HasSuffix(key, "/ended") {
				select {
				case looks <- struct{}{}:
				default:
				}
			}
			return nil
		})
		for range 10 {
			_, err := n.Node().Propose(t.Context(), &ops.CheckpointDigest{})
			require.NoError(t, err)
			<-looks
		}
		n.mustRun("archiver")
		n.mustRun("file-cleaner")
		require.Equal(t, puts, objects.putCount(""))
		require.Zero(t, n.status().LagMs)
	})
}

func TestCloseArchivesTheLastChanges(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects)
		n.mustWrite()
		last := n.meta()
		require.NoError(t, n.Close())
		reached, err := replay(t, archive.Source{Objects: objects})
		require.NoError(t, err)
		require.Equal(t, last.Digest.String(), reached.Digest)
	})
}

func TestNothingIsDeletedWhileTheArchiveFails(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects)
		key := n.mustWrite()
		n.mustRun("archiver")
		needsKey := n.meta().AppliedIndex
		n.deleteRecords()
		for _, step := range [][2]string{{"put", "/segments/"}, {"put", "/floors/"}, {"get", "/ended"}} {
			objects.refuse(step[0], step[1])
			require.ErrorContains(t, n.run("file-cleaner"), "not deleted while the archive fails", step)
			due, err := n.Plane().GetFilesToDelete(t.Context(), &ops.GetFilesToDeleteRequest{MarkedBefore: math.MaxInt64})
			require.NoError(t, err)
			require.Empty(t, due.Files, "other cleaners obey the floor too")
			require.True(t, n.exists(key), step)
		}
		health, err := n.Plane().ClusterHealth(t.Context(), &api.ClusterHealthRequest{})
		require.NoError(t, err)
		require.True(t, slices.ContainsFunc(health.Findings,
			func(f api.Finding) bool { return strings.Contains(f.Cause, errRefused.Error()) }), health.Findings)

		objects.hook(nil)
		n.mustRun("file-cleaner")
		require.False(t, n.exists(key))
		_, err = replay(t, archive.Source{Objects: objects, ToIndex: needsKey})
		require.ErrorContains(t, err, "is below the floor")
		require.ErrorContains(t, err, "--to can restore index")
	})
}

// The floor goes by index, so a file marked at an index above the floor stays, even if the mark's time is older.
func TestFilesMarkedAfterTheFloorStay(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		n := startOwner(t, newBucket())
		n.mustWrite()
		n.deleteRecords()
		n.mustRun("file-cleaner")
		n.mustWrite()
		n.deleteRecords()
		n.mustRun("archiver")
		due, err := n.Plane().GetFilesToDelete(t.Context(), &ops.GetFilesToDeleteRequest{MarkedBefore: math.MaxInt64})
		require.NoError(t, err)
		require.Empty(t, due.Files)
	})
}

func TestOldBasesAndSegmentsGoWithTheFloor(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects, func(c *server.Config) { c.Archive.BaseSegments = 2 })
		for range 6 {
			n.mustWrite()
			n.mustRun("archiver")
		}
		eventually(t, func() bool {
			n.mustRun("archiver")
			n.mustRun("file-cleaner")
			return len(objects.keys(t, "/segments/")) < 2 && len(objects.keys(t, "/bases/")) == 2 && len(objects.keys(t, "/floors/")) == 1
		}, "one base, its manifest and one floor are left")
		require.EqualValues(t, 6, startRestored(t, objects.another(), archive.RestoreOptions{}).highWatermark())
	})
}

func TestEntriesThatRaftDroppedLeaveAHoleAndCauseABase(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects, func(c *server.Config) {
			c.Node.TrailingLogs, c.Node.SnapshotThreshold, c.Node.SnapshotInterval = 1, 1, 5*time.Millisecond
		})
		require.NoError(t, n.Close())
		disabled := n.config
		disabled.Archive.Enable = false
		n = start(t, disabled)
		key := n.mustWrite()
		lost := n.meta().AppliedIndex
		n.deleteRecords()
		eventually(t, func() bool {
			n.mustWrite()
			return n.Node().Entry(lost, new(raft.Log)) != nil
		}, "Raft drops the entry")
		require.ErrorContains(t, n.run("file-cleaner"), "archive.enable is false on the leader")
		require.True(t, n.exists(key))
		n.requireLag()
		require.NoError(t, n.Close())

		disabled.Archive.Enable, disabled.ArchiveWindow = true, time.Hour
		n = start(t, disabled)
		n.mustWrite()
		n.mustRun("archiver")
		reached, err := replay(t, archive.Source{Objects: objects})
		require.NoError(t, err)
		require.Equal(t, n.meta().Digest.String(), reached.Digest)
		_, err = replay(t, archive.Source{Objects: objects, ToIndex: lost})
		require.ErrorContains(t, err, "has a hole")
	})
}

func TestTheNextLeaderContinuesTheArchive(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		peers := []raftnode.Peer{
			{ID: "a", Addr: simtime.FreeAddr(t)}, {ID: "b", Addr: simtime.FreeAddr(t)}, {ID: "c", Addr: simtime.FreeAddr(t)},
		}
		var nodes []*node
		for _, self := range peers {
			c := configOf(t, objects)
			c.Node.NodeID, c.Node.RaftAddr, c.Node.Peers, c.ArchiveWindow = self.ID, self.Addr, peers, time.Hour
			const steady = 2 * time.Second // a busy machine must not cause an election
			c.Node.HeartbeatTimeout = steady
			c.Node.ElectionTimeout = steady
			c.Node.LeaderLeaseTimeout = steady
			nodes = append(nodes, launch(t, c))
		}
		for _, n := range nodes {
			require.NoError(t, n.WaitReady(t.Context()))
		}
		n := nodes[0]
		n.createTopic()
		n.mustRun("archiver")
		for range 3 {
			n.mustWrite()
			_, err := n.Plane().ClusterTransfer(t.Context(), &api.ClusterTransferRequest{})
			require.NoError(t, err)
		}
		n.mustRun("archiver")
		require.Equal(t, 1, objects.putCount("/complete-"), "a new leader needs no base")
		require.EqualValues(t, 3, startRestored(t, objects.another(), archive.RestoreOptions{}).highWatermark())
	})
}

func TestAbandonLiftsTheFloorAndClaimStartsAnew(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects)
		key := n.mustWrite()
		n.deleteRecords()
		objects.refuse("put", "/segments/")
		_, err := n.Plane().ArchiveAbandon(t.Context(), &api.ArchiveAbandonRequest{})
		require.NoError(t, err)
		n.mustRun("file-cleaner")
		require.False(t, n.exists(key))
		_, err = replay(t, archive.Source{Objects: objects})
		require.ErrorContains(t, err, "was abandoned")
		require.ErrorContains(t, n.run("archiver"), "was abandoned")
		require.Empty(t, objects.keys(t, "/bases/"))

		objects.hook(nil)
		require.NoError(t, n.claim())
		n.mustWrite()
		n.mustRun("archiver")
		require.EqualValues(t, 2, startRestored(t, objects.another(), archive.RestoreOptions{}).highWatermark())
	})
}

func TestArchiveKeysAreNeitherOrphansNorFiles(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects)
		for _, key := range objects.keys(t, ops.ArchivePrefix) {
			for _, fence := range []bool{false, true} {
				safe, err := n.Plane().IsSafeToDeleteFile(t.Context(), &ops.IsSafeToDeleteFileRequest{ObjectKey: key, Fence: fence})
				require.NoError(t, err)
				require.False(t, safe.Safe, key)
			}
		}
		_, err := n.Plane().CommitFile(t.Context(), &ops.CommitFileRequest{
			ObjectKey: ops.ArchivePrefix + "x", Format: 1, FileSize: 1, Batches: []ops.CommitBatch{ops.PlainBatch(orders, 0, 1).At(0, 1)},
		})
		require.ErrorContains(t, err, "reserved for the archive")
	})
}

// A base may be ahead of the segments when the leader dies.
func TestTheNextLeaderArchivesEntriesBelowTheLastBase(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects, func(c *server.Config) { c.Archive.BaseSegments, c.ArchiveWindow = 2, time.Hour })
		objects.refuse("put", "/complete-")
		for range 2 {
			n.mustWrite()
			_ = n.run("archiver") // it may report the failed base
		}
		eventually(t, func() bool { return objects.putCount("/complete-") > 1 }, "a base fails")
		n.mustWrite()
		between := n.meta()
		n.mustWrite()
		objects.refuse("put", "/segments/")
		eventually(t, func() bool { return len(objects.keys(t, "/complete-")) == 2 }, "the base is written later")
		require.NoError(t, n.Close())

		objects.hook(nil)
		n = start(t, n.config)
		n.mustWrite()
		n.mustRun("archiver")
		reached, err := replay(t, archive.Source{Objects: objects, ToIndex: between.AppliedIndex})
		require.NoError(t, err)
		require.Equal(t, between.Digest.String(), reached.Digest)
	})
}

func TestDataDirectoryFromACopyDoesNotExtendTheArchive(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects, func(c *server.Config) { c.ArchiveWindow = time.Hour })
		require.NoError(t, n.Close())
		stale := n.config
		stale.Node.DataDir = filepath.Join(t.TempDir(), "copy")
		require.NoError(t, os.CopyFS(stale.Node.DataDir, os.DirFS(n.config.Node.DataDir)))
		n = start(t, n.config)
		n.mustWrite()
		n.mustRun("archiver")
		archived := n.meta().Digest.String()
		require.NoError(t, n.Close())

		for range 2 { // first the archive is ahead of the log; then the log has passed the archive
			n = start(t, stale)
			n.growPast(n.meta().AppliedIndex + 10)
			require.ErrorContains(t, n.run("archiver"), "restored from a copy")
			require.NoError(t, n.Close())
		}
		reached, err := replay(t, archive.Source{Objects: objects})
		require.NoError(t, err)
		require.Equal(t, archived, reached.Digest)
	})
}

func TestOneEmptyNodeWithAnotherPrefixFormsNoCluster(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		startOwner(t, objects)
		peers := []raftnode.Peer{
			{ID: "a", Addr: simtime.FreeAddr(t)}, {ID: "b", Addr: simtime.FreeAddr(t)}, {ID: "c", Addr: simtime.FreeAddr(t)},
		}
		var nodes []*node
		for i, store := range []*view{objects, objects, newBucket()} {
			c := configOf(t, store)
			c.Node.NodeID, c.Node.RaftAddr, c.Node.Peers = peers[i].ID, peers[i].Addr, peers
			nodes = append(nodes, launch(t, c))
		}
		eventually(t, func() bool {
			err := nodes[2].Ready()
			return err != nil && strings.Count(err.Error(), "has not found its object store prefix free") == 2
		}, "it waits for both")
		require.Empty(t, nodes[2].id())
	})
}
