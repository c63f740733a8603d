package main

import (
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/nodefiles"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
)

func TestOrphansAreNotDeletedDuringAHoldFromBeforeARestore(t *testing.T) {
	t.Parallel()
	objects, file, topic := t.TempDir(), filepath.Join(t.TempDir(), "monday"), store.TopicID{7}
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	start := func(dir string) (s *server.Server, endpoint string) {
		c := server.DefaultConfig()
		c.Node.NodeID, c.Node.DataDir, c.Node.RaftAddr, c.Node.ClockSettle, c.HTTPAddr = "a", dir, addr, 0, "127.0.0.1:0"
		c.ObjectStore, c.Logger = objectstore.Config{Type: objectstore.TypeDirectory, Directory: objects}, slog.New(slog.DiscardHandler)
		c.FileCleaner.Retention, c.ArchiveWindow = 0, 0
		s, err := server.Start(t.Context(), c)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, s.Close()) })
		require.NoError(t, s.WaitReady(t.Context()))
		return s, "--endpoints=http://" + s.Addresses().HTTP.Advertised
	}
	write := func(s *server.Server, key string) {
		require.NoError(t, os.WriteFile(filepath.Join(objects, key), []byte("record"), 0o600))
		_, err := s.Plane().CommitFile(t.Context(), &ops.CommitFileRequest{
			ObjectKey: key, Format: 1, FileSize: 6, Batches: []ops.CommitBatch{ops.PlainBatch(topic, 0, 1).At(0, 6)},
		})
		require.NoError(t, err)
	}
	deleteOrphans := func(endpoint string) result {
		return cpnode(t, "check", "--objects", "--older-than=0", "--delete", "--yes", endpoint, "--object.store.url=file://"+objects)
	}

	old, endpoint := start(t.TempDir())
	_, err = old.Plane().CreateTopics(t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: topic, TopicName: "orders", NumPartitions: 1}}})
	require.NoError(t, err)
	write(old, "monday")
	mustRun(t, "worker", "run", "archiver", endpoint)
	mustRun(t, "backup", file, "--keep=2d", endpoint)
	write(old, "tuesday")
	require.Equal(t, exitOK, deleteOrphans(endpoint).code, "a cluster knows the objects of its own backups")
	require.NoError(t, old.Close())

	dir := t.TempDir()
	mustRun(t, "restore", file, "--data-dir", dir, "--node-id=a", "--raft-advertise", addr)
	_, endpoint = start(dir)
	mustRun(t, "archive", "claim", "--yes", endpoint)
	held := deleteOrphans(endpoint)
	require.Equal(t, exitFailed, held.code)
	require.Contains(t, held.stderr, "a backup from before the restore holds objects until")
	require.FileExists(t, filepath.Join(objects, "tuesday"))

	mustRun(t, "files", "release", "--yes", endpoint)
	require.Eventually(t, func() bool { return deleteOrphans(endpoint).code == exitOK }, time.Minute, 50*time.Millisecond)
}

func TestNewDataDirectoryGetsTheOwnerOfItsParent(t *testing.T) {
	t.Parallel()
	const nobody = 65534
	parent := t.TempDir()
	if os.Geteuid() != 0 || os.Chown(parent, nobody, nobody) != nil {
		t.Skip("needs root")
	}
	dir := filepath.Join(parent, "new")
	nodefiles.MakeForParentsOwner(dir + "/")
	info, err := os.Stat(dir)
	require.NoError(t, err)
	stat, ok := info.Sys().(*syscall.Stat_t)
	require.True(t, ok)
	require.EqualValues(t, nobody, stat.Uid)
}
