package server_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestARunningNodeStopsItsBrokerBeforeItIsRemoved(t *testing.T) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				bucket := objectstore.NewMemory(nil)
				nodes, _ := startThree(t, false, bucket, bucket, bucket)
				t.AwaitReady(nodes...)
				status, err := nodes[0].Plane().ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
				require.NoError(t, err)
				names := []string{"a", "b", "c"}
				i := slices.IndexFunc(names, func(name string) bool { return (name == status.LeaderID) == (role == "leader") })
				leaving, staying := nodes[i], nodes[(i+1)%len(nodes)].Plane()
				produce(t, leaving, "before")

				t.Eventually("the removal", func() bool { // it is rejected until the leader has heard from all members
					response, err := staying.ClusterRemove(t.Context(), &api.ClusterRemoveRequest{NodeID: names[i], AwaitDrain: true})
					return err == nil && !response.Draining
				})

				status, err = staying.ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
				require.NoError(t, err)
				require.Len(t, status.Members, 2)
				isInService := func(b api.BrokerStatus) bool { return b.Name == names[i] && !b.Fenced }
				require.False(t, slices.ContainsFunc(status.Brokers, isInService))
				_, err = t.Dial(leaving.Addresses().Kafka.Listen)
				require.Error(t, err, "its Kafka listener is closed")
				t.Eventually("HTTP connections to end, so that a load balancer picks another node for the retry", func() bool {
					response, err := t.HTTP.Get(testbed.URL(leaving) + "/readyz")
					return err == nil && response.Body.Close() == nil && response.Close
				})
			})
		})
	}
}

func TestARejectedRemovalLeavesTheBrokerInService(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		node := t.StartReadyNode(c)
		_, err := node.Plane().ClusterRemove(t.Context(), &api.ClusterRemoveRequest{NodeID: c.Node.NodeID})
		require.ErrorContains(t, err, "is the only voter")
		produce(t, node, "after")
		require.NoError(t, node.Ready())
	})
}
