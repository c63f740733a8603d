package merge

import (
	"time"

	"github.com/cpnode/cpnode/ops"
)

// A partition that keeps its records for less than shortLife is not copied while its rows are large enough on average:
// largeRow at shortLife, and less in proportion down to shortestLife. Whatever their retention, such partitions thus have at
// most 3,600 rows for each MiB/s written to them.
const shortLife, shortestLife = time.Hour, time.Minute

// expiresTooSoon reports whether a partition's rows expire too soon to repay a copy.
func expiresTooSoon(p *ops.PartitionToMerge) bool {
	if p.LifetimeMs == 0 || p.LifetimeMs >= shortLife.Milliseconds() || p.LogBatches > maxLogRows {
		return false
	}
	return p.LogBytes/p.LogBatches >= largeRow*max(p.LifetimeMs, shortestLife.Milliseconds())/shortLife.Milliseconds()
}
