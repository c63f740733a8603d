package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
)

func TestANodeThatLostItsDataIsReadyOnlyOnceItVotes(t *testing.T) {
	t.Parallel()
	bucket := objectstore.NewMemory(nil)
	nodes, configs := startThree(t, false, bucket, bucket, bucket)
	for _, s := range nodes {
		require.NoError(t, s.WaitReady(t.Context()))
	}
	require.NoError(t, nodes[2].Close())
	configs[2].Node.DataDir = t.TempDir()
	replaced := launch(t, configs[2])
	eventually(t, "readiness", func() bool { return replaced.Ready() == nil })

	status, err := nodes[0].Plane().ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
	require.NoError(t, err)
	var roles []string
	for _, m := range status.Members {
		roles = append(roles, m.Role)
	}
	require.Equal(t, []string{"voter", "voter", "voter"}, roles)
}
