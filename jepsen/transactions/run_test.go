package transactions

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/runner"
)

func TestOneRound(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: runs three processes and their clients for half a minute")
	}
	var out strings.Builder
	args := []string{"--franz-go", "--faults", "late-end,zombie,kill", filepath.Join(t.TempDir(), "run")}
	err := runner.Run(t.Context(), []runner.Workload{Workload}, args, &out)
	require.NoError(t, err, out.String())
	require.Contains(t, out.String(), "no violation in 3 faults")
}

func TestVacuous(t *testing.T) {
	copiers := []copier{{id: "java"}}
	enough := counts{"java commits": 10, "java aborts": 2, liveReads: 10,
		randomReads: 10, heldEndV1: 1, heldEndV2: 1, heldProduce: 1, heldOffsets: 1,
		outlivedBatches: 2}
	require.NoError(t, vacuous(enough, copiers))
	for what := range enough {
		less := maps.Clone(enough)
		less[what]--
		require.ErrorContains(t, vacuous(less, copiers), what)
	}
}
