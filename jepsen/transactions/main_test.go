package main

import (
	"io"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOneRound(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: runs three processes and their clients for half a minute")
	}
	var out strings.Builder
	err := start(t.Context(), []string{"--franz-go", "--steps", "late-end,zombie,kill", filepath.Join(t.TempDir(), "run")}, &out)
	require.NoError(t, err, out.String())
	require.Contains(t, out.String(), "no violation in 1 rounds of 3 steps")
}

func TestCommandLine(t *testing.T) {
	require.ErrorContains(t, start(t.Context(), []string{"--steps", "kill,flood", "dir"}, io.Discard), `"flood" is not one of late-end`)
	require.ErrorContains(t, start(t.Context(), []string{"--steps", "quick"}, io.Discard), "name one directory")
}

func TestVacuous(t *testing.T) {
	copiers := []copier{{id: "java"}}
	enough := counts{"java commits": 10, "java aborts": 2, liveReads: 10, randomReads: 10, heldEndV1: 1, heldEndV2: 1, heldProduce: 1, heldOffsets: 1,
		outlivedBatches: 2}
	require.NoError(t, vacuous(enough, copiers))
	for what := range enough {
		less := maps.Clone(enough)
		less[what]--
		require.ErrorContains(t, vacuous(less, copiers), what)
	}
}
