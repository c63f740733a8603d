package missed

// Ledger records the missed rows of one table version. Nothing is subtracted when rows are replaced, erased or dropped, because that would
// require reading the rows. The ledger may therefore overcount until the next rewrite, but never undercounts.
type Ledger struct {
	// Written counts the rows with a value that could not be stored in its column when the row was written.
	Written Count `json:"written,omitzero"`
	// Recount replaces Written when the running rewrite ends.
	Recount Count `json:"recount,omitzero"`
	// Dropped and Rekeyed count the rows that an upsert table had when the source database changed its columns or its primary key. A
	// rewrite cannot fix those rows.
	Dropped Count `json:"dropped,omitzero"`
	Rekeyed Count `json:"rekeyed,omitzero"`
	// Limit is the table's row count, which caps the total because the counts may overlap. Limit is 0 while all counts are 0.
	Limit int64 `json:"limit,omitempty"`
	// Key is the form that the keys of an upsert table have had so far.
	Key *Key `json:"key,omitempty"`

	// Truncated counts the rows that an upsert table had at a truncate event that could not be applied.
	Truncated Count `json:"truncated,omitzero"`
	// Sources lists the database tables from which an upsert table has received events. The value is false if the last event was a
	// truncation.
	Sources map[string]bool `json:"sources,omitempty"`
	// HasUnknownSources means that some rows were written below feature level 12, when tables did not record their sources.
	HasUnknownSources bool `json:"unknown-sources,omitempty"`
	// HasNumericKeys means that an upsert table with decoded keys has also had keys that look like the output of Kafka's LongSerializer.
	HasNumericKeys bool `json:"numeric-keys,omitempty"`
	// Absent counts the records that never became rows.
	Absent Absent `json:"absent,omitzero"`
	// IsAudited means that the ledger also covers the rows that were written below feature level 12.
	IsAudited bool `json:"audited,omitempty"`
	// Forms holds the audited paths whose dotted and nested forms got a column each below feature level 13. The value is false if a record
	// had both forms, which are then different fields.
	Forms map[string]bool `json:"forms,omitempty"`
}

// Absent counts the records that are missing from a table, mostly by counting offsets. A rewrite does not change these counts.
type Absent struct {
	// Skipped counts the offsets that the topic had already deleted when the table was created. Beginning reports whether an upsert table
	// needs the skipped offsets.
	Skipped   int64     `json:"skipped,omitempty"`
	Beginning Beginning `json:"beginning,omitempty"`
	// Passed holds, by partition, the number of offsets in gaps when the table last checked. Gaps counts the offsets among them that the
	// table needed.
	Passed map[int32]int64 `json:"passed,omitempty"`
	Gaps   int64           `json:"gaps,omitempty"`
	// Keyless counts the records that an upsert table omitted because they have no key.
	Keyless int64 `json:"keyless,omitempty"`
}

// Beginning reports whether an upsert table is missing rows because of its skipped offsets. The zero value means that no rows are missing.
type Beginning string

const (
	// BeginningExpired means that the table may be missing rows.
	BeginningExpired Beginning = "expired"
	// BeginningUnknown means that the topic was empty when the table was created. The first record shows whether a new snapshot follows.
	BeginningUnknown Beginning = "unknown"
)

// Key is the form of a database's primary key.
type Key struct {
	Schema string   `json:"schema,omitempty"` // the name of the key's schema, if any
	Fields []string `json:"fields"`
}

// BeginRecount prepares the ledger for a rewrite, which counts the missed rows anew. The ledger keeps the record of which spellings are
// different fields, because the records that proved the difference may be gone.
func (l *Ledger) BeginRecount() { l.Recount = Count{Spellings: l.Written.Spellings.Separate()} }

// EndRecount replaces the count of the written rows with the rewrite's count.
func (l *Ledger) EndRecount() {
	l.Written = l.Recount
	l.Recount = Count{}
}

// Within returns the ledger with all counts capped at the table's row count. Total adds up counts that may overlap, so Within also stores
// the row count in Limit, unless all counts are zero.
func (l Ledger) Within(rows int64) Ledger {
	l.Limit = 0
	l.HasNumericKeys = l.HasNumericKeys && rows > 0
	isLimited := l.HasNumericKeys || len(l.Forms) > 0
	for _, c := range []*Count{&l.Written, &l.Recount, &l.Dropped, &l.Rekeyed, &l.Truncated} {
		*c = c.within(rows)
		isLimited = isLimited || c.Rows > 0 || c.Schemaless > 0 || len(c.Spellings) > 0
	}
	if isLimited {
		l.Limit = rows
	}
	return l
}

// Total combines all counts into the single count that users see.
func (l Ledger) Total(t Table) Count {
	var total Count
	for _, c := range []Count{l.Rekeyed, l.Dropped, l.Truncated, l.Written} {
		total.Add(Count{Rows: c.Rows, Fields: c.Fields})
	}
	// Any row may be affected, so count all rows.
	if l.HasNumericKeys {
		total.addRows(l.Limit, "", NumericKey)
	}
	// Rows without a schema count as missed only if the table also has columns for fields.
	if t.IsMixed {
		total.addRows(l.Written.Schemaless, "", NoSchema)
	}
	for _, spelling := range l.Written.Spellings {
		if !spelling.IsSeparate {
			total.addRows(spelling.Rows, spelling.Path, Respelled)
		}
	}
	// New rows continue to fill the columns of both forms, so count all rows.
	for _, path := range t.SplitForms {
		total.addRows(l.Limit, path, Respelled)
	}
	total = total.within(l.Limit)
	// Absent records never became rows, so the table's row count does not cap them.
	if l.Absent.Beginning == BeginningExpired {
		total.addRows(l.Absent.Skipped, "", Expired)
	}
	total.addRows(l.Absent.Gaps, "", Gap)
	total.addRows(l.Absent.Keyless, "", Keyless)
	return total
}
