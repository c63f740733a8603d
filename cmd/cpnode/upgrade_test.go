//go:build long

// This test builds the next release. It has the build tag, so that the short tests need not compile the fault harness.

package main

import (
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	nodes "github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/nextrelease"
)

// become stops the node with SIGTERM, and starts it with another binary.
func (n *child) become(t *testing.T, binary string) {
	t.Helper()
	require.NoError(t, n.Stop())
	n.Binary = binary
	require.NoError(t, n.Start())
	require.NoError(t, n.AwaitReady(t.Context()))
}

// Three nodes go to the next release one after the other. Nothing of it is to be had
// before all run it and the level was raised; a node that goes back then stops, says
// why, and spoils nothing.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	after := filepath.Join(t.TempDir(), "cpnode")
	require.NoError(t, nextrelease.Build(t.Context(), after))
	c, err := newCluster(t, t.TempDir())
	require.NoError(t, err)
	t.Cleanup(c.Close)
	before := c.nodes[0].Binary
	require.NoError(t, c.Start(t.Context()))
	l, err := startLoad(t.Context(), c, 2, demoOrders)
	require.NoError(t, err)
	status, answer, _ := post(t, c.nodes[0], "fence-object", `{"object_key": "k"}`)
	require.Equal(t, http.StatusNotFound, status, answer)

	for i, n := range c.nodes {
		n.become(t, after)
		status, answer, header := post(t, n, "fence-object", `{"object_key": "k"}`)
		require.Equal(t, http.StatusNotImplemented, status, answer)
		require.Contains(t, answer, "UNSUPPORTED_FEATURE_LEVEL")
		require.Equal(t, fmt.Sprint(ops.FeatureLevel), header.Get("X-Cpnode-Feature-Level"))
		if i < len(c.nodes)-1 {
			refusedUpgrade(t, after, c, c.nodes[i+1:])
		}
	}
	last := c.nodes[len(c.nodes)-1]
	last.become(t, before)
	refusedUpgrade(t, after, c, []*child{last})
	require.NoError(t, last.Stop())
	last.Binary = after
	require.NoError(t, last.Start()) // and is waited for
	require.Contains(t, upgrade(t, after, c), fmt.Sprintf("feature level %d -> %d\n", ops.FeatureLevel, ops.FeatureLevel+1))
	require.Contains(t, upgrade(t, after, c), fmt.Sprintf("already at feature level %d", ops.FeatureLevel+1))
	for _, n := range c.nodes {
		require.NoError(t, nodes.Eventually(t.Context(), "the operation to be there", func() (bool, error) {
			status, _, header := post(t, n, "fence-object", `{"object_key": "k"}`)
			return status == http.StatusOK && header.Get("X-Cpnode-Feature-Level") == fmt.Sprint(ops.FeatureLevel+1), nil
		}))
	}
	require.NoError(t, l.Finish())
	goesBack(t, c, before, after)
	_, err = l.Verify(t.Context())
	require.NoError(t, err)
}

// upgrade runs cluster upgrade of a release, which must succeed.
func upgrade(t *testing.T, binary string, c *localCluster) string {
	t.Helper()
	out, err := upgradeCommand(t, binary, c).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

func upgradeCommand(t *testing.T, binary string, c *localCluster) *exec.Cmd {
	return exec.CommandContext(t.Context(), binary, "cluster", "upgrade", "--yes", "--endpoints", strings.Join(c.URLs(), ","))
}

// refusedUpgrade expects the members that are not ready to be named.
func refusedUpgrade(t *testing.T, binary string, c *localCluster, old []*child) {
	t.Helper()
	out, err := upgradeCommand(t, binary, c).CombinedOutput()
	require.Error(t, err, "it was raised: %s", out)
	require.Contains(t, string(out), "UNSUPPORTED_FEATURE_LEVEL")
	for _, n := range old {
		require.Contains(t, string(out),
			fmt.Sprintf("%s runs a version that supports feature level %d; upgrade it first", n.ID, ops.FeatureLevel))
	}
}

// goesBack starts a node with the release before, which must not go on, and then
// again with its own.
func goesBack(t *testing.T, c *localCluster, before, after string) {
	n := c.nodes[2]
	require.NoError(t, n.Stop())
	n.Binary = before
	require.NoError(t, n.Start())
	require.ErrorContains(t, n.AwaitReady(t.Context()), fmt.Sprintf("the cluster is at feature level %d, this version "+
		"supports %d: run a newer version on this node", ops.FeatureLevel+1, ops.FeatureLevel))
	n.Kill()
	n.become(t, after)
	_, err := c.Settle(t.Context())
	require.NoError(t, err)
}
