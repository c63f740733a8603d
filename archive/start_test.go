package archive_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// slowStore delays each listed object, and fails all listings and downloads while it is down.
type slowStore struct {
	objectstore.Store
	perObject time.Duration
	isDown    atomic.Bool
}

func (s *slowStore) List(ctx context.Context, prefix, after string, fn func(objectstore.Object) bool) error {
	if s.isDown.Load() {
		return errRefused
	}
	err := s.Store.List(ctx, prefix, after, func(o objectstore.Object) bool { return sleep.For(ctx, s.perObject) == nil && fn(o) })
	return cmp.Or(err, ctx.Err())
}

func (s *slowStore) Get(ctx context.Context, key string) (io.ReadCloser, error) {
	if s.isDown.Load() {
		return nil, errRefused
	}
	return s.Store.Get(ctx, key)
}

// olderCopy returns the configuration of a stopped node's older data directory, which is missing that many archived records.
func olderCopy(t *testing.T, n *node, missing int) (server.Config, *slowStore) {
	stale := n.stopAndCopy()
	n = start(t, n.config)
	n.archiveWrites(missing)
	require.NoError(t, n.Close())
	objects := &slowStore{Store: n.objects.Store}
	stale.Objects = &view{Store: objects}
	return stale, objects
}

// writeAsFirstThing writes as soon as the node leads, without waiting until the node is ready.
func (n *node) writeAsFirstThing() error {
	eventually(n.t, n.Node().Leading, "the node leads")
	n.files += 1000
	_, err := n.write()
	return err
}

func requireReadOnly(t *testing.T, err error) {
	t.Helper()
	require.True(t, ops.HasCode(err, ops.ClusterReadOnly), err)
}

func TestOlderCopyAcceptsNoWrite(t *testing.T) {
	for name, perObject := range map[string]time.Duration{"a quick listing": 10 * time.Millisecond, "a long listing": time.Second} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				stale, objects := olderCopy(t, startOwner(t, newBucket()), 5)
				objects.perObject = perObject
				n := launch(t, stale)
				requireReadOnly(t, n.writeAsFirstThing())
				n.awaitReady()
				require.ErrorContains(t, n.run("archiver"), "restored from a copy")
				status, err := n.Plane().ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
				require.NoError(t, err)
				require.Contains(t, status.Findings()[0].Cure, "restore --from-bucket")
				require.NoError(t, n.Close())

				objects.isDown.Store(true)
				n = launch(t, stale)
				requireReadOnly(t, n.writeAsFirstThing())
				require.NoError(t, n.Close())
				objects.isDown.Store(false)

				c, point, err := restore(t, n.objects, archive.RestoreOptions{ReadOnly: true})
				require.NoError(t, err, point)
				require.EqualValues(t, 5, start(t, c).highWatermark())
			})
		})
	}
}

func TestOlderCopyIsReadOnlyAtThePreviousFeatureLevel(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		stale, _ := olderCopy(t, startOwner(t, newBucket()), 5)
		s, err := store.Open(filepath.Join(stale.Node.DataDir, datadir.StateFile), store.Options{})
		require.NoError(t, err)
		require.NoError(t, s.Update(func(tx *store.WriteTx) error {
			tx.SetFeatureLevel(ops.PreviousFeatureLevel)
			return nil
		}))
		require.NoError(t, s.Close())
		for range 2 {
			n := launch(t, stale)
			requireReadOnly(t, n.writeAsFirstThing())
			n.awaitReady()
			require.ErrorContains(t, n.claim(), "cpnode recover")
			require.NoError(t, n.Close())
		}
	})
}

func TestNodeServesWithoutItsBucketAndComparesLater(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		stale, objects := olderCopy(t, startOwner(t, newBucket()), 5)
		objects.isDown.Store(true)
		began := time.Now()
		n := launch(t, stale)
		require.NoError(t, n.writeAsFirstThing())
		require.InDelta(t, 4, time.Since(began).Seconds(), 2)

		objects.isDown.Store(false)
		time.Sleep(2 * time.Second)
		_, err := n.write()
		requireReadOnly(t, err)
	})
}

func TestLateComparisonNeedsNoEntryOfTheLog(t *testing.T) {
	for _, isRolledBack := range []bool{true, false} {
		t.Run(fmt.Sprint("rolled back: ", isRolledBack), func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				original := startOwner(t, newBucket())
				c, objects := olderCopy(t, original, 5)
				if !isRolledBack {
					c.Node = original.config.Node
				}
				forgetFingerprints(t, original.objects)
				time.Sleep(time.Minute)
				objects.isDown.Store(true)
				n := launch(t, c)
				require.NoError(t, n.writeAsFirstThing())
				n.writePast(n.meta().AppliedIndex + 20)

				objects.isDown.Store(false)
				time.Sleep(2 * time.Second)
				require.Equal(t, isRolledBack, n.Node().Lineage().Forked())
			})
		})
	}
}

func TestReplacedClusterAcceptsNoWriteAfterARestart(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		old := startOwner(t, newBucket())
		require.NoError(t, old.Close())
		startRestored(t, old.objects.another(), archive.RestoreOptions{})
		old.config.Objects = &view{Store: &slowStore{Store: old.objects.Store, perObject: 10 * time.Millisecond}}
		require.ErrorContains(t, launch(t, old.config).writeAsFirstThing(), "has ended")
	})
}

func TestOlderCopyContinuesOnlyAfterARecoveryAndAClaim(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		stale, _ := olderCopy(t, startOwner(t, newBucket()), 1)
		n := start(t, stale)
		_, err := n.Plane().ArchiveAbandon(t.Context(), &api.ArchiveAbandonRequest{})
		require.ErrorContains(t, err, "cpnode recover")
		require.ErrorContains(t, n.forceClaim(), "cpnode recover")

		n.growPast(n.meta().AppliedIndex + 20) // so that the log no longer looks older than the archive
		n, recovered := recoverCopy(t, n)
		require.NoError(t, n.Close())
		n = start(t, recovered)
		require.Equal(t, store.ArchiveReadOnly, n.state())
		require.NoError(t, n.claim())
		n.archiveWrites(1)
		n.requireRestorable()
	})
}

func TestClaimIsRejectedIfTheOwnerHasRunSinceTheRestore(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		production := startOwner(t, newBucket())
		drill := start(t, restoreFile(t, production))
		production.nextMillisecond()
		production.archiveWrites(1)
		require.NoError(t, production.Close())
		require.ErrorContains(t, drill.forceClaim(), "has run since the restore")
	})
}

// forgetFingerprints leaves an archive whose last entry cannot be compared, as if Raft had compacted that entry.
func forgetFingerprints(t *testing.T, objects *view) {
	const manifest = `{"format":1}`
	for _, key := range append(objects.keys(t, "/complete-"), objects.keys(t, "/segments/")...) {
		require.NoError(t, objects.Put(t.Context(), key, strings.NewReader(manifest), int64(len(manifest))))
	}
}

func TestMarkerOfAStaleCopyLeavesTheOriginalWritable(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		original := startOwner(t, newBucket())
		stale, _ := olderCopy(t, original, 5)
		n := start(t, stale)
		require.ErrorContains(t, n.run("archiver"), "restored from a copy")
		require.NoError(t, n.Close())
		forgetFingerprints(t, original.objects)

		original = start(t, original.config)
		require.ErrorContains(t, original.run("archiver"), "nothing is archived, because two copies")
		require.NoError(t, original.writeAsFirstThing())
		require.True(t, original.status().Forked)
	})
}

// startThree starts a node on each configuration, and returns the nodes, the leader first.
func startThree(t *testing.T, configs []server.Config) (nodes []*node) {
	for _, c := range configs {
		nodes = append(nodes, launch(t, c))
	}
	for i, n := range nodes {
		n.awaitReady()
		if n.Node().Leading() {
			nodes[0], nodes[i] = n, nodes[0]
		}
	}
	return nodes
}

func threeConfigs(t *testing.T, objects objectstore.Store) (configs []server.Config) {
	var peers []raftnode.Peer
	for _, id := range []string{"a", "b", "c"} {
		c := configOf(t, &view{Store: objects})
		c.Node.NodeID = id
		configs, peers = append(configs, c), append(peers, raftnode.Peer{ID: id, Addr: c.Node.RaftAddr})
	}
	for i := range configs {
		configs[i].Node.Peers = peers
	}
	return configs
}

func closeAll(t *testing.T, nodes []*node) {
	for _, n := range nodes {
		require.NoError(t, n.Close())
	}
}

func TestLeaderChangeDoesNotWaitForTheBucket(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := &slowStore{Store: objectstore.NewMemory(nil)}
		configs := threeConfigs(t, objects)
		nodes := startThree(t, configs)
		nodes[0].createTopic()
		nodes[0].archiveWrites(1)
		closeAll(t, nodes)

		nodes = startThree(t, configs)
		objects.isDown.Store(true)
		began := time.Now()
		require.NoError(t, nodes[0].Node().Transfer(t.Context(), nodes[1].config.Node.NodeID))
		require.NoError(t, nodes[1].writeAsFirstThing())
		require.Less(t, time.Since(began), time.Second)
	})
}

func TestEveryNodeOfARolledBackClusterIsReadOnly(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		configs := threeConfigs(t, objectstore.NewMemory(nil))
		nodes := startThree(t, configs)
		nodes[0].createTopic()
		closeAll(t, nodes)
		snapshots := t.TempDir()
		for _, c := range configs {
			require.NoError(t, os.CopyFS(filepath.Join(snapshots, c.Node.NodeID), os.DirFS(c.Node.DataDir)))
		}
		nodes = startThree(t, configs)
		nodes[0].archiveWrites(1)
		closeAll(t, nodes)

		for i, c := range configs {
			configs[i].Node.DataDir = filepath.Join(snapshots, c.Node.NodeID)
		}
		nodes = startThree(t, configs)
		requireReadOnly(t, nodes[0].writeAsFirstThing())
		require.NoError(t, nodes[0].Node().Transfer(t.Context(), nodes[1].config.Node.NodeID))
		requireReadOnly(t, nodes[1].writeAsFirstThing())
	})
}
