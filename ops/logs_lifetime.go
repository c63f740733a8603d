package ops

import (
	"math"

	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// Lifetime is how long the records of a partition are expected to stay. It only guides what workers copy, and where to.
type Lifetime struct {
	Ms        int64 // 0: without end
	Compacted bool  // they may go at any time before that
}

// Retention is what a topic's config says about the lifetime of its records.
type Retention struct {
	ms, bytes int64 // negative: no limit
	compacted bool
}

// RetentionOf reads a topic's config.
func RetentionOf(t *store.Topic) Retention {
	r := Retention{ms: -1, bytes: -1, compacted: isCompacted(t)}
	if HasCleanupPolicy(t.Config, "delete") {
		r.ms = topicconfig.RetentionMs.Of(t.Config)
		r.bytes = topicconfig.RetentionBytes.Of(t.Config)
	}
	return r
}

// Lifetime is retention.ms, or the time in which the log has turned over retention.bytes if that is shorter.
func (r Retention) Lifetime(l *store.Log, nowMs int64) Lifetime {
	ms := math.Inf(1)
	if r.ms >= 0 {
		ms = float64(r.ms)
	}
	// A log that is far from its limit says too little about its rate.
	if age := float64(nowMs) - float64(l.EarliestBatchTimestamp); r.bytes >= 0 && l.ByteSize > r.bytes/2 && age > 0 {
		ms = min(ms, age*float64(r.bytes)/float64(l.ByteSize))
	}
	if ms >= math.MaxInt64/2 {
		return Lifetime{Compacted: r.compacted}
	}
	return Lifetime{max(int64(ms), 1), r.compacted}
}
