package merge

import (
	"time"

	"github.com/cpnode/cpnode/ops"
)

// A partition that keeps its records for less than shortLife is spared while its rows are large enough on average: largeRow
// at shortLife, and less in proportion down to shortestLife. Whatever their retention, spared partitions thus have at
// most 3,600 rows for each MiB/s that they take.
const shortLife, shortestLife = time.Hour, time.Minute

// expiresTooSoon reports whether a partition's rows expire too soon to repay a copy.
func expiresTooSoon(p *ops.PartitionToMerge) bool {
	if p.LifetimeMs == 0 || p.LifetimeMs >= shortLife.Milliseconds() || p.LogBatches > maxLogRows {
		return false
	}
	return p.LogBytes/p.LogBatches >= largeRow*max(p.LifetimeMs, shortestLife.Milliseconds())/shortLife.Milliseconds()
}

// lifeClass says which rows may share an object: it is deleted only when the last of them is.
type lifeClass int

// Classes 0 to 5 end at 1, 4, 16, 64, 256 and 1,024 hours. Each costs a PUT where it occurs, so they are few.
const (
	longLived lifeClass = 6 + iota
	compactedLife
)

func classOf(life ops.Lifetime) lifeClass {
	switch {
	case life.Compacted:
		return compactedLife
	case life.Ms == 0:
		return longLived
	}
	class := lifeClass(0)
	for end := time.Hour.Milliseconds(); class < longLived && life.Ms > end; end *= 4 {
		class++
	}
	return class
}
