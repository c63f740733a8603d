package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/highwater"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// unarchived is a node with an erasure bound and no archive.
type unarchived struct {
	*server.Server
	t      *testbed.Bed
	config server.Config
}

func startUnarchived(t *testbed.Bed, c server.Config) *unarchived {
	const often = 10 * time.Millisecond
	c.Archive.Enable, c.Node.ClockSettle, c.Merge.MaxDeadAge = false, 0, 400*time.Millisecond
	c.FileCleaner.Retention, c.FileCleaner.Interval, c.Merge.Interval = often, often, often
	c.Objects = t.OpenDirectory(c.ObjectStore.Directory)
	c.DisabledWorkers = []string{"merger"}
	return &unarchived{t.StartReadyNode(c), t, c}
}

// upload writes an object with a broker's key, and returns the key and the path.
func (u *unarchived) upload(number int) (key, path string) {
	key = fmt.Sprintf("%s/1700000000000-0123456789abcdef/%010d", u.Node().Status().ClusterID, number)
	require.NoError(u.t, u.config.Objects.Put(u.t.Context(), key, strings.NewReader("record"), 6))
	return key, filepath.Join(u.config.ObjectStore.Directory, key)
}

func (u *unarchived) commit(number int) (path string) {
	key, path := u.upload(number)
	topic := store.TopicID{byte(number)}
	_, err := u.Plane().CreateTopics(u.t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: topic, TopicName: fmt.Sprint("t", number), NumPartitions: 1}}})
	require.NoError(u.t, err)
	batch := ops.PlainBatch(topic, 0, 1).At(0, 6).Stamped(time.Now().UnixMilli())
	_, err = u.Plane().CommitFile(u.t.Context(), &ops.CommitFileRequest{ObjectKey: key, FileSize: 6, Batches: []ops.CommitBatch{batch}})
	require.NoError(u.t, err)
	return path
}

// awaitOrphans scans until so many orphans were due for deletion, and have stayed.
func (u *unarchived) awaitOrphans(want int64) {
	u.t.Eventually("the orphans that stay", func() bool {
		response, err := u.Plane().RunWorker(u.t.Context(), &api.RunWorkerRequest{Worker: "orphan-scanner"})
		require.NoError(u.t, err)
		for _, total := range response.Totals {
			if total.Name == "orphans" {
				return total.Value == want
			}
		}
		return false
	})
}

// awaitDeletion uploads an orphan after the first mark, and waits until it is gone.
func (u *unarchived) awaitDeletion(number int) {
	mark := filepath.Join(u.config.ObjectStore.Directory, ops.ArchivePrefix, "high-water", u.Node().Status().ClusterID)
	exists := func(path string) bool {
		_, err := os.Stat(path)
		return err == nil
	}
	u.t.Eventually("the mark", func() bool { return exists(mark) })
	_, orphan := u.upload(number)
	u.t.Eventually("the deletion of an orphan", func() bool { return !exists(orphan) })
}

func (u *unarchived) findings() string {
	status, err := u.Plane().ClusterStatus(u.t.Context(), &api.ClusterStatusRequest{})
	require.NoError(u.t, err)
	return fmt.Sprint(status.Findings())
}

func TestOldCopyWithoutAnArchiveDeletesNoLaterObjects(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c, old := t.NodeConfig(), t.TempDir()
		original := startUnarchived(t, c)
		shared := original.commit(1)
		require.NoError(t, original.Close())
		require.NoError(t, os.CopyFS(old, os.DirFS(c.Node.DataDir)))
		original = startUnarchived(t, c)
		original.awaitDeletion(100)
		later := original.commit(2)
		require.NoError(t, original.Close())

		c.Node.DataDir = old
		copied := startUnarchived(t, c)
		copied.commit(3) // its file ids pass the mark
		copied.commit(4)
		copied.awaitOrphans(1)
		objects := copied.config.Objects
		require.ErrorIs(t, highwater.CheckVerdict(t.Context(), objects, copied.Node().Status().ClusterID), highwater.ErrCopied)
		require.NoError(t, copied.Close())
		copied = startUnarchived(t, c)
		copied.awaitOrphans(1)

		_, err := copied.Plane().DeleteRecords(t.Context(),
			&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: store.TopicID{1}, Offset: 1}}})
		require.NoError(t, err)
		t.Eventually("a file that is due", func() bool {
			request := &ops.GetFilesToDeleteRequest{MarkedBefore: time.Now().UnixMilli() - 100}
			due, err := copied.Plane().GetFilesToDelete(t.Context(), request)
			return err == nil && len(due.Files) == 1
		})
		_, err = copied.Plane().RunWorker(t.Context(), &api.RunWorkerRequest{Worker: "file-cleaner"})
		require.ErrorContains(t, err, "two copies")
		require.FileExists(t, shared, "the original still needs it")
		require.Contains(t, copied.findings(), "no objects are deleted")

		_, err = copied.Plane().ArchiveClaim(t.Context(), &api.ArchiveClaimRequest{})
		require.NoError(t, err)
		require.NotContains(t, copied.findings(), "no objects are deleted")
		t.Eventually("the deletion of the object", func() bool {
			_, err := os.Stat(shared)
			return err != nil
		})
		copied.awaitDeletion(101)
		require.FileExists(t, later, "it is older than the new first mark")
	})
}
