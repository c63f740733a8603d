package ops

import (
	"cmp"
	"math"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// HasCleanupPolicy reports whether the cleanup.policy in a topic's config includes policy, which is "compact" or "delete".
func HasCleanupPolicy(config map[string]string, policy string) bool {
	return topicconfig.HasCleanupPolicy(config, policy)
}

// CheckCompactionLags returns an INVALID_CONFIG error if the minimum compaction lag is above the maximum. config must be the
// topic's complete config. create-topics makes this check only if one of the lags changes.
func CheckCompactionLags(config map[string]string) *Error {
	least := topicconfig.MinCompactionLagMs.Of(config)
	most := topicconfig.MaxCompactionLagMs.Of(config)
	if least > most {
		return Errorf(InvalidConfig, "%s (%d) must not be greater than %s (%d)",
			topicconfig.MinCompactionLagMs.Name, least, topicconfig.MaxCompactionLagMs.Name, most)
	}
	return nil
}

// whyNotCompactable returns the reason why cpnode must not compact the topic, or "" if it may.
func whyNotCompactable(t *store.Topic) string {
	switch {
	case !HasCleanupPolicy(t.Config, "compact"):
		return "its cleanup.policy does not include compact"
	case topicconfig.RemoteStorageEnable.Of(t.Config):
		return "it has " + topicconfig.RemoteStorageEnable.Name
	case t.Registrations > 0:
		return "other brokers have registered its partitions"
	}
	return ""
}

// isCompacted reports whether compaction runs on the topic: it is live, marked for compaction, and still eligible.
func isCompacted(t *store.Topic) bool {
	return t.CompactedSince != 0 && !t.Deleted && whyNotCompactable(t) == ""
}

// replaceConfig sets the config of t. It removes the compaction mark if cleanup.policy no longer includes compact.
func replaceConfig(t *store.Topic, config map[string]string) {
	t.Config = config
	if t.CompactedSince != 0 && !HasCleanupPolicy(config, "compact") {
		t.CompactedSince = 0
	}
}

// compactedLog returns a live log and its topic. ok is false if there is no such log, or the topic is not compacted.
func compactedLog(tx *store.ReadTx, k store.LogKey) (t store.Topic, l store.Log, ok bool, err error) {
	if t, ok, err = tx.Topic(k.Topic); err != nil || !ok || !isCompacted(&t) {
		return t, l, false, err
	}
	l, ok, err = tx.LiveLog(k)
	return t, l, ok, err
}

// CompactionLeaseMs is how long a pass belongs to the worker that has begun or renewed it. The lease only avoids duplicate work.
// Correctness rests on the pass number, which fences the previous worker when another takes over.
const CompactionLeaseMs = 15_000

// isLeased reports whether the pass is running and its lease is valid. It compares the absolute difference, so that a lease also
// ends if the clock has been set back.
func isLeased(p *store.CompactionPass, nowMs int64) bool {
	return p.Running && max(nowMs-p.RenewedAt, p.RenewedAt-nowMs) < CompactionLeaseMs
}

// passBytes limits the dirty bytes of one pass, unless twice the log's clean bytes is more. So a pass over a large backlog ends
// in reasonable time. Successive passes grow geometrically, and together read the backlog only a few times.
const passBytes = 16 << 30

// retryUnreadMs is the time after which a log with unreadable batches is due again.
const retryUnreadMs = 3_600_000

// compactionRules holds the settings that determine when the logs of one topic are due for compaction. A batch is clean once a
// pass has processed it, and dirty until then.
type compactionRules struct {
	nowMs          int64
	markedAt       int64   // when the topic was marked for compaction
	waitMs         int64   // how long dirty batches wait for a pass: segment.ms, capped by maxLagMs and by the request
	minLagMs       int64   // min.compaction.lag.ms
	maxLagMs       int64   // max.compaction.lag.ms
	tombstoneMs    int64   // delete.retention.ms
	segmentBytes   int64   // segment.bytes: this many dirty bytes need not wait for waitMs
	ratio          float64 // min.cleanable.dirty.ratio
	keepTombstones bool    // no tombstone expires, because ages are unreliable
	revertible     bool    // the topic was migrated here and accepts writes, but its migration can still be reverted
	maxRows        int     // the maximum number of batches to read of one log
}

// compactionRulesOf reads the rules from a topic's config.
func compactionRulesOf(t *store.Topic, maxWaitMs, nowMs int64, lim Limits) compactionRules {
	maxLagMs := topicconfig.MaxCompactionLagMs.Of(t.Config)
	return compactionRules{
		nowMs:        nowMs,
		markedAt:     t.CompactedSince,
		waitMs:       min(topicconfig.SegmentMs.Of(t.Config), maxLagMs, maxWaitMs),
		minLagMs:     topicconfig.MinCompactionLagMs.Of(t.Config),
		maxLagMs:     maxLagMs,
		tombstoneMs:  topicconfig.DeleteRetentionMs.Of(t.Config),
		segmentBytes: topicconfig.SegmentBytes.Of(t.Config),
		ratio:        topicconfig.MinCleanableDirtyRatio.Of(t.Config),
		maxRows:      lim.AnswerRows,
		revertible:   t.Migration != nil && t.Migration.Sealed(),
	}
}

// never is the due time of something that does not become due.
const never = math.MaxInt64

// timeAfter returns ms + span, or never if that would overflow. span must not be negative.
func timeAfter(ms, span int64) int64 { return ms + min(span, never-max(ms, 0)) }

// duePass describes the next pass over a log.
type duePass struct {
	since        int64 // when the pass became due; a time in the future, or never, means that it is not due
	end          int64 // the offset at which the pass ends
	expiredBelow int64 // the pass removes the tombstones below this offset
	rowsRead     int   // the cost of finding this out
	retry        bool  // its only purpose is to read what the previous pass could not
}

// nextPass returns the next pass over a log that has none running. There are three reasons for one: tombstones have expired,
// dirty batches are due, or an earlier pass could not read a batch. It scans batches only if the log's row says that they may be
// due.
func (r *compactionRules) nextPass(tx *store.ReadTx, k store.LogKey, l *store.Log) (duePass, error) {
	state := l.Compaction()
	p := duePass{since: never, end: l.CleanEnd(), rowsRead: 1}
	table, err := tableWaitOf(tx, k)
	if err != nil || table.keepsBelow(l.CleanEnd(), 0, r.nowMs) { // every pass rewrites the clean batches too
		return p, err
	}
	for _, h := range state.Horizons {
		if at := timeAfter(h.At, r.tombstoneMs); at <= r.nowMs && r.mayExpire(h, l) {
			p.since = min(p.since, at)
			p.expiredBelow = h.Below
		}
	}
	c := tx.DirtyBatches(l)
	if c.Next() {
		// A pass for expired tombstones includes the dirty batches only if they are due themselves. Otherwise their tombstones
		// would in turn make the next pass due, whatever the dirty ratio is.
		dirty := r.nextDirtyPass(&c, l, table)
		p.rowsRead += dirty.rowsRead
		if dirty.since <= r.nowMs {
			p.since = min(p.since, dirty.since)
			p.end = dirty.end
		}
	}
	// Retry unread batches, since the object store may only have been unavailable.
	if p.since > r.nowMs && state.Unread < p.end {
		p.since = timeAfter(state.CompactedAt, retryUnreadMs)
		p.retry = true
	}
	// A pass counts as due no earlier than the topic's mark for compaction, or the end of the previous pass. Otherwise the age of old
	// records would be reported as a delay of compaction.
	if p.since <= r.nowMs {
		p.since = min(max(p.since, r.markedAt, state.CompactedAt), r.nowMs)
	}
	return p, c.Err()
}

// mayExpire reports whether the tombstones below h may be removed once they are old enough. Those above the seal of a revertible
// copy must stay: the source still has the records that they delete, so a revert has to send them there.
func (r *compactionRules) mayExpire(h store.Horizon, l *store.Log) bool {
	return !r.keepTombstones && (!r.revertible || h.Below <= copyOf(l).Seal)
}

// nextDirtyPass returns when the dirty batches of l are due, and how far the pass goes. c must be at the first of them.
//
// They are due after the maximum lag. They are due earlier if they reach the dirty ratio, and have either waited for waitMs or
// filled a segment.
func (r *compactionRules) nextDirtyPass(c *store.BatchCursor, l *store.Log, table tableWait) duePass {
	state := l.Compaction()
	dirty := l.DirtyBytes()
	oldest := min(cmp.Or(state.DirtySince, never), c.Batch().LogAppendTimestamp)
	waited := timeAfter(oldest, r.waitMs)
	overdue := timeAfter(oldest, r.maxLagMs)
	mayBeDue := r.reachesRatio(dirty, state.CleanBytes) && (waited <= r.nowMs || dirty >= r.segmentBytes)
	if overdue > r.nowMs && !mayBeDue {
		return duePass{since: never}
	}
	d := r.measureCleanable(c, l, table)
	p := duePass{since: never, rowsRead: d.rows}
	if d.oldEnd > 0 {
		p.since = min(overdue, max(waited, d.ratioAt))
		p.end = d.oldEnd
	}
	if d.segmentAt != never {
		p.since = min(p.since, d.segmentAt)
		p.end = d.end
	}
	return p
}

// reachesRatio reports whether the dirty bytes make up at least min.cleanable.dirty.ratio of all bytes.
func (r *compactionRules) reachesRatio(dirty, clean int64) bool {
	return float64(dirty) >= r.ratio*float64(dirty+clean)
}

// cleanableRange describes the dirty batches that a pass may process now. As in Kafka, only they count towards the dirty ratio.
// Otherwise a topic with a long minimum lag would be due all the time, for a few records each time.
type cleanableRange struct {
	rows      int
	end       int64 // the offset after the last of them; 0 if there are none
	oldEnd    int64 // the offset after those that are older than half of waitMs; 0 if there are none
	ratioAt   int64 // when they reached the dirty ratio, or never
	segmentAt int64 // when they reached both the ratio and segment.bytes, or never
}

// measureCleanable scans the dirty batches from c, which must be at the first of them. It stops at the last stable offset, at a
// batch that is younger than the minimum lag or that the topic's table waits for, or when the pass is full.
func (r *compactionRules) measureCleanable(c *store.BatchCursor, l *store.Log, table tableWait) cleanableRange {
	d := cleanableRange{ratioAt: never, segmentAt: never}
	clean := l.Compaction().CleanBytes
	bytes := int64(0)
	at := int64(0) // the time since which this batch and all before it have been cleanable
	for more := true; more; more = c.Next() {
		b := c.Batch()
		// Without a minimum lag, a timestamp in the future must not hold up the pass.
		if r.minLagMs == 0 {
			at = max(at, min(b.LogAppendTimestamp, r.nowMs))
		} else {
			at = max(at, timeAfter(max(b.LogAppendTimestamp, b.Timestamp()), r.minLagMs))
		}
		if b.LastOffset >= l.LastStableOffset() || at > r.nowMs || table.keeps(b, r.nowMs) {
			break
		}
		if d.oldEnd == d.end && timeAfter(b.LogAppendTimestamp, r.waitMs/2) <= r.nowMs {
			d.oldEnd = b.LastOffset + 1
		}
		d.rows++
		d.end = b.LastOffset + 1
		bytes += b.ByteSize
		full := d.rows >= r.maxRows || bytes/2 >= max(passBytes/2, clean)
		if full || r.reachesRatio(bytes, clean) {
			d.ratioAt = min(d.ratioAt, at)
			if bytes >= r.segmentBytes {
				d.segmentAt = min(d.segmentAt, at)
			}
		}
		if full {
			break
		}
	}
	return d
}

// recordDirtySince saves the append time of the oldest dirty batch of a compacted log in l, unless one is saved already. It must
// be called before a merge, which gives that batch the time of the newest one that it is merged with, and would so postpone
// compaction.
func recordDirtySince(tx *store.ReadTx, k store.LogKey, l *store.Log) error {
	state := l.Compaction()
	if !rulesOf(tx).compacts() || state.DirtySince != 0 {
		return nil
	}
	if t, _, err := tx.Topic(k.Topic); err != nil || t.CompactedSince == 0 {
		return err
	}
	c := tx.DirtyBatches(l)
	if c.Next() {
		state.DirtySince = c.Batch().LogAppendTimestamp
		l.SetCompaction(state)
	}
	return c.Err()
}
