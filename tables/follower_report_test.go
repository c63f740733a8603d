package tables

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// problemPlane stores reports in one table.
type problemPlane struct {
	Plane
	table *ops.DescribeTableResponse
}

func (p problemPlane) ReportTable(_ context.Context, r *ops.ReportTableRequest, _ ...api.Option) (*ops.ReportTableResponse, error) {
	p.table.Problem = r.Text
	return &ops.ReportTableResponse{}, nil
}

func TestABrokerReplacesTheProblemOfAnotherOnlyWithAnotherReason(t *testing.T) {
	w := newWatcher()
	w.Plane = problemPlane{table: &w.table}
	w.table.Problem = "broker a: the registry is down"
	for range 2 {
		w.reportOutcome(t.Context(), &w.table, errors.New("the registry is down"))
	}
	require.Equal(t, "broker a: the registry is down", w.table.Problem)
	w.reportOutcome(t.Context(), &w.table, errors.New("access denied"))
	require.Equal(t, "broker b: access denied", w.table.Problem)
}
