package ops_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
)

func TestRaiseListsOnlyTheEffectsOfTheLevelsThatItReaches(t *testing.T) {
	effects := func(from, to uint64) string {
		return strings.Join(ops.FeatureLevelRaised{From: from, To: to}.Effects(), "\n")
	}
	require.Contains(t, effects(8, 12), "sasl.oauthbearer.shared.names")
	require.NotContains(t, effects(8, 12), "compression.type")
	require.Contains(t, effects(7, 8), "compression.type")
	require.NotContains(t, effects(7, 8), "sasl.oauthbearer.shared.names")
	require.Empty(t, effects(12, 12))
}
