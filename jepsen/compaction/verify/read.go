package verify

import (
	"fmt"
	"time"
)

func (r *Read) String() string {
	return fmt.Sprintf("%s of %s (committed: %t), offsets %d to %d, at %s",
		r.Reader, r.Log, r.Committed, r.From, r.Next, r.End.Format(time.StampMilli))
}

func (w *write) String() string {
	return fmt.Sprintf("offset %d with key %q, sent at %s", w.Offset, w.Key, w.Sent.Format(time.StampMilli))
}

func (c *checker) checkRead(r *Read) {
	if r.Stuck != "" {
		c.found.add(StuckReader, "%s: %s", r, r.Stuck)
	}
	got := c.checkRecords(r)
	view, deleted := map[string]*write{}, map[string]*write{} // the reader's last values, and the deletions of those that it missed
	var lastSent time.Time
	for _, w := range c.logs[r.Log] {
		if w.Offset < r.From || w.Offset >= r.Next {
			continue
		}
		switch lastSent = w.Sent; {
		case !got[w] && w.GivenUp:
		case !got[w] && !c.Logs[r.Log].Marked && (w.committed || !r.Committed):
			c.found.add(OldCompacted, "%s lacks %s", r, w)
		case !w.committed:
		case got[w]:
			view[w.Key], deleted[w.Key] = w, nil
		case c.checkAbsence(r, w) && view[w.Key] != nil && !view[w.Key].Tombstone:
			deleted[w.Key] = w
		}
	}
	// A broker that lags serves an older state, but none from before its last record was sent.
	inTime := r.Phase == Converged || c.elapsed(earliest(r.Begin, lastSent), r.End) < c.Logs[r.Log].DeleteRetention
	for key, tombstone := range deleted {
		if tombstone != nil && inTime {
			c.found.add(KeyBack, "%s has %s, and not its tombstone at offset %d", r, view[key], tombstone.Offset)
		}
	}
	if r.Phase == Converged {
		c.checkConverged(r)
	}
}

// checkRecords returns the writes that a read has.
func (c *checker) checkRecords(r *Read) map[*write]bool {
	got, next := map[*write]bool{}, r.From
	for _, record := range r.Records {
		w := c.written(r, record)
		switch {
		case w == nil || w.Digest != record.Digest:
			c.found.add(Changed, "%s, at offset %d", r, record.Offset)
		case got[w]:
			c.found.add(Doubled, "%s has %s again at offset %d", r, w, record.Offset)
		case w.Offset != record.Offset || record.Offset < next:
			c.found.add(Moved, "%s has %s at offset %d, after %d", r, w, record.Offset, next-1)
		case r.Committed && !w.committed:
			c.found.add(AbortedValue, "%s has %s", r, w)
		}
		got[w], next = true, record.Offset+1
	}
	return got
}

// checkAbsence looks for the reason why a read lacks a committed record. It reports whether that can only be the expiry of a
// tombstone.
func (c *checker) checkAbsence(r *Read, w *write) (expired bool) {
	rules := c.Logs[r.Log]
	switch {
	case w.replaced != never && c.elapsed(w.replaced.Add(-rules.MinLag), r.End) >= rules.MinLag && !w.replacedIgnoringLag.After(r.End):
	case w.Offset < r.LogStart && rules.Retention > 0 && c.elapsed(w.Sent, r.End) >= rules.Retention:
	case w.Tombstone:
		if c.elapsed(w.cleanable.Add(-rules.MinLag), r.End) < rules.MinLag+rules.DeleteRetention {
			c.found.add(EarlyTombstone, "%s lacks %s", r, w)
		}
		return true
	case !w.replacedIgnoringLag.After(r.End):
		c.found.add(EarlyRecord, "%s lacks %s", r, w)
	default:
		c.found.add(LostValue, "%s lacks %s", r, w)
	}
	return false
}

// checkConverged demands one record a key, and neither aborted records nor expired tombstones.
func (c *checker) checkConverged(r *Read) {
	rules, keys := c.Logs[r.Log], map[string]bool{}
	for _, record := range r.Records {
		w := c.written(r, record)
		if w == nil || !rules.Marked {
			continue
		}
		if keys[w.Key] || !w.committed || w.Tombstone && rules.DeleteRetention < LongRetention && record.Offset < r.Next-1 {
			c.found.add(NotCompacted, "%s has %s", r, w)
		}
		keys[w.Key] = true
	}
}
