package runner

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/report"
)

func TestListPrintsThePlan(t *testing.T) {
	var out strings.Builder
	require.NoError(t, Run(t.Context(), table, strings.Fields("--list --workloads all --faults all"), &out))
	require.Regexp(t, `\n  kill +1 +1\n`, out.String())
	require.Regexp(t, `\n  no-bucket +1 +-\n`, out.String())
	require.Regexp(t, `\n  its own +2 of 2 +1 of 1\n`, out.String())
	const leftOut = "left out:\n  two, since " + noBucket + ": no-bucket, slow-bucket, throttled-bucket, silent-bucket\n"
	require.True(t, strings.HasSuffix(out.String(), leftOut), out.String())
}

func TestMatrixSaysWhyAFaultWasLeftOut(t *testing.T) {
	_, plans, err := parsed(t, "--workloads all --faults kill,cut,disk,end")
	require.NoError(t, err)
	m := newMatrix(plans)
	plans[0].impossible["disk"] = "nothing can be mounted"
	m[0].met = report.Counts{"kill": 3, "end": 1}
	m[0].finished = true
	m[1].met = report.Counts{"cut": 1}
	var out strings.Builder
	require.NoError(t, m.print(&out, true))
	require.Regexp(t, `\n  kill +3 +0\n`, out.String())
	for _, line := range []string{
		"one, since nothing can be mounted: disk\n",
		"one, since the run was too short: cut\n",
		"one, since they were not selected: hold, pause, mix,",
		"two, since the workload has failed or was interrupted: kill, disk\n",
	} {
		require.Contains(t, out.String(), line)
	}
}
