package verify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Kinds of violations. Package seeded looks for these words.
const (
	LostValue      = "a last value is lost"
	KeyBack        = "a deleted key came back"
	Changed        = "a record was changed"
	Moved          = "a record was moved"
	Doubled        = "a record was doubled"
	AbortedValue   = "an aborted value was read"
	EarlyTombstone = "a tombstone went early"
	EarlyRecord    = "a young record went early"
	OldCompacted   = "an unmarked topic lost a record"
	StuckReader    = "a reader is stuck"
	LeakedObject   = "an object was leaked"
	MissingObject  = "an object is missing"
	NotCompacted   = "a log was not compacted"
)

// LongRetention is a DeleteRetention that no round waits for.
const LongRetention = time.Hour

// Violations has the first few findings of each kind.
type Violations map[string][]string

const examples = 3

// Lines has a line for each finding.
func (v Violations) Lines() (lines []string) {
	for _, kind := range slices.Sorted(maps.Keys(v)) {
		for _, finding := range v[kind] {
			lines = append(lines, kind+": "+finding)
		}
	}
	return lines
}

func (v Violations) add(kind, format string, args ...any) {
	if len(v[kind]) < examples {
		v[kind] = append(v[kind], fmt.Sprintf(format, args...))
	}
}

// write is a Write with what the whole history says about it.
type write struct {
	Write
	committed bool
	// cleanable is the earliest time at which a pass may take it, and replaced the same for a later record of its key.
	cleanable, replaced time.Time
	replacedIgnoringLag time.Time
}

type checker struct {
	*History
	found  Violations
	writes []write
	logs   map[string][]*write // with an offset, by that
}

// Check returns the violations of a history.
func Check(h *History) Violations {
	c := &checker{History: h, found: Violations{}, logs: map[string][]*write{}}
	c.resolve()
	for log := range c.logs {
		c.findReplacements(log)
	}
	for i := range h.Reads {
		c.checkRead(&h.Reads[i])
	}
	for _, key := range h.Missing {
		c.found.add(MissingObject, "%s", key)
	}
	for _, o := range h.Orphans {
		// A compactor fills one object while the one before is swapped.
		if !o.Warned && (!o.Ended || o.Later > 1) {
			c.found.add(LeakedObject, "%+v", o)
		}
	}
	return c.found
}

// resolve takes from the reads what was not acknowledged: offsets and commits.
func (c *checker) resolve() {
	witnessed := map[string]bool{}
	for _, w := range c.Writes {
		c.writes = append(c.writes, write{Write: w})
	}
	for _, r := range c.Reads {
		for _, record := range r.Records {
			if w := c.written(&r, record); w != nil {
				if w.Offset == Unknown {
					w.Offset = record.Offset
				}
				witnessed[w.Transaction] = witnessed[w.Transaction] || r.Committed && r.Phase >= Final && !c.Logs[r.Log].Marked
			}
		}
	}
	for i := range c.writes {
		w := &c.writes[i]
		t, sent := c.Transactions[w.Transaction]
		w.committed = w.Transaction == "" || t.Acknowledged || sent && witnessed[w.Transaction]
		w.cleanable = latest(w.Sent.Add(c.Logs[w.Log].MinLag), t.CommitSent)
		c.logs[w.Log] = append(c.logs[w.Log], w)
	}
}

func (c *checker) written(r *Read, record Record) *write {
	if record.ID < 0 || record.ID >= len(c.writes) || c.writes[record.ID].Log != r.Log {
		return nil
	}
	return &c.writes[record.ID]
}

var never = time.Unix(1<<40, 0)

func latest(times ...time.Time) time.Time   { return slices.MaxFunc(times, time.Time.Compare) }
func earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }

// findReplacements goes through a log from its end. A write that nobody has seen may lie behind any other.
func (c *checker) findReplacements(log string) {
	const behindAll = 1 << 62
	position := func(w *write) int64 { return cmp.Or(w.Offset-Unknown, behindAll) }
	writes, next := c.logs[log], map[string][2]time.Time{}
	slices.SortFunc(writes, func(a, b *write) int { return cmp.Compare(position(a), position(b)) })
	for _, w := range slices.Backward(writes) {
		w.replaced, w.replacedIgnoringLag = never, never
		if times, ok := next[w.Key]; ok {
			w.replaced, w.replacedIgnoringLag = times[0], times[1]
		}
		if w.committed {
			visible := latest(w.Sent, c.Transactions[w.Transaction].CommitSent)
			next[w.Key] = [2]time.Time{earliest(w.replaced, w.cleanable), earliest(w.replacedIgnoringLag, visible)}
		}
	}
	c.logs[log] = slices.DeleteFunc(writes, func(w *write) bool { return w.Offset == Unknown })
}

// elapsed is the most that a leader can have measured between two times.
func (c *checker) elapsed(from, to time.Time) time.Duration {
	var skew time.Duration
	for _, s := range c.Skews {
		if s.Begin.Before(to) && s.End.After(from) {
			skew = max(skew, s.By)
		}
	}
	return to.Sub(from) + skew + time.Millisecond // its times are in milliseconds
}
