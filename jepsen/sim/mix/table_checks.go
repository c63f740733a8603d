package mix

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/test/framework/tablerows"
)

// comparison is that of one version of a table with the ledger. Its methods need the ledger's lock.
type comparison struct {
	*ledger
	table   *table
	version version
	rows    map[*write]tablerows.Row
}

// compareTable demands a row for each committed record below the version's offsets, or for the newest of each key, and no others.
func (l *ledger) compareTable(t *table, v version) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := comparison{ledger: l, table: t, version: v, rows: map[*write]tablerows.Row{}}
	for _, row := range v.rows {
		c.identify(row)
	}
	if v.Totals.Rows != int64(len(v.rows)) {
		c.fail("a table's count of rows is wrong", "it says %d, and has %d", v.Totals.Rows, len(v.rows))
	}
	for _, p := range v.Partitions {
		if p.Passed > 0 {
			c.fail("a table has missed records", "%+v", p)
		}
	}
	c.compareWrites()
	c.checkOneColumnPerField()
	c.checkMissed()
	if t.IsV3 {
		c.checkLineage()
	}
	l.observer.Reach(comparedTable)
	if c.isUpsert() {
		l.observer.Reach(comparedUpserts)
	}
}

func (c *comparison) fail(kind, format string, args ...any) {
	c.observer.Fail("%s: version %d of %s: %s", kind, c.version.Version, c.table.Name, fmt.Sprintf(format, args...))
}

func (c *comparison) isUpsert() bool { return c.table.TableMode == topicconfig.ModeUpsert }

// identify finds the record of a row by its header.
func (c *comparison) identify(row tablerows.Row) {
	kafka := row["_kafka"].(tablerows.Row)
	var w *write
	if headers, _ := kafka["headers"].([]any); len(headers) > 0 {
		w = c.find(fmt.Sprint(headers[0].(tablerows.Row)["value"]), partition{c.table.topic, kafka["partition"].(int32)})
	}
	switch {
	case w == nil:
		c.fail("a row has no record", "%.300v", row)
	case c.rows[w] != nil:
		c.fail("a record has two rows", "%s", w)
	default:
		c.rows[w] = row
		c.place(w, kafka["offset"].(int64), "has a row")
	}
}

// keyHistory is what an upsert table has taken of a key.
type keyHistory struct {
	newest *write
	// noteFrom has the note that the newest row carries, or is nil.
	noteFrom *write
	// isUncertain says that a record of the key was never seen. It may have been taken, and then removed from the topic.
	isUncertain bool
}

func (w *write) deletesRow() bool { return w.document == nil || w.document.isDeletion }

func (w *write) moves() bool { return strings.HasPrefix(w.key, movingPrefix) }

func (c *comparison) compareWrites() {
	ends := map[int32]int64{}
	for _, p := range c.version.Partitions {
		ends[p.Partition] = p.Offset
	}
	keys := map[string]*keyHistory{}
	var stored []*write
	for _, w := range c.writes {
		if w.log.topic != c.table.topic {
			continue
		}
		if keys[w.key] == nil {
			keys[w.key] = &keyHistory{}
		}
		mayBeTaken := !w.isStored() && !w.isRejected && w.isVisible() && !w.log.keepsAll()
		// A record that was lost on its way to the table may have deleted or replaced the key's row, or may never have arrived.
		mayBeMissed := c.rows[w] == nil && c.logs[w.log].mayMissTable(w)
		keys[w.key].isUncertain = keys[w.key].isUncertain || mayBeTaken || (mayBeMissed && w.isVisible())
		if w.isStored() && !mayBeMissed {
			stored = append(stored, w)
		}
	}
	slices.SortFunc(stored, func(a, b *write) int { return cmp.Compare(a.rankInKey(), b.rankInKey()) })
	for _, w := range stored {
		if w.isVisible() && w.offset < ends[w.log.index] {
			keys[w.key].take(w)
		}
	}
	for _, w := range stored {
		c.compareWrite(w, keys[w.key], ends[w.log.index])
	}
}

// rankInKey orders the records of one key.
func (w *write) rankInKey() int64 {
	if w.moves() {
		return int64(w.id)
	}
	return w.offset
}

func (h *keyHistory) take(w *write) {
	h.newest = w
	switch {
	case w.deletesRow():
		h.noteFrom = nil
	case !w.document.omitsNote:
		h.noteFrom = w
	}
}

func (c *comparison) compareWrite(w *write, key *keyHistory, end int64) {
	row := c.rows[w]
	isReplaced := c.isUpsert() && (w != key.newest || w.deletesRow())
	isDue := w.isVisible() && w.offset < end && !isReplaced
	switch {
	case row == nil && isDue && !c.mayBeErased(w) && !(c.isUpsert() && key.isUncertain):
		c.fail("a committed record has no row", "%s", w)
	case row == nil:
	case !w.isVisible():
		c.fail("an aborted record has a row", "%s", w)
	case w.offset >= end:
		c.fail("a row lies beyond the table's offset", "%s, and the table is at %d", w, end)
	case isReplaced:
		c.fail("a replaced or deleted row is back", "%s; the key's newest is %s", w, key.newest)
	case c.mustBeErased(w):
		c.fail("an erased row is back", "%s", w)
	default:
		c.compareRow(w, row, key)
	}
}

// mustBeErased reports whether an erasure that the version has served covers a record.
func (c *comparison) mustBeErased(w *write) bool {
	return slices.ContainsFunc(c.table.erasures, func(e *erasure) bool { return e.matches(w) && c.hasServed(e, w) })
}

func (c *comparison) hasServed(e *erasure, w *write) bool {
	return e.number > 0 && e.number <= c.version.Erased && w.isStored() && w.offset < e.stable[w.log.index]
}

// mayBeErased reports whether a record can have preceded a request. One that has failed, or has arrived twice, may have come at any time.
func (c *comparison) mayBeErased(w *write) bool {
	areExact := c.version.Erasures <= int64(c.countErasuresUpTo(c.version.Erasures))
	return slices.ContainsFunc(c.table.erasures, func(e *erasure) bool {
		return e.matches(w) && (!areExact || e.confirmed.IsZero() || !w.sent.After(e.confirmed))
	})
}

func (c *comparison) countErasuresUpTo(number int64) (count int) {
	for _, e := range c.table.erasures {
		if e.number > 0 && e.number <= number {
			count++
		}
	}
	return count
}

// columnName matches the columns of a field, also after a split. It leaves out the column that a rewrite is still filling.
var columnName = regexp.MustCompile(`^([a-z]+)(_\d+)?$`)

func (c *comparison) compareRow(w *write, row tablerows.Row, key *keyHistory) {
	kafka := row["_kafka"].(tablerows.Row)
	want := object{}
	if w.document != nil {
		want = c.table.columns(w.document)
	}
	got := object{}
	for column, value := range row {
		if field, isSecond := fieldOf(column); field != "" && !isSecond && !isNull(value) {
			got[field] = value
		}
	}
	if w.document != nil && c.table.hasDeclarableFields() {
		want["price"] = w.document.price()
		want["placed"] = c.wantPlaced(w.document, got["placed"])
	}
	if w.document != nil && w.document.omitsNote {
		c.compareCarriedNote(w, got["note"], key)
		delete(got, "note")
		delete(want, "note")
	}
	got["key"] = kafka["key"]
	want["key"] = string(c.table.encodeKey(w.key))
	got["tombstone"] = kafka["tombstone"]
	want["tombstone"] = w.document == nil
	for _, field := range slices.Concat(slices.Collect(maps.Keys(got)), slices.Collect(maps.Keys(want))) {
		if fmt.Sprint(got[field]) != fmt.Sprint(want[field]) {
			c.fail("a row differs from its record", "%s has %v in %s instead of %v; error: %v",
				w, got[field], field, want[field], kafka["error"])
			break
		}
	}
	c.checkTimestamp("a query", w, row["_timestamp"].(int64)/1000)
}

// compareCarriedNote is for an update that leaves the note as it was.
func (c *comparison) compareCarriedNote(w *write, got any, key *keyHistory) {
	var want any
	if key.noteFrom != nil {
		want = key.noteFrom.document.note
	}
	isErased := key.noteFrom != nil && slices.ContainsFunc(c.table.erasures, func(e *erasure) bool {
		return e.key == w.key && c.hasServed(e, key.noteFrom)
	})
	switch {
	case key.isUncertain, got == nil && len(c.table.erasures) > 0:
	case got != want || isErased:
		c.fail("an update carries a wrong value", "%s has %v instead of %v; erased: %t", w, got, want, isErased)
	case got != nil:
		c.observer.Reach(keptLargeValue)
	}
}

// isNull also takes an empty list or map for null, because the Parquet library cannot tell them apart.
func isNull(value any) bool {
	switch v := value.(type) {
	case []any:
		return len(v) == 0
	case tablerows.Row:
		return len(v) == 0
	}
	return value == nil
}
