package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

func TestUpgradeOfAnUnservedClusterStopsAtThePreviousLevel(t *testing.T) {
	previousRelease := []api.OlderBroker{{Name: "b1", FeatureLevel: ops.PreviousFeatureLevel}}

	unserved := planUpgrade(ops.PreviousFeatureLevel - 1)
	require.EqualValues(t, ops.PreviousFeatureLevel, unserved.To)
	require.NoError(t, checkBrokers(previousRelease, unserved))

	served := planUpgrade(ops.PreviousFeatureLevel)
	require.EqualValues(t, ops.FeatureLevel, served.To)
	require.ErrorContains(t, checkBrokers(previousRelease, served), "b1")
}
