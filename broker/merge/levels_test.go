package merge

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// countingPlanner counts the scans of each level.
type countingPlanner struct {
	Planner
	scans [3]int
	// onScan is optional.
	onScan func()
}

func (p *countingPlanner) FindBatchesToMerge(
	ctx context.Context, r *ops.FindBatchesToMergeRequest, options ...api.Option,
) (*ops.FindBatchesToMergeResponse, error) {
	p.scans[r.Level]++
	if p.onScan != nil {
		p.onScan()
	}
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

func TestAnIdleMergerPausesAfterASlowScan(t *testing.T) {
	c := newCluster(t, 1)
	c.run(2, sparse)
	c.run(shardTurns, nil)
	planner := &countingPlanner{Planner: c.mergers[0].planner, onScan: func() { c.Clock.Advance(600 * time.Millisecond) }}
	c.mergers[0].planner = planner
	const periods = 3
	c.run(periods*shardTurns, nil)
	require.Equal(t, periods, planner.scans[0])
	require.Equal(t, periods-1, planner.scans[1], "the merger had already visited its shard in the first period")

	c.run(4, dense)
	c.run(2*shardTurns, nil)
	c.requireMerged()
}
