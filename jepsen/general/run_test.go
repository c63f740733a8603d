package general

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/page"
	"github.com/cpnode/cpnode/jepsen/runner"
)

// A short run holds, and leaves no process, which would keep its directory from being
// checked. Its history can be judged again, and what is made wrong in it is noticed.
func TestShortRun(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: runs three processes for half a minute")
	}
	dir := filepath.Join(t.TempDir(), "run")
	var out strings.Builder
	args := []string{"--faults", "kill,pause,cut,mix", "--count", "8", "--ops", "2000", "--seed", "1", "--objects=false", dir}
	require.NoError(t, runner.Run(t.Context(), []runner.Workload{Workload}, args, &out), "%s", &out)
	t.Log(out.String())
	report, err := checker.Check(t.Context(), dir, checker.DefaultConfig())
	require.NoError(t, err)
	require.True(t, report.OK())

	acknowledged := report.Summary.Operations["commit-file"][history.OK]
	require.Greater(t, acknowledged, 100)
	require.Greater(t, report.Summary.Operations["switch: commit-seal"][history.OK], 0)
	require.Greater(t, report.Summary.Operations["kafka: produce"][history.OK], 100)
	require.Greater(t, report.Summary.Operations["kafka: poll"][history.OK], 0)
	require.Greater(t, report.Summary.Operations["kafka: damage"][history.OK], 0)
	require.Greater(t, report.Summary.Operations["kafka: mistake"][history.Refused], 0)
	for _, file := range []string{page.TextFile, page.JSONFile, page.PageFile} {
		require.FileExists(t, filepath.Join(dir, file))
	}

	for way, check := range map[string]string{
		"lost-commit": checker.CheckAcknowledged, "offset-twice": checker.CheckOffsets, "stale-read": checker.CheckFresh,
	} {
		config := checker.DefaultConfig()
		config.Doctor = way
		report, err := checker.Check(t.Context(), dir, config)
		require.NoError(t, err)
		require.Contains(t, report.Doctored, "line ")
		require.True(t, slices.ContainsFunc(report.Violations, func(v checker.Violation) bool { return v.Check == check }), "%s: %v",
			way, report.Violations)
	}
}
