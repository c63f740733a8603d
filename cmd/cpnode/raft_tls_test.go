package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/test/framework/certs"
)

// Three processes under writes come to TLS one at a time, and then to another authority.
func TestRaftPortMovesToTLS(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("-short: restarts three processes a dozen times")
	}
	t.Run("from nothing", func(t *testing.T) { moveToTLS(t) })
	t.Run("from a secret", func(t *testing.T) { moveToTLS(t, "--raft.secret.file="+certs.SecretFile(t, certs.Secret)) })
}

func moveToTLS(t *testing.T, before ...string) {
	t.Parallel()
	c, err := newCluster(t, t.TempDir())
	require.NoError(t, err)
	t.Cleanup(c.Close)
	peers := c.nodes[0].Flags
	for _, n := range c.nodes {
		n.Flags = slices.Concat(peers, before)
	}
	require.NoError(t, c.Start(t.Context()))
	l, err := startLoad(t.Context(), c, 1, demoOrders)
	require.NoError(t, err)
	restart := func(n *child) {
		require.NoError(t, n.Stop())
		require.NoError(t, n.Start())
		require.NoError(t, n.AwaitReady(t.Context()))
		done, _ := l.Progress()
		awaitFiles(t, l, done+5)
	}

	old, next := certs.New(t), certs.New(t)
	f := old.Issue(t.TempDir(), certs.Named("node"))
	secure := []string{
		"--raft.tls.cert.file=" + f.CertFile, "--raft.tls.key.file=" + f.KeyFile, "--raft.tls.ca.file=" + f.CAFile, "--raft.tls.names=node",
	}
	for _, flags := range [][]string{
		slices.Concat(secure, before, []string{"--raft.tls.mode=accept"}),
		slices.Concat(secure, before, []string{"--raft.tls.mode=dial"}),
		secure,
	} {
		for _, n := range c.nodes {
			n.Flags = slices.Concat(peers, flags)
			restart(n)
		}
	}

	// One node restarts only so that the other two, which run on, must show what they have read.
	require.NoError(t, os.WriteFile(f.CAFile, certs.Read(t, old.File, next.File), 0o600))
	next.Issue(filepath.Dir(f.CertFile), certs.Named("node"))
	restart(c.nodes[0])
	require.NoError(t, os.WriteFile(f.CAFile, certs.Read(t, next.File), 0o600))
	restart(c.nodes[0])

	require.NoError(t, l.Finish())
	found, err := l.Verify(t.Context())
	require.NoError(t, err)
	_, acked := l.Progress()
	require.Equal(t, acked, found)
	t.Logf("%d batches, longest wait %s", found, l.LongestGap())
}
