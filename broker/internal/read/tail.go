package read

import (
	"cmp"
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// tail is the end of one log as one isolation level sees it: its offsets, and its latest rows. It needs the mu of tails.
type tail struct {
	followed  *followedLog
	committed bool

	head         ops.FoundBatches // without rows
	appliedIndex uint64           // of the state that head was read from; 0 before the first lookup
	segments     []*tailSegment   // without a gap, up to next
	next         int64            // where the next lookup begins; noOffset finds only the end

	lookup         *tailLookup // the queued or running lookup; may be nil
	requestedIndex uint64      // the minimum index of that lookup, once it is sent
}

// noOffset is out of the range of every log.
const noOffset = -1

// tailSegment is the rows that one lookup has added to a tail.
type tailSegment struct {
	tail    *tail // nil once it is dropped
	from    int64
	rows    []ops.FoundBatch
	aborted []store.Abort
	bytes   int64
	found   time.Time
}

// rowOverhead is about what a row takes beside its inline records, and abortBytes is the size of a store.Abort.
const rowOverhead, abortBytes = 320, 24

// from is the first offset that the tail has.
func (t *tail) from() int64 {
	if len(t.segments) > 0 {
		return t.segments[0].from
	}
	return t.next
}

func (t *tail) end() int64 {
	if t.committed {
		return t.head.LastStableOffset
	}
	return t.head.HighWatermark
}

// isCurrent reports whether another lookup would add nothing for a reader that needs minIndex.
func (t *tail) isCurrent(minIndex uint64) bool {
	return t.appliedIndex >= minIndex && (t.head.Error != ops.None || t.next >= t.end())
}

// forget drops the rows. The next lookup begins at next.
func (t *tail) forget(next int64) {
	for _, c := range t.segments {
		c.tail = nil
	}
	t.segments = nil
	t.next = next
}

// extend applies the result of a lookup that began at from, and returns the segment that it adds, if any.
func (t *tail) extend(from int64, found *ops.FoundBatches, seen uint64) *tailSegment {
	t.head = *found
	t.appliedIndex = seen
	t.head.Batches = nil
	t.head.Aborted = nil
	switch {
	case found.Error == ops.OffsetOutOfRange:
		t.head.Error = ops.None
		t.forget(t.end())
	case found.Error != ops.None:
		t.forget(noOffset)
	}
	if len(found.Batches) == 0 {
		return nil
	}
	// The rows overlap after a merge, or where the last stable offset lay inside a row.
	if from != t.next || found.Batches[0].BaseOffset < from {
		t.forget(from)
	}
	c := &tailSegment{tail: t, from: from, rows: found.Batches, aborted: found.Aborted, found: time.Now()}
	c.bytes = abortBytes * int64(len(c.aborted))
	for i := range c.rows {
		c.bytes += rowOverhead + int64(len(c.rows[i].Bytes))
	}
	t.next = min(c.rows[len(c.rows)-1].LastOffset+1, t.end())
	t.segments = append(t.segments, c)
	return c
}

// answer returns what find-batches would, from a state that has minIndex. ok is false if the tail lacks the data. whole is
// false if the log has more rows within the limits.
func (t *tail) answer(request *ops.FindBatches, maxRows int, minIndex uint64) (found ops.FoundBatches, whole, ok bool) {
	found = t.head
	offset := request.StartingOffset
	if t.appliedIndex < minIndex || found.Error != ops.None || offset < found.LogStartOffset || offset > found.HighWatermark {
		return found, false, false
	}
	if offset >= t.end() {
		return found, true, true
	}
	if offset < t.from() || offset >= t.next {
		return found, false, false
	}
	full := t.collect(&found, offset, maxRows, int64(request.MaxPartitionFetchBytes))
	slices.SortFunc(found.Aborted, func(a, b store.Abort) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	found.Aborted = slices.Compact(found.Aborted)
	return found, full || t.next >= t.end(), len(found.Batches) > 0
}

// collect adds the rows from an offset on, and reports whether a limit has ended them.
func (t *tail) collect(found *ops.FoundBatches, offset int64, maxRows int, bytes int64) (full bool) {
	first, _ := slices.BinarySearchFunc(t.segments, offset+1, func(c *tailSegment, offset int64) int { return cmp.Compare(c.from, offset) })
	for _, c := range t.segments[first-1:] {
		found.Aborted = append(found.Aborted, c.aborted...)
		for i := range c.rows {
			switch r := &c.rows[i]; {
			case r.LastOffset < offset:
			case r.LastOffset >= t.next && t.next < t.end(): // the aborted transactions of its remainder are unknown
				return false
			default:
				found.Batches = append(found.Batches, *r)
				bytes -= r.ByteSize
				if len(found.Batches) >= maxRows || bytes <= 0 {
					return true
				}
			}
		}
	}
	return false
}
