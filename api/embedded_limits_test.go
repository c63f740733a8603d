package api

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestEmbeddedHasTheLimitsOfItsNode(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		config := testConfig(t, "n1")
		config.Settings.Limits.ObjectKey = 2000
		node, err := raftnode.Open(config)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, node.Close()) })
		plane := NewEmbedded(node, EmbeddedConfig{})
		eventually(t, "the node to be ready", func() bool { return node.Ready() == nil })
		_, err = plane.CommitFile(t.Context(), commitOf(strings.Repeat("k", 1500), 1))
		require.NoError(t, err)
		_, err = plane.CommitFile(t.Context(), commitOf(strings.Repeat("k", 2001), 1))
		requireCode(t, err, ops.InvalidRequest)
	})
}
