package checker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/history"
)

func TestVacuousRunIsUndecided(t *testing.T) {
	s, v := &script{}, &Verdict{}
	recorded := []history.Figure{{Metric: "gets", Value: 1, Least: 1}, {Metric: "hedges"}, {Metric: "merges", Least: 1}}
	s.group(history.GroupCoverage, history.BrokerMetrics, &struct{}{}, recorded)
	figures, err := checkCoverage(v, s.records)
	require.NoError(t, err)
	require.Equal(t, recorded, figures)
	require.Equal(t, []string{"the run is vacuous: merges is 0, and must be at least 1"}, v.Unknown)
}
