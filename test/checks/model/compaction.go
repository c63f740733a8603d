package model

import (
	"cmp"
	"encoding/json"
	"math"
	"strconv"
	"strings"
)

// This file has which topics are compacted, and when a pass begins. compaction_swap.go has how it goes on.

// compactionLevel is the feature level that added compaction.
const compactionLevel = 7

// The values of batch.merges for what the last pass and the running one have written.
const (
	clean     = maxMerges + 1
	rewritten = maxMerges + 2
)

const (
	invalidConfig = "INVALID_CONFIG"
	leaseMs       = 15_000
	retryUnreadMs = 3_600_000
	passBytes     = 16 << 30
	never         = math.MaxInt64
)

// numberDefaults are the defaults of the config keys that compaction and tables go by.
var numberDefaults = map[string]int64{
	"segment.ms": 604_800_000, "segment.bytes": 1 << 30, "min.compaction.lag.ms": 0, "max.compaction.lag.ms": never,
	"delete.retention.ms": 86_400_000, "max.message.bytes": 1_048_588, "retention.ms": none, "table.retention.ms": none,
}

func number(config map[string]string, key string) int64 {
	if n, err := strconv.ParseInt(config[key], 10, 64); err == nil {
		return n
	}
	return numberDefaults[key]
}

func hasPolicy(config map[string]string, policy string) bool {
	return strings.Contains(cmp.Or(config["cleanup.policy"], "delete"), policy)
}

// mayBeCompacted reports whether a topic with this config has the policy, and records that are cpnode's alone.
func (t *topic) mayBeCompacted(config map[string]string) bool {
	return hasPolicy(config, "compact") && config["remote.storage.enable"] != "true" && len(t.parts) == 0
}

// checkCompaction refuses lags that contradict each other, and a mark that cannot be given.
func (m *Model) checkCompaction(r createTopic) string {
	t := cmp.Or(m.topics[r.TopicID], &topic{})
	config, _ := m.configAfter(r)
	const least, most = "min.compaction.lag.ms", "max.compaction.lag.ms"
	switch changes := config[least] != t.config[least] || config[most] != t.config[most]; {
	case m.cfg.FeatureLevel >= compactionLevel && changes && number(config, least) > number(config, most):
		return invalidConfig
	case r.Compact && !t.mayBeCompacted(config) && (t.markedAt == 0 || !hasPolicy(config, "compact")):
		return invalidRequest
	}
	return noError
}

// markTopic gives a topic the mark of compaction if it can have it.
func (m *Model) markTopic(t *topic) {
	if m.cfg.FeatureLevel >= compactionLevel && t.markedAt == 0 && t.mayBeCompacted(t.config) {
		t.markedAt, m.changed = m.now, true
	}
}

// compactedLog returns a log over which passes run, or nil.
func (m *Model) compactedLog(at target) *log {
	if t := m.topics[at.TopicID]; t == nil || t.markedAt == 0 || !t.mayBeCompacted(t.config) {
		return nil
	}
	return m.log(at)
}

// compaction is what a log remembers of its passes.
type compaction struct {
	endedAt    int64
	dirtySince int64     // of the oldest dirty batch, if merging may have hidden that; else 0
	abortsFrom int64     // aborts with a lower marker are forgotten
	unread     int64     // by the last pass; never if it read all
	horizons   []horizon // never changed in place
	number     int64     // of the latest pass
	running    bool
	pass
}

// horizon says since when the tombstones below an offset have nothing left to delete.
type horizon struct{ below, at int64 }

type pass struct {
	dueSince, end, expiredBelow        int64
	renewedAt, tombstonesEnd, unreadAt int64
	retry                              bool // only unreadable batches make it due
}

func (l *log) compaction() compaction {
	return *cmp.Or(l.compacted, &compaction{unread: never})
}

func (c *compaction) leased(now int64) bool {
	return c.running && c.renewedAt-leaseMs < now && now < c.renewedAt+leaseMs
}

// above returns how many leading batches have been merged or compacted further than a level.
func (l *log) above(level int) int {
	return countWhile(l.batches, func(b batch) bool { return b.merges > level })
}

func (l *log) dirty() []batch { return l.batches[l.above(maxMerges):] }

func (l *log) dirtyBytes() int64 { return (&log{batches: l.dirty()}).byteSize() }

// cleanEnd is the offset behind the clean batches that the running pass has not taken, or 0.
func (l *log) cleanEnd() int64 {
	if n := l.above(maxMerges); n > l.above(clean) {
		return l.batches[n-1].lastOffset + 1
	}
	return 0
}

func (l *log) passPosition() int64 {
	return (&log{batches: l.batches[l.above(clean):], highWatermark: l.highWatermark}).firstBase()
}

// noteDirtySince is called before a merge.
func (t *topic) noteDirtySince(l *log) {
	if c := l.compaction(); t.markedAt != 0 && c.dirtySince == 0 {
		c.dirtySince = l.dirty()[0].appendTimestamp
		l.compacted = &c
	}
}

func later(ms, span int64) int64 {
	if ms > never-span {
		return never
	}
	return ms + span
}

// cleanable is a dirty batch that a pass may take.
type cleanable struct {
	batch
	since          int64
	ratio, segment bool // it and those before it reach min.cleanable.dirty.ratio, and segment.bytes too
}

func (t *topic) cleanable(l *log, table tableWait, now int64) (all []cleanable) {
	ratio, _ := strconv.ParseFloat(cmp.Or(t.config["min.cleanable.dirty.ratio"], "0.5"), 64)
	bytes, cleanBytes := int64(0), l.byteSize()-l.dirtyBytes()
	for _, b := range l.dirty() {
		since := min(b.appendTimestamp, now)
		if lag := number(t.config, "min.compaction.lag.ms"); lag > 0 {
			since = later(max(b.appendTimestamp, b.timestamp()), lag)
		}
		if since > now || b.lastOffset >= l.lastStable() || table.keeps(b) || bytes >= passBytes && bytes/2 >= cleanBytes {
			break
		}
		if len(all) > 0 {
			since = max(since, all[len(all)-1].since)
		}
		bytes += b.byteSize
		reached := float64(bytes) >= ratio*float64(bytes+cleanBytes)
		all = append(all, cleanable{b, since, reached, reached && bytes >= number(t.config, "segment.bytes")})
	}
	return all
}

// nextPass is due if its dueSince is not after now.
func (t *topic) nextPass(l *log, table tableWait, maxWait, now int64) pass {
	c, p := l.compaction(), pass{dueSince: never, end: l.cleanEnd(), unreadAt: never}
	if table(p.end, 0) {
		return p
	}
	for _, h := range c.horizons {
		if t.migration.State != "" && !t.migration.unsealed() && h.below > l.copied.Seal { // a revert needs these tombstones
			break
		}
		if expires := later(h.at, number(t.config, "delete.retention.ms")); expires <= now {
			p.dueSince, p.expiredBelow = min(p.dueSince, expires), h.below
		}
	}
	maxLag := number(t.config, "max.compaction.lag.ms")
	wait := min(number(t.config, "segment.ms"), maxLag, maxWait)
	all, old, dirty := t.cleanable(l, table, now), true, pass{dueSince: never}
	for _, b := range all {
		oldest := min(all[0].appendTimestamp, cmp.Or(c.dirtySince, never))
		if old = old && later(b.appendTimestamp, wait/2) <= now; old {
			dirty.dueSince, dirty.end = min(dirty.dueSince, later(oldest, maxLag)), b.lastOffset+1
		}
		if b.ratio && later(all[0].appendTimestamp, wait/2) <= now {
			dirty.dueSince = min(dirty.dueSince, max(b.since, later(oldest, wait)))
		}
		if b.segment {
			dirty.dueSince, dirty.end = min(dirty.dueSince, b.since), b.lastOffset+1
		}
	}
	if dirty.dueSince <= now {
		p.dueSince, p.end = min(p.dueSince, dirty.dueSince), dirty.end
	}
	if p.dueSince > now && c.unread < p.end {
		p.dueSince, p.retry = later(c.endedAt, retryUnreadMs), true
	}
	if p.dueSince <= now {
		p.dueSince = min(max(p.dueSince, t.markedAt, c.endedAt), now)
	}
	return p
}

type findLogsToCompact struct {
	Now     natural `json:"now_ms"`
	MaxWait natural `json:"max_wait_ms"`
}

type logToCompact struct {
	target
	DueSince int64 `json:"due_since"`
	Leased   bool  `json:"leased"`
	Batches  int   `json:"batches"`
	ByteSize int64 `json:"byte_size"`

	Retry       bool  `json:"retry,omitempty"`
	RetryOffset int64 `json:"retry_offset,omitempty"`
}

type logsToCompact struct {
	Logs       []logToCompact `json:"logs"`
	DirtyBytes int64          `json:"dirty_bytes"`
	Next       string         `json:"next"`
}

// findLogsToCompact returns the only page.
func (m *Model) findLogsToCompact(r findLogsToCompact) (any, string) {
	answer, now := logsToCompact{Logs: []logToCompact{}}, int64(r.Now)
	for _, at := range m.allLogs() {
		l := m.compactedLog(at)
		if l == nil {
			continue
		}
		c := l.compaction()
		found := logToCompact{target: at, DueSince: min(c.dueSince, now), Leased: c.leased(now)}
		found.Batches, found.ByteSize = len(l.batches), l.byteSize()
		if !c.running {
			next := m.topics[at.TopicID].nextPass(l, m.tableWait(at, now), int64(r.MaxWait), now)
			found.DueSince, found.Retry = next.dueSince, next.retry
		}
		if found.Retry {
			found.RetryOffset = c.unread
		}
		answer.DirtyBytes += l.dirtyBytes()
		if found.DueSince <= now {
			answer.Logs = append(answer.Logs, found)
		}
	}
	return answer, ""
}

type beginCompaction struct {
	Logs    []passRef `json:"logs"`
	MaxWait natural   `json:"max_wait_ms"`
}

// UnmarshalJSON fills in the defaults.
func (r *beginCompaction) UnmarshalJSON(text []byte) error {
	type plain beginCompaction
	*r = beginCompaction{MaxWait: 3_600_000}
	return json.Unmarshal(text, (*plain)(r))
}

type passRef struct {
	target
	Pass natural `json:"pass"`
}

type passAnswer struct {
	passRef
	Position      int64 `json:"position"`
	KeysFrom      int64 `json:"keys_from"`
	End           int64 `json:"end_offset"`
	HighWatermark int64 `json:"high_watermark"`
	ExpiredBelow  int64 `json:"expired_below"`
	Unread        int64 `json:"unread_offset"`
	MaxMessage    int64 `json:"max_message_bytes"`
	MaxSpan       int64 `json:"max_span_ms"`
}

func (m *Model) beginCompaction(r beginCompaction) (any, string) {
	before, passes := m.Clone(), []passAnswer{} // all items are decided on the state before the first
	for _, ref := range r.Logs {
		c, ok := before.claimPass(ref, int64(r.MaxWait))
		if l := m.log(ref.target); ok && l.compaction().number == c.number {
			if c.renewedAt = m.now; ref.Pass == 0 {
				c.number = max(c.number+1, m.now)
			}
			if x := m.tableOf(ref.TopicID); x != nil && !l.compaction().running {
				x.offsets[ref.Partition] = x.offsets[ref.Partition].passing(c.end)
			}
			l.compacted, m.changed = &c, true
			passes = append(passes, m.describePass(ref.target))
		}
	}
	return map[string]any{"passes": passes}, ""
}

// claimPass reports whether the caller gets a pass: its own, one whose lease has ended, or a new one.
func (m *Model) claimPass(ref passRef, maxWait int64) (c compaction, ok bool) {
	l := m.compactedLog(ref.target)
	if l == nil {
		return c, false
	}
	switch c = l.compaction(); {
	case ref.Pass != 0:
		return c, c.running && c.number == int64(ref.Pass)
	case c.running:
		return c, !c.leased(m.now)
	}
	c.running, c.pass = true, m.topics[ref.TopicID].nextPass(l, m.tableWait(ref.target, m.asked), maxWait, m.asked)
	return c, c.dueSince <= m.asked
}

func (m *Model) describePass(at target) passAnswer {
	l, config := m.log(at), m.topics[at.TopicID].config
	c, position := l.compaction(), l.passPosition()
	a := passAnswer{passRef{at, natural(c.number)}, position, max(position, min(l.cleanEnd(), c.unread)), c.end, l.highWatermark,
		c.expiredBelow, c.unreadAt, number(config, "max.message.bytes"), 0}
	if c.end <= l.start {
		a.End = position
	}
	if c.unreadAt == never {
		a.Unread = none
	}
	if retention := number(config, "retention.ms"); hasPolicy(config, "delete") && retention != none {
		a.MaxSpan = max(retention/10, 1)
	}
	return a
}
