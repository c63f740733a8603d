package ops

import (
	"cmp"
	"math"

	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// HasCleanupPolicy reports whether a topic's config has a policy: "compact" or "delete".
func HasCleanupPolicy(config map[string]string, policy string) bool {
	return topicconfig.HasCleanupPolicy(config, policy)
}

// CheckCompactionLags says why a topic cannot have a config, which must be its whole one; nil if it can. It applies from
// CompactionLevel on, where a lag changes.
func CheckCompactionLags(config map[string]string) *Error {
	least := topicconfig.MinCompactionLagMs.Of(config)
	most := topicconfig.MaxCompactionLagMs.Of(config)
	if least > most {
		return Errorf(InvalidConfig, "%s (%d) must not be greater than %s (%d)",
			topicconfig.MinCompactionLagMs.Name, least, topicconfig.MaxCompactionLagMs.Name, most)
	}
	return nil
}

// cannotCompact says why a topic's records are not cpnode's to rewrite; empty if they are.
func cannotCompact(t *store.Topic) string {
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

// isCompacted reports whether passes run over the topic's logs.
func isCompacted(t *store.Topic) bool {
	return t.CompactedSince != 0 && !t.Deleted && cannotCompact(t) == ""
}

// configure gives a topic a config. The mark of compaction goes with the policy.
func configure(t *store.Topic, config map[string]string) {
	if t.Config = config; t.CompactedSince != 0 && !HasCleanupPolicy(config, "compact") {
		t.CompactedSince = 0
	}
}

// compactedLog reads a log over which passes run, and its topic.
func compactedLog(tx *store.ReadTx, k store.LogKey) (t store.Topic, l store.Log, ok bool, err error) {
	if t, ok, err = tx.Topic(k.Topic); err != nil || !ok || !isCompacted(&t) {
		return t, l, false, err
	}
	l, ok, err = tx.LiveLog(k)
	return t, l, ok, err
}

// CompactionLeaseMs is for how long a pass belongs to the worker that has begun or renewed it. The lease only saves
// work: the pass's number keeps the swaps of two workers apart.
const CompactionLeaseMs = 15_000

func leased(p *store.CompactionPass, nowMs int64) bool {
	return p.Running && max(nowMs-p.RenewedAt, p.RenewedAt-nowMs) < CompactionLeaseMs // the clock may have been set back
}

// passBytes bounds the dirty bytes of a pass, unless the clean ones are more than half of it. Passes over a large
// backlog thus end, and grow geometrically, so that together they read it a few times only.
const passBytes = 16 << 30

// retryUnreadMs is after how long a log with unreadable batches is due again.
const retryUnreadMs = 3_600_000

// compactionRules say when the logs of a topic are due.
type compactionRules struct {
	nowMs, markedAt            int64
	waitMs, minLagMs, maxLagMs int64
	tombstoneMs, segmentBytes  int64
	ratio                      float64
	keepTombstones             bool
	revertible                 bool // the topic is a sealed copy whose migration is not finished
	maxRows                    int  // to read of one log
}

func rulesOf(t *store.Topic, maxWaitMs, nowMs int64, lim Limits) compactionRules {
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

// never is the time of what does not become due.
const never = math.MaxInt64

// after is ms + span, at most never. span is not negative.
func after(ms, span int64) int64 { return ms + min(span, never-max(ms, 0)) }

// duePass is the next pass over a log. It is due if since is not in the future.
type duePass struct {
	since, end, expiredBelow int64
	rowsRead                 int
	retry                    bool // it has nothing to do but to read what the last pass could not
}

// next decides on a log without a running pass. It reads more than one row only if the log's row says that it may be due.
func (r *compactionRules) next(tx *store.ReadTx, l *store.Log) (duePass, error) {
	state := l.Compaction()
	p := duePass{since: never, end: l.CleanEnd(), rowsRead: 1}
	for _, h := range state.Horizons {
		if at := after(h.At, r.tombstoneMs); at <= r.nowMs && r.mayExpire(h, l) {
			p.since = min(p.since, at)
			p.expiredBelow = h.Below
		}
	}
	c := tx.DirtyBatches(l)
	if c.Next() {
		// Dirty rows go along only if they are due themselves: their tombstones would make the next pass due, whatever the ratio.
		dirty := r.nextOfDirty(&c, l)
		if p.rowsRead += dirty.rowsRead; dirty.since <= r.nowMs {
			p.since = min(p.since, dirty.since)
			p.end = dirty.end
		}
	}
	if p.since > r.nowMs && state.Unread < p.end { // the object store may only have been unavailable
		p.since = after(state.CompactedAt, retryUnreadMs)
		p.retry = true
	}
	if p.since <= r.nowMs {
		p.since = min(max(p.since, r.markedAt, state.CompactedAt), r.nowMs)
	}
	return p, c.Err()
}

// mayExpire keeps the tombstones that a revert must return: the source still has the records that they delete.
func (r *compactionRules) mayExpire(h store.Horizon, l *store.Log) bool {
	return !r.keepTombstones && (!r.revertible || h.Below <= copyOf(l).Seal)
}

// nextOfDirty goes on from the first dirty row, at which c stands.
func (r *compactionRules) nextOfDirty(c *store.BatchCursor, l *store.Log) duePass {
	state := l.Compaction()
	dirty := l.DirtyBytes()
	oldest := min(cmp.Or(state.DirtySince, never), c.Batch().LogAppendTimestamp)
	waited := after(oldest, r.waitMs)
	overdue := after(oldest, r.maxLagMs)
	if overdue > r.nowMs && !(r.reachesRatio(dirty, state.CleanBytes) && (waited <= r.nowMs || dirty >= r.segmentBytes)) {
		return duePass{since: never}
	}
	d := r.measure(c, l)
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

func (r *compactionRules) reachesRatio(dirty, clean int64) bool {
	return float64(dirty) >= r.ratio*float64(dirty+clean)
}

// cleanable is the dirty rows that a pass may take. As in Kafka only they count towards the ratio: else a topic with a
// long minimum lag would be due all the time, for a few records each time.
type cleanable struct {
	rows               int
	end, oldEnd        int64 // behind all of them, and behind those older than half the wait; 0 without any
	ratioAt, segmentAt int64 // when they reached the ratio, and that and segment.bytes too
}

// measure goes on from the first dirty row, at which c stands.
func (r *compactionRules) measure(c *store.BatchCursor, l *store.Log) cleanable {
	d := cleanable{ratioAt: never, segmentAt: never}
	clean := l.Compaction().CleanBytes
	bytes := int64(0)
	at := int64(0) // since when a pass may take the row, and those before it
	for more := true; more; more = c.Next() {
		b := c.Batch()
		if r.minLagMs == 0 { // a record from the future holds up nothing then
			at = max(at, min(b.LogAppendTimestamp, r.nowMs))
		} else {
			at = max(at, after(max(b.LogAppendTimestamp, b.Timestamp()), r.minLagMs))
		}
		if b.LastOffset >= l.LastStableOffset() || at > r.nowMs {
			break
		}
		if d.oldEnd == d.end && after(b.LogAppendTimestamp, r.waitMs/2) <= r.nowMs {
			d.oldEnd = b.LastOffset + 1
		}
		d.rows = d.rows + 1
		d.end = b.LastOffset + 1
		bytes = bytes + b.ByteSize
		full := d.rows >= r.maxRows || bytes/2 >= max(passBytes/2, clean)
		if full || r.reachesRatio(bytes, clean) {
			if d.ratioAt = min(d.ratioAt, at); bytes >= r.segmentBytes {
				d.segmentAt = min(d.segmentAt, at)
			}
		}
		if full {
			break
		}
	}
	return d
}

// noteDirtySince keeps the time of a compacted log's oldest dirty row, which a merge is about to replace by a later one.
func noteDirtySince(tx *store.ReadTx, k store.LogKey, l *store.Log) error {
	state := l.Compaction()
	if tx.Meta().FeatureLevel < CompactionLevel || state.DirtySince != 0 {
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
