package server_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/release"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// joinOlderBroker registers a broker that reports no release.
func joinOlderBroker(t *testbed.Bed, s *server.Server, name string) {
	registered, err := s.Plane().RegisterNodeBroker(t.Context(),
		&ops.RegisterNodeBrokerRequest{NodeID: name, IncarnationID: name, Endpoints: []string{"old:9092"}, Transient: true})
	require.NoError(t, err)
	_, err = s.Plane().BrokerHeartbeat(t.Context(),
		&ops.BrokerHeartbeatRequest{BrokerID: registered.BrokerID, BrokerEpoch: registered.BrokerEpoch})
	require.NoError(t, err)
}

func TestStatusNamesAnOlderBroker(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.Objects = nil
		c.ObjectStore = objectstore.Config{Type: objectstore.TypeDirectory, Directory: t.TempDir()}
		s := t.StartReadyNode(c)
		t.StartReadyBroker(t.BrokerConfig(c, s))
		joinOlderBroker(t, s, "forgotten")
		t.Eventually("the releases", func() bool {
			status := statusAt(t, s)
			return len(status.OlderBrokers) > 0 && status.Brokers[1].Release != ""
		})
		status := statusAt(t, s)
		forgotten := api.OlderBroker{BrokerID: status.Brokers[2].BrokerID, Name: "forgotten", FeatureLevel: -1}
		require.Equal(t, []api.OlderBroker{forgotten}, status.OlderBrokers)
		require.Empty(t, status.BrokerProblems)
		for _, b := range status.Brokers[:2] {
			require.Equal(t, release.Version(), b.Release)
			require.EqualValues(t, ops.FeatureLevel, b.FeatureLevel)
		}
	})
}
