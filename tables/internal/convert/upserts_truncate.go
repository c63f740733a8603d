package convert

import (
	"maps"
	"slices"
	"strings"

	"github.com/cpnode/cpnode/tables/internal/declared"
	"github.com/cpnode/cpnode/tables/internal/missed"
)

// A topic can have the events of several database tables, called sources: for example, shards that Debezium routes to one topic, or the
// partitions of a PostgreSQL table. A row does not record a source. A truncate event is therefore applied only if no other source has rows,
// and is reported otherwise. Truncating all sources, as a TRUNCATE of a partitioned table does, empties the table.

const (
	// maxSources limits the sources that a table distinguishes. All further sources count as otherSources, which is never truncated.
	maxSources   = 256
	otherSources = "*"
)

// sources tracks a topic's source database tables during a round.
type sources struct {
	hasRows map[string]bool // false for a source whose last event was a truncation
	// unapplied lists the sources whose truncate events were not applied, since the round's last applied truncation.
	unapplied []string
}

func newSources(ledger *missed.Ledger) sources {
	s := sources{hasRows: map[string]bool{}}
	maps.Copy(s.hasRows, ledger.Sources)
	return s
}

// set records whether a source database table has rows. Beyond maxSources, all further sources with rows share one entry.
func (s *sources) set(source string, hasRows bool) {
	if _, isKnown := s.hasRows[source]; isKnown || len(s.hasRows) < maxSources {
		s.hasRows[source] = hasRows
	} else if hasRows {
		s.hasRows[otherSources] = true
	}
}

func (s *sources) anyHasRows() bool {
	return slices.Contains(slices.Collect(maps.Values(s.hasRows)), true)
}

// isNew reports whether the table knows other sources, but has seen no event from this source.
func (s *sources) isNew(source string) bool {
	_, isKnown := s.hasRows[source]
	return !isKnown && len(s.hasRows) > 0
}

// firstTruncated returns a source whose truncation was applied. Every known source was either truncated then, or has had rows only since.
func (s *sources) firstTruncated() string { return slices.Min(slices.Collect(maps.Keys(s.hasRows))) }

// followTruncations tracks which source database tables have rows, from the round's Debezium events. Several sources may share a topic, and
// a row does not record its source. So only a truncate event that leaves no source with rows is applied, and the last such event counts.
func (u *upserts) followTruncations() {
	var events []int32
	for i := range int32(len(u.rows)) {
		if c := &u.changes[i]; c.isDebezium && c.op != opDelete {
			events = append(events, i)
		}
	}
	if slices.ContainsFunc(events, func(i int32) bool { return u.changes[i].op == opTruncate }) {
		slices.SortStableFunc(events, u.compareMoments)
	}
	for _, i := range events {
		source := u.changes[i].source
		// isLate means that the event precedes a truncation that has already been applied.
		switch isLate := u.isTruncated(u.momentOf(i)); {
		case u.changes[i].op == opTruncate && !isLate:
			u.truncate(i)
		case u.changes[i].op == opTruncate:
		case !isLate:
			u.sources.set(source, true)
		case u.sources.isNew(source): // the truncation of another source has removed this row
			u.sources.unapplied = append(u.sources.unapplied[:0], u.sources.firstTruncated())
		}
	}
}

// truncate applies truncate event i if no other source database table may have rows in this table. Otherwise the event is recorded as
// unapplied, if the truncated source may have had rows.
func (u *upserts) truncate(i int32) {
	source := u.changes[i].source
	// Rows from below feature level 12 have unknown sources, unless the topic has Debezium's default name for this one source.
	mayHaveOthers := u.hasUnknownSources() && !isNamedAfter(u.Table.TopicName, source)
	hadRows := u.sources.hasRows[source] || u.sources.hasRows[otherSources] || mayHaveOthers
	u.sources.set(source, false)
	switch {
	case !u.sources.anyHasRows() && !mayHaveOthers:
		u.truncation = u.momentOf(i)
		u.truncates = true
		u.sources.unapplied = nil
	case hadRows:
		u.sources.unapplied = append(u.sources.unapplied, source)
	}
}

// hasUnknownSources reports whether the table may have rows from below feature level 12, when source tables were not recorded.
func (u *upserts) hasUnknownSources() bool {
	ledger := &u.Base.Missed
	return !u.truncates && (ledger.HasUnknownSources || (!ledger.IsAudited && u.Table.Totals.Rows > 0))
}

// isNamedAfter reports whether a topic has Debezium's default name for a source, which ends with the schema or database and the table.
// Such a topic has no other source.
func isNamedAfter(topic, source string) bool {
	names := strings.Split(source, ".")
	suffix := strings.Join(names[max(len(names)-2, 0):], ".")
	return strings.HasSuffix(declared.SpellingKey(topic), declared.SpellingKey(suffix))
}
