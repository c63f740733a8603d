package api

import (
	"testing"

	"github.com/stretchr/testify/require"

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
		node.level.Store(ops.BrokerReleasesLevel - 1)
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

		forgotten := join("forgotten", "")
		err = upgrade(ClusterUpgradeRequest{})
		requireCode(t, err, ops.UnsupportedFeatureLevel)
		require.ErrorContains(t, err, "older release: forgotten (0.6.0 or older);")
		require.Empty(t, e.olderNonConverters(), "it converts until the level is raised")
		require.NoError(t, upgrade(ClusterUpgradeRequest{AllowOlderBrokers: true}))

		_, err = e.FenceBroker(t.Context(), &ops.FenceBrokerRequest{BrokerID: forgotten})
		require.NoError(t, err)
		eventually(t, "a broker that has stopped is no obstacle", func() bool { return upgrade(ClusterUpgradeRequest{}) == nil })
	})
}
