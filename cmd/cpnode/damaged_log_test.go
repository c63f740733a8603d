package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// A node whose log is damaged says how it comes back, and does.
func TestDamagedLogSaysHowTheNodeComesBack(t *testing.T) {
	t.Parallel()
	c, err := startCluster(t, t.TempDir())
	require.NoError(t, err)
	t.Cleanup(c.Close)
	n := c.nodes[0]
	require.NoError(t, n.Stop())
	segments, err := filepath.Glob(filepath.Join(n.Dir, "raft.wal", "*.wal"))
	require.NoError(t, err)
	require.NotEmpty(t, segments)
	damage(t, segments[0], 200)
	require.NoError(t, n.Start())
	require.Error(t, n.AwaitReady(t.Context()), "it has ended")
	log, err := os.ReadFile(n.Log)
	require.NoError(t, err)
	require.Contains(t, string(log), "raft log is corrupt")
	require.Contains(t, string(log), "then empty "+n.Dir+" and restart the node")

	n.Kill() // which the harness wants of a node that ended, too
	require.NoError(t, n.Wipe())
	require.NoError(t, n.Start())
	require.NoError(t, n.AwaitReady(t.Context()))
}

// damage changes a byte of a file.
func damage(t *testing.T, path string, at int64) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	require.NoError(t, err)
	b := make([]byte, 1)
	_, err = f.ReadAt(b, at)
	require.NoError(t, err)
	b[0] ^= 0x40
	_, err = f.WriteAt(b, at)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}
