package api

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

func TestAnUpgradeIsRefusedBesideAnOlderBroker(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		config := testConfig(t, "n1")
		n, err := raftnode.Open(config)
		require.NoError(t, err)
		defer n.Close()
		node := &atLevel{Node: n}
		node.level.Store(ops.PreviousFeatureLevel)
		e := NewEmbedded(node, EmbeddedConfig{})
		eventually(t, "the node is ready", func() bool { return n.Ready() == nil })
		join := func(name, usage string) int32 {
			b, err := e.RegisterNodeBroker(t.Context(),
				&ops.RegisterNodeBrokerRequest{NodeID: name, IncarnationID: name, Endpoints: []string{name + ":9092"}, Transient: true})
			require.NoError(t, err)
			beat := &ops.BrokerHeartbeatRequest{BrokerID: b.BrokerID, BrokerEpoch: b.BrokerEpoch, Usage: usage}
			_, err = e.BrokerHeartbeat(t.Context(), beat)
			require.NoError(t, err)
			return b.BrokerID
		}
		upgrade := func(r ClusterUpgradeRequest) error {
			_, err := e.ClusterUpgrade(t.Context(), &r)
			return err
		}
		join("current", new(Remote).usageText())
		require.NoError(t, upgrade(ClusterUpgradeRequest{}))

		forgotten := join("forgotten", `{"release":"0.8.0","feature_level":12}`)
		err = upgrade(ClusterUpgradeRequest{})
		requireCode(t, err, ops.UnsupportedFeatureLevel)
		require.ErrorContains(t, err, "older release: forgotten (0.8.0);")

		_, err = e.FenceBroker(t.Context(), &ops.FenceBrokerRequest{BrokerID: forgotten})
		require.NoError(t, err)
		eventually(t, "a broker that has stopped is no obstacle", func() bool { return upgrade(ClusterUpgradeRequest{}) == nil })
	})
}

func TestBrokerBelowTheClusterLevelIsRejected(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		for supported, want := range map[int]int{ops.FeatureLevel: http.StatusOK, ops.PreviousFeatureLevel: http.StatusNotImplemented} {
			level := strconv.Itoa(supported)
			call := s.send(t, http.MethodPost, protocol.OperationPath+"list-topics", []byte("{}"), protocol.HeaderBroker, level)
			require.Equal(t, want, call.status, "a call at level %s", level)
			offer := s.send(t, http.MethodGet, protocol.FeedPath, nil, protocol.HeaderFeatureLevel, level)
			require.Equal(t, want, offer.status, "the feed at level %s", level)
		}
		withoutLevel := s.send(t, http.MethodGet, protocol.FeedPath, nil)
		require.Contains(t, string(withoutLevel.body), "upgrade the broker")
	})
}

// unservedNode is a node whose cluster is below the feature level that this release serves.
type unservedNode struct{ *raftnode.Node }

func (unservedNode) FeatureLevel() uint64 { return ops.PreviousFeatureLevel - 1 }

func (unservedNode) Ready() error { return problem.LevelTooLow.Errorf("run cpnode cluster upgrade") }

func TestNodeBelowTheServedLevelOffersOnlyTheClusterOperations(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		n, err := raftnode.Open(testConfig(t, "n1"))
		require.NoError(t, err)
		defer n.Close()
		server := NewServer(NewEmbedded(unservedNode{n}, EmbeddedConfig{}), ServerConfig{})
		eventually(t, "the node leads", func() bool { return n.Ready() == nil })
		status := func(operation string) int {
			request := httptest.NewRequest(http.MethodPost, protocol.OperationPath+operation, strings.NewReader("{}"))
			request.Header.Set("Content-Type", "application/json")
			response := httptest.NewRecorder()
			server.ServeHTTP(response, request)
			return response.Code
		}
		require.Equal(t, http.StatusServiceUnavailable, status("list-topics"))
		require.Equal(t, http.StatusOK, status("cluster-status"))
	})
}
