package cluster

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/server/localcluster"
)

// provideReleased builds the binary without faults into dir.
func provideReleased(t *testing.T, dir string) string {
	t.Helper()
	binary := filepath.Join(dir, "cpnode")
	require.NoError(t, localcluster.Provide(t.Context(), "", binary))
	return binary
}

// What a node says while nobody reads it is in its log later, without what else filled the pipe.
func TestUnread(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: builds cpnode")
	}
	t.Parallel()
	dir := t.TempDir()
	c, err := localcluster.New(provideReleased(t, dir), dir)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	ReadLogs(c)
	n, err := c.Add("solo")
	require.NoError(t, err)
	require.NoError(t, c.Start(t.Context()))
	log := func() string {
		said, err := os.ReadFile(n.Log)
		require.NoError(t, err)
		return string(said)
	}
	goOn := Unread(n)
	process, err := os.FindProcess(n.PID())
	require.NoError(t, err)
	require.NoError(t, process.Signal(syscall.SIGTERM))
	require.NotContains(t, log(), "msg=stopping")
	goOn()
	// Stop would send a second signal, which ends the node at once.
	err = localcluster.Eventually(t.Context(), "the node to exit", func() (bool, error) {
		_, err := n.NotReady(t.Context())
		return false, err
	})
	require.ErrorContains(t, err, "exit status 0")
	require.Contains(t, log(), "msg=stopping")
	require.NotContains(t, log(), "\x00")
}
