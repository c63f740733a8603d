package tables

import (
	"context"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// servedErasures wraps the control plane for a converter, so that a table's Erased also counts the erasures that wait only for the AWS Glue
// catalog to be updated. A broker has no work left for such erasures, and must not rewind the table to a version before such an erasure.
type servedErasures struct{ Plane }

// ListTables lists the tables. Each table's count of finished erasures (Erased) also includes the erasures that wait only for the AWS Glue
// catalog to be updated, because a broker has no work left for such an erasure.
func (p servedErasures) ListTables(ctx context.Context, r *ops.ListTablesRequest, options ...api.Option) (*ops.ListTablesResponse, error) {
	listed, err := p.Plane.ListTables(ctx, r, options...)
	if err != nil {
		return listed, err
	}
	for i := range listed.Tables {
		listed.Tables[i].Erased += listed.Tables[i].Glue.WaitingErasures
	}
	return listed, nil
}

// DescribeTable describes a table. The count of finished erasures (Erased) also includes the erasures that wait only for the AWS Glue
// catalog to be updated, because a broker has no work left for such an erasure.
func (p servedErasures) DescribeTable(
	ctx context.Context, r *ops.DescribeTableRequest, options ...api.Option,
) (*ops.DescribeTableResponse, error) {
	t, err := p.Plane.DescribeTable(ctx, r, options...)
	if err == nil {
		t.Erased += t.Glue.WaitingErasures
	}
	return t, err
}
