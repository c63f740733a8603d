package ops

import (
	"math"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// Lifetime estimates how long the records of a partition will be retained. Workers use it only to choose what to copy and into
// which object, so it never causes a deletion.
type Lifetime struct {
	Ms        int64 // 0 means forever
	Compacted bool  // compaction may remove records earlier
}

// Retention holds the parts of a topic's config that determine the lifetime of its records.
type Retention struct {
	ms, bytes int64 // negative: no limit
	compacted bool
}

// RetentionOf returns the Retention of a topic.
func RetentionOf(t *store.Topic) Retention {
	r := Retention{ms: -1, bytes: -1, compacted: isCompacted(t)}
	if HasCleanupPolicy(t.Config, "delete") {
		r.ms = topicconfig.RetentionMs.Of(t.Config)
		r.bytes = topicconfig.RetentionBytes.Of(t.Config)
	}
	return r
}

// Lifetime returns the expected lifetime of the records of l. That is retention.ms or, if shorter, the time that the log takes to
// grow by retention.bytes at its past rate.
func (r Retention) Lifetime(l *store.Log, nowMs int64) Lifetime {
	ms := math.Inf(1)
	if r.ms >= 0 {
		ms = float64(r.ms)
	}
	// The rate is estimated only once the log has reached half of its size limit. Before that, the estimate would be unreliable.
	age := float64(nowMs) - float64(l.EarliestBatchTimestamp)
	if r.bytes >= 0 && l.ByteSize > r.bytes/2 && age > 0 {
		ms = min(ms, age*float64(r.bytes)/float64(l.ByteSize))
	}
	if ms >= math.MaxInt64/2 {
		return Lifetime{Compacted: r.compacted}
	}
	return Lifetime{max(int64(ms), 1), r.compacted}
}
