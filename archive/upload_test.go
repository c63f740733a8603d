package archive_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// writeInline commits that many MiB of inline records.
func (n *node) writeInline(mebibytes int) {
	n.t.Helper()
	records := make([]byte, 512<<10)
	size := int64(len(records))
	for range 2 * mebibytes {
		n.files++
		_, err := n.Plane().CommitFile(n.t.Context(), &ops.CommitFileRequest{
			ObjectKey: fmt.Sprintf("inline/%d", n.files), Format: 1, UploaderBrokerID: 1, FileSize: size, Bytes: records,
			Batches: []ops.CommitBatch{ops.PlainBatch(orders, 0, 1).At(0, size).Stamped(time.Now().UnixMilli())},
		})
		require.NoError(n.t, err)
	}
}

func TestArchiveEndsBeforeAnUploadThatWasOvertaken(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects, func(c *server.Config) { c.ArchiveWindow = time.Hour })
		n.mustWrite()
		n.mustRun("archiver")
		before := n.meta()
		overtaken := fmt.Sprintf("/segments/%019d-", before.AppliedIndex+1)
		objects.refuse("put", overtaken)
		stored := len(objects.keys(t, "/segments/"))
		n.writeInline(17)
		require.ErrorContains(t, n.run("archiver"), errRefused.Error())
		require.Len(t, objects.keys(t, "/segments/"), stored+1, "the later segment does not wait")

		reached, err := replay(t, archive.Source{Objects: objects})
		require.NoError(t, err)
		require.Equal(t, before.Digest.String(), reached.Digest)
		require.Greater(t, reached.BeyondGap, reached.Index)
		n.requireLag()

		// The next leader fills the gap from the Raft log, and needs no new base.
		require.NoError(t, n.Close())
		objects.hook(nil)
		bases := objects.putCount("/complete-")
		n = start(t, n.config)
		n.mustWrite()
		written := n.meta() // a new leader may make entries of its own afterwards
		n.mustRun("archiver")
		reached, err = replay(t, archive.Source{Objects: objects, ToIndex: written.AppliedIndex})
		require.NoError(t, err)
		require.Equal(t, written.Digest.String(), reached.Digest)
		reached, err = replay(t, archive.Source{Objects: objects})
		require.NoError(t, err)
		require.Zero(t, reached.BeyondGap)
		require.Equal(t, bases, objects.putCount("/complete-"))

		// Once later segments have counted on it, its loss is damage.
		n.mustWrite()
		n.mustRun("archiver")
		for _, key := range objects.keys(t, "/segments/") {
			if strings.Contains(key, overtaken) {
				require.NoError(t, objects.Delete(t.Context(), []string{key})[0])
			}
		}
		_, err = replay(t, archive.Source{Objects: objects})
		require.ErrorContains(t, err, "has a hole")
	})
}

func TestTheLagCountsChangesThatWereMadeDuringAnUpload(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		objects := newBucket()
		n := startOwner(t, objects, func(c *server.Config) { c.Archive.Interval = 50 * time.Millisecond })
		n.mustRun("archiver")
		began := make(chan struct{}, 10)
		proceed := make(chan struct{})
		defer close(proceed)
		objects.hook(func(verb, key string) error {
			if verb == "put" && strings.Contains(key, "/segments/") {
				began <- struct{}{}
				<-proceed
			}
			return nil
		})
		n.mustWrite()
		<-began
		n.mustWrite()
		written := time.Now()
		eventually(t, func() bool { return time.Since(written) > 200*time.Millisecond }, "the second change has aged")
		proceed <- struct{}{}
		<-began
		age := time.Since(written).Milliseconds()
		require.GreaterOrEqual(t, n.status().LagMs, age)
	})
}

func TestAChangeDuringASlowUploadDoesNotWaitForAnotherInterval(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		const interval = 5 * time.Second
		objects := newBucket()
		n := startOwner(t, objects, func(c *server.Config) { c.Archive.Interval = interval })
		n.mustRun("archiver")
		began := make(chan struct{}, 10)
		objects.hook(func(verb, key string) error {
			if verb == "put" && strings.Contains(key, "/segments/") {
				began <- struct{}{}
				time.Sleep(interval - time.Second)
			}
			return nil
		})
		n.mustWrite()
		<-began
		n.mustWrite()
		written := time.Now()
		<-began
		require.LessOrEqual(t, time.Since(written), interval)
		objects.hook(nil)
	})
}
