package merge

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// countingPlanner counts the scans of each level.
type countingPlanner struct {
	Planner
	scans [3]int
}

func (p *countingPlanner) FindBatchesToMerge(
	ctx context.Context, r *ops.FindBatchesToMergeRequest, options ...api.Option,
) (*ops.FindBatchesToMergeResponse, error) {
	p.scans[r.Level]++
	return p.Planner.FindBatchesToMerge(ctx, r, options...)
}

func TestAnIdleMergerSeldomScansTheUpperLevels(t *testing.T) {
	c := newCluster(t, 1)
	c.run(2, sparse)
	c.run(shardTurns, nil)
	planner := &countingPlanner{Planner: c.mergers[0].planner}
	c.mergers[0].planner = planner
	const periods = 3
	c.run(periods*shardTurns, nil)
	require.GreaterOrEqual(t, planner.scans[0], periods*shardTurns)
	require.Equal(t, []int{periods, periods}, planner.scans[1:])
}
