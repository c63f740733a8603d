package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// `cpnode cluster status` reports a node as unreachable if the node's local view takes long.
func TestANodeThatWaitsForItsPeersGivesItsStatusWithoutWaiting(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		node := t.StartNode(t.MemberConfig(t.NodeConfig(), t.ThreePeers(), 0))

		began := time.Now() // on simulated time, which passes only during a wait
		status, err := node.Plane().ClusterStatus(t.Context(), &api.ClusterStatusRequest{}, api.Stale())
		require.NoError(t, err)
		require.Zero(t, time.Since(began))
		require.Len(t, status.Members, 1)
		require.EqualValues(t, problem.NotJoined, status.Members[0].ProblemCode)
	})
}
