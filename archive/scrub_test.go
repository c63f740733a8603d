package archive_test

import (
	"bytes"
	"context"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func longWindow(c *server.Config) { c.ArchiveWindow = time.Hour }

// spoil replaces the content of an object.
func (v *view) spoil(t testing.TB, key string, change func([]byte) []byte) {
	body, err := v.Store.Get(t.Context(), key)
	require.NoError(t, err)
	defer body.Close()
	content, err := io.ReadAll(body)
	require.NoError(t, err)
	content = change(content)
	require.NoError(t, v.Store.Put(t.Context(), key, bytes.NewReader(content), int64(len(content))))
}

func emptied([]byte) []byte { return nil }

// flipped changes several bytes, since a compressed stream with a single flipped bit can decompress to the same content.
func flipped(content []byte) []byte {
	for i := range 8 {
		content[len(content)/2+i] ^= 0xff
	}
	return content
}

func (n *node) archiveWrites(count int) {
	for range count {
		n.mustWrite()
		n.mustRun("archiver")
	}
}

// requireLag lets a millisecond pass first, since a lag that has only just begun is reported as 0.
func (n *node) requireLag() {
	n.t.Helper()
	time.Sleep(time.Millisecond)
	require.Positive(n.t, n.status().LagMs)
}

func (n *node) awaitUpToDate() {
	n.t.Helper()
	isUpToDate := func() bool {
		s := n.status()
		return s.LagMs == 0 && s.Problem == ""
	}
	eventually(n.t, func() bool {
		wasUpToDate := isUpToDate()
		time.Sleep(time.Millisecond) // a lag that has only just begun is reported as 0
		return wasUpToDate && isUpToDate()
	}, "the archive is up to date")
}

func (n *node) requireRestorable() {
	n.t.Helper()
	reached, err := replay(n.t, archive.Source{Objects: n.objects.another()})
	require.NoError(n.t, err)
	require.Equal(n.t, n.meta().Digest.String(), reached.Digest)
}

func TestUpToDateMeansRestorableAfterDamage(t *testing.T) {
	for name, c := range map[string]struct {
		part    string
		fromEnd int
		change  func([]byte) []byte
		bases   int
	}{
		"empty last segment": {"/segments/", 1, emptied, 1},
		"middle segment":     {"/segments/", 2, flipped, 1},
		"empty manifest":     {"/complete-", 1, emptied, 2},
		"empty part":         {"/000000", 0, emptied, 2},
		"part":               {"/000000", 0, flipped, 2},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				objects := newBucket()
				n := startOwner(t, objects, longWindow)
				n.archiveWrites(3)
				require.NoError(t, n.Close())
				key := objects.keys(t, "/bases/")[0]
				if keys := objects.keys(t, c.part); c.fromEnd > 0 {
					key = keys[len(keys)-c.fromEnd]
				}
				objects.spoil(t, key, c.change)
				objects.hook(func(_, _ string) error {
					time.Sleep(10 * time.Millisecond) // so that the status can be read during the repair
					return nil
				})

				n = start(t, n.config)
				n.awaitUpToDate()
				n.requireRestorable()
				require.Equal(t, c.bases, objects.putCount("/complete-"))
			})
		})
	}
}

func TestDamagedSegmentThatRaftDroppedCausesABase(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects, longWindow, func(c *server.Config) {
			c.Node.TrailingLogs, c.Node.SnapshotThreshold, c.Node.SnapshotInterval = 8, 1, 5*time.Millisecond
		})
		n.archiveWrites(1)
		segments, index := objects.keys(t, "/segments/"), n.meta().AppliedIndex
		eventually(t, func() bool {
			n.archiveWrites(1)
			return n.Node().Entry(index, new(raft.Log)) != nil
		}, "Raft drops the entry")
		require.NoError(t, n.Close())
		objects.spoil(t, segments[len(segments)-1], flipped)

		objects.refuse("put", "/complete-")
		n = start(t, n.config)
		require.ErrorContains(t, n.run("archiver"), errRefused.Error())
		n.requireLag()
		objects.hook(nil)
		n.awaitUpToDate()
		n.requireRestorable()
	})
}

func TestRunningLeaderFindsDamageAndReadsEachObjectOnce(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects, longWindow, func(c *server.Config) { c.Archive.ListInterval = time.Millisecond })
		n.archiveWrites(2)
		segments := objects.keys(t, "/segments/")
		last := segments[len(segments)-1]
		eventually(t, func() bool { return objects.getCount(last) > 0 }, "the segment is read back")
		objects.spoil(t, last, emptied)
		eventually(t, func() bool { return objects.putCount(last) == 2 }, "it is written again")
		require.Equal(t, 1, objects.getCount("/complete-"))
		n.requireRestorable()

		require.NoError(t, objects.Delete(t.Context(), objects.keys(t, "/owners/"))[0])
		eventually(t, func() bool { return n.status().LagMs > 0 }, "no restore finds an archive without its claim")
	})
}

// backwards lists in descending order.
type backwards struct{ objectstore.Store }

func (b backwards) List(ctx context.Context, prefix, after string, fn func(objectstore.Object) bool) error {
	var all []objectstore.Object
	err := b.Store.List(ctx, prefix, after, func(o objectstore.Object) bool { all = append(all, o); return true })
	for _, o := range slices.Backward(all) {
		if !fn(o) {
			break
		}
	}
	return err
}

func TestStoreThatListsUnsorted(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := &view{Store: backwards{objectstore.NewMemory(nil)}}
		n := startOwner(t, objects, longWindow)
		n.archiveWrites(3)
		require.NoError(t, n.Close())
		for want := int64(3); want < 5; want++ { // the second restore must choose among two claims
			n = startRestored(t, objects, archive.RestoreOptions{})
			require.Equal(t, want, n.highWatermark())
			n.archiveWrites(1)
			require.NoError(t, n.Close())
		}
	})
}

func TestLeaderAddsTheAddressesToABaseOfAnEarlierRelease(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects, longWindow)
		require.NoError(t, n.Close())
		for _, key := range objects.keys(t, "/complete-") {
			objects.spoil(t, key, func([]byte) []byte { return []byte(`{"format":1}`) })
		}
		start(t, n.config).mustRun("archiver")

		var found []string
		_, _, err := restore(t, objects.another(), archive.RestoreOptions{BeforeClaim: func(to archive.Takeover) error {
			found = to.FormerNodes
			return nil
		}})
		require.NoError(t, err)
		require.Equal(t, []string{n.config.Node.RaftAddr}, found)
	})
}
