package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestANodeThatLostItsDataIsReadyOnlyOnceItVotes(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		bucket := objectstore.NewMemory(nil)
		nodes, configs := startThree(t, false, bucket, bucket, bucket)
		t.AwaitReady(nodes...)
		require.NoError(t, nodes[2].Close())
		configs[2].Node.DataDir = t.TempDir()
		replaced := t.StartNode(configs[2])
		t.Eventually("readiness", func() bool { return replaced.Ready() == nil })

		status, err := nodes[0].Plane().ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
		require.NoError(t, err)
		var roles []string
		for _, m := range status.Members {
			roles = append(roles, m.Role)
		}
		require.Equal(t, []string{"voter", "voter", "voter"}, roles)
	})
}
