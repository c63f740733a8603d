package archive_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// stopAndCopy returns the configuration of a copy of the node's data directory.
func (n *node) stopAndCopy() server.Config {
	require.NoError(n.t, n.Close())
	c := n.config
	c.Node.DataDir, c.Node.RaftAddr = filepath.Join(n.t.TempDir(), "copy"), simtime.FreeAddr(n.t)
	require.NoError(n.t, os.CopyFS(c.Node.DataDir, os.DirFS(n.config.Node.DataDir)))
	return c
}

func (n *node) writePast(index uint64) {
	n.files += 100
	for n.meta().AppliedIndex <= index {
		n.mustWrite()
	}
}

// growPast extends the log of a read-only cluster.
func (n *node) growPast(index uint64) {
	for at := n.meta().AppliedIndex; at <= index; at = n.meta().AppliedIndex {
		topics := []ops.CreateTopic{{TopicID: store.TopicID{0xb, byte(at)}, TopicName: fmt.Sprint("topic-", at), NumPartitions: 1}}
		_, err := n.Plane().CreateTopics(n.t.Context(), &ops.CreateTopicsRequest{Topics: topics})
		require.NoError(n.t, err)
	}
}

func (n *node) checkHistory() error {
	return archive.CheckHistory(n.t.Context(), n.objects, n.id(), func() (uint64, error) { return n.meta().AppliedIndex, nil })
}

func TestOldCopyStaysRejectedAfterItsLogPassesTheBase(t *testing.T) {
	for name, test := range map[string]struct{ refusedPut, manifest string }{
		"by the marker, with a base of an earlier release": {refusedPut: "no key", manifest: `{"format":1}`},
		"by the base, without a marker":                    {refusedPut: "/forked"},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				objects := oldBucket()
				n := startOwner(t, objects, func(c *server.Config) { c.Archive.MaxBaseAge = time.Millisecond })
				stale := n.stopAndCopy()
				n = start(t, n.config)
				newer := n.mustWrite()
				eventually(t, func() bool {
					n.mustRun("archiver")
					n.mustRun("file-cleaner")
					return len(objects.keys(t, "/segments/")) == 0
				}, "only a base is left")
				tail := n.meta().AppliedIndex
				require.NoError(t, n.Close())
				if test.manifest != "" {
					for _, key := range objects.keys(t, "/complete-") {
						require.NoError(t, objects.Put(t.Context(), key, strings.NewReader(test.manifest), int64(len(test.manifest))))
					}
				}
				objects.refuse("put", test.refusedPut)

				for range 2 {
					n = start(t, stale)
					require.ErrorContains(t, n.run("archiver"), "restored from a copy")
					n.growPast(tail)
					require.False(t, n.deletesOrphan())
					require.True(t, n.exists(newer))
					require.NoError(t, n.Close())
				}
			})
		})
	}
}

func TestNeitherOfTwoRunningCopiesDeletesUntilTheOperatorDecides(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := oldBucket()
		original := startOwner(t, objects)
		config := original.stopAndCopy()
		original = start(t, original.config)
		original.mustRun("archiver")
		idle := start(t, config)
		_ = idle.run("archiver") // it fails if the original has archived something since its start
		newer := original.mustWrite()
		original.writePast(idle.meta().AppliedIndex + 10)
		original.mustRun("archiver")
		require.ErrorContains(t, idle.checkHistory(), "a copy of them has run")

		require.False(t, idle.deletesOrphan())
		require.True(t, idle.exists(newer))
		require.Contains(t, idle.status().Problem, "a copy of them has run")
		require.NoError(t, idle.Close())

		require.False(t, original.deletesOrphan())
		require.Contains(t, original.status().Problem, "two copies")
		require.ErrorContains(t, original.checkHistory(), "two copies")
		original.mustWrite()
		require.ErrorContains(t, original.run("archiver"), "two copies")
		original.requireRestorable()

		_, err := original.Plane().ArchiveAbandon(t.Context(), &api.ArchiveAbandonRequest{})
		require.NoError(t, err)
		require.NoError(t, original.claim())
		require.True(t, original.deletesOrphan())
		require.NoError(t, original.checkHistory())
	})
}

func TestCopyFindsASegmentOfAnotherHistoryWithinItsLog(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		original := startOwner(t, oldBucket())
		other := start(t, original.stopAndCopy())
		other.mustRun("archiver")
		original = start(t, original.config)
		newer := original.mustWrite()
		original.mustRun("archiver")
		other.writePast(original.meta().AppliedIndex)

		require.False(t, other.deletesOrphan())
		require.True(t, other.exists(newer))
		require.Contains(t, other.status().Problem, "a copy of them has run")
	})
}
