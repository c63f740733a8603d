package archive_test

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestOldBaseIsReplacedOnceAndKeptForTheWindow(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects, func(c *server.Config) { c.Archive.MaxBaseAge, c.ArchiveWindow = time.Millisecond, time.Hour })
		first := n.meta()
		n.mustWrite()
		written := n.meta().AppliedIndex
		eventually(t, func() bool {
			n.mustRun("archiver")
			return len(objects.keys(t, fmt.Sprintf("/bases/%019d", written))) == 2
		}, "a base follows the change")
		puts := objects.putCount("")
		for range 5 {
			n.nextMillisecond()
			n.mustRun("archiver")
			n.mustRun("file-cleaner")
		}
		require.Equal(t, puts, objects.putCount(""), "an idle cluster puts no base")
		reached, err := replay(t, archive.Source{Objects: objects, ToIndex: first.AppliedIndex})
		require.NoError(t, err)
		require.Equal(t, first.Digest.String(), reached.Digest)
	})
}

func TestSegmentThatArrivesBelowTheFloorIsDeleted(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects, func(c *server.Config) { c.Archive.ListInterval = time.Millisecond })
		eventually(t, func() bool {
			n.mustRun("file-cleaner")
			return n.Node().Lineage().Floor > 0
		}, "the floor rises to the base")
		late := fmt.Sprintf("cpnode-archive/%s/segments/%019d-%019d-%015d", n.id(), 1, 2, 3)
		require.NoError(t, objects.Store.Put(t.Context(), late, strings.NewReader("records"), 7))
		eventually(t, func() bool {
			n.mustRun("file-cleaner")
			return !n.exists(late)
		}, "the segment goes although the floor stays")
		n.mustWrite()
		n.mustRun("archiver")
		n.requireRestorable()
	})
}

func noErasureBound(c *server.Config) { c.Merge.MaxDeadAge = 0 }

// oldBucket is a store whose objects are all old enough to be orphans.
func oldBucket() *view {
	return &view{Store: objectstore.NewMemory(func() time.Time { return time.Now().Add(-48 * time.Hour) })}
}

// deletesOrphan reports whether a scan deletes an uncommitted object with the cluster's id. Without an archive, the first
// object may be older than the first high-water mark, which its scan puts at the latest.
func (n *node) deletesOrphan() bool { return n.deletesOrphanNumber(1) || n.deletesOrphanNumber(2) }

func (n *node) deletesOrphanNumber(number int) bool {
	key := fmt.Sprintf("%s/%013d-%016x/%010d", n.id(), 1, 2, number)
	require.NoError(n.t, n.objects.Store.Put(context.Background(), key, bytes.NewReader(record), recordBytes))
	_ = n.run("orphan-scanner") // a cluster that does not own its prefix may reject the scan
	return !n.exists(key)
}

func TestOnlyAClusterThatOwnsItsObjectsDeletesOrphans(t *testing.T) {
	abandon := func(n *node) *node {
		_, err := n.Plane().ArchiveAbandon(n.t.Context(), &api.ArchiveAbandonRequest{})
		require.NoError(n.t, err)
		return n
	}
	for name, test := range map[string]struct {
		cluster func(t *testing.T, owner *node) *node
		deletes bool
	}{
		"owner":     {func(_ *testing.T, owner *node) *node { return owner }, true},
		"abandoned": {func(_ *testing.T, owner *node) *node { return abandon(owner) }, true},
		"abandoned, without an erasure bound": {func(t *testing.T, _ *node) *node {
			return abandon(startOwner(t, oldBucket(), noErasureBound))
		}, false},
		"without an archive or an erasure bound": {func(t *testing.T, _ *node) *node {
			c := configOf(t, oldBucket())
			c.Archive.Enable = false
			noErasureBound(&c)
			return start(t, c)
		}, false},
		"without an archive": {func(t *testing.T, _ *node) *node {
			c := configOf(t, oldBucket())
			c.Archive.Enable = false
			return start(t, c)
		}, true},
		"short fences": {func(t *testing.T, _ *node) *node {
			return startOwner(t, oldBucket(), func(c *server.Config) { c.Node.Settings.ObjectFenceRetentionMs = 1000 })
		}, false},
		"read-only":            {func(t *testing.T, owner *node) *node { return start(t, restoreFileReadOnly(t, owner)) }, false},
		"restored from a file": {func(t *testing.T, owner *node) *node { return start(t, restoreFile(t, owner)) }, false},
		"ended, and not aware of it": {func(t *testing.T, owner *node) *node {
			startRestored(t, owner.objects.another(), archive.RestoreOptions{})
			return owner
		}, false},
		"abandoned and ended": {func(t *testing.T, _ *node) *node {
			owner := startOwner(t, oldBucket())
			require.NoError(t, start(t, restoreFile(t, abandon(owner))).forceClaim())
			return owner
		}, false},
		"started from an old copy of its disk": {startFromOldCopy, false},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				require.Equal(t, test.deletes, test.cluster(t, startOwner(t, oldBucket())).deletesOrphan())
			})
		})
	}
}

func startFromOldCopy(t *testing.T, n *node) *node {
	stale := n.stopAndCopy()
	n = start(t, n.config)
	n.mustWrite()
	n.mustRun("archiver")
	require.NoError(t, n.Close())
	return start(t, stale)
}
