package convert

import (
	"context"
	"errors"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/internal/kafka/schemaframe"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/missed"
)

// Below feature level 12, a table did not count rows without a schema, rows with other spellings, or keys that look like numbers. An audit
// searches for such rows once, so that the table reports them even without further records. Most tables have no column that could hold such
// rows, and their audit reads no file.

// The limits of the sample that an audit reads.
const maxAuditedFiles, maxAuditedRows = 64, 1_000_000

// Audit returns the ledger of a job's table, updated with the offsets that the topic deleted before the table read them. The first audit
// also samples the files for missed rows that were written, but not counted, below feature level 12.
func Audit(ctx context.Context, job *Job) (missed.Ledger, error) {
	ledger := job.Base.Missed
	ledger.Absent = AbsentOf(job)
	var err error
	ledger.Forms, err = auditForms(ctx, job)
	if ledger.IsAudited || err != nil {
		return ledger, err
	}
	a := newAudit(job)
	if len(a.plainIDs) > 0 || len(a.sampled) > 0 {
		err = job.Folder.EachFile(ctx, job.Base, 0, func(e *iceberg.Entry) error { return a.read(ctx, e) })
	}
	found := a.tally.Now
	for i := range found.Spellings {
		// The sample omitted files, so assume that all rows are affected.
		if a.isPartial {
			found.Spellings[i].Rows = job.Table.Totals.Rows
		}
	}
	ledger.Written.Schemaless = max(ledger.Written.Schemaless, a.schemaless)
	// Reset the earlier counts of spellings, but remember which spellings are known to be different fields.
	ledger.Written.Spellings = ledger.Written.Spellings.Separate()
	ledger.Written.Add(missed.Count{Spellings: found.Spellings})
	ledger.HasNumericKeys = ledger.HasNumericKeys || a.hasNumericKeys
	ledger.HasUnknownSources = job.Schema.IsKeyed && job.Table.Totals.Rows > 0
	ledger.IsAudited = true
	return ledger, err
}

type audit struct {
	*Job
	layout   *datafile.Layout
	plainIDs []int        // the columns of values without a schema
	sampled  map[int]bool // the primitive columns that the audit reads
	// decodedKeyIDs are the columns of an upsert table's decoded keys.
	decodedKeyIDs []int

	files, rows    int
	isPartial      bool // the sample omitted some files
	tally          missed.Tally
	schemaless     int64
	hasNumericKeys bool
}

// newAudit selects the columns to examine: the columns for whole values without a schema, the fields with several spellings, and the
// decoded key of an upsert table.
func newAudit(job *Job) *audit {
	a := &audit{Job: job, layout: datafile.NewLayout(job.Schema), sampled: job.Schema.SpelledLeaves()}
	for _, c := range job.Schema.Root.Children {
		if c.Plain {
			a.plainIDs = append(a.plainIDs, c.ID)
		}
	}
	for _, c := range job.Schema.Find(decodedKeyPath) {
		if !job.Schema.IsKeyed {
			break
		}
		a.decodedKeyIDs = append(a.decodedKeyIDs, c.ID)
		for _, leaf := range c.Leaves() {
			a.sampled[leaf.ID] = true
		}
	}
	return a
}

// read audits one data file. All rows count as having no schema if the file's statistics show any value in a column for schemaless values.
// The file is also sampled, within the audit's limits.
func (a *audit) read(ctx context.Context, e *iceberg.Entry) error {
	if slices.ContainsFunc(a.plainIDs, func(id int) bool { return !e.File.IsAllNull(id) }) {
		a.schemaless += e.LiveRows()
	}
	if len(a.sampled) == 0 {
		return nil
	}
	a.files++
	if a.files > maxAuditedFiles || a.rows >= maxAuditedRows {
		a.isPartial = true
		return nil
	}
	err := a.sample(ctx, e)
	if _, isDamage := errors.AsType[*iceberg.Damage](err); isDamage { // a corrupt file is reported separately
		a.isPartial = true
		return nil
	}
	return err
}

// sample scans the live rows of a file, counts the rows missed because a field has several spellings, and looks for undecoded keys that
// resemble the output of Kafka's LongSerializer.
func (a *audit) sample(ctx context.Context, e *iceberg.Entry) error {
	deleted, err := a.Folder.ReadDeletes(ctx, e)
	if err != nil {
		return err
	}
	keyID := a.Schema.Root.Children[columns.Kafka].Children[columns.Key].ID
	isRead := func(c *columns.Column) bool { return a.sampled[c.ID] || c.ID == columns.TimestampID || c.ID == keyID }
	selected := a.Schema.Root.Select(isRead)
	var count func(*datum.Value)
	return a.Folder.Scan(ctx, &e.File, selected, datafile.Selection{Only: deleted.Others(e.File.Rows)}, func(row *iceberg.Row) error {
		if count == nil {
			count = a.layout.MissCounter(row.Type, &a.tally)
		}
		count(&row.Value)
		a.rows++
		a.recordKey(row.Value.Items[columns.Kafka].Items)
		return nil
	})
}

// recordKey records whether a row has an undecoded key that looks like the output of Kafka's LongSerializer, in a table that decodes other
// keys. keys holds the raw key, followed by the decoded key's columns. Such a key suggests that the decoded keys are numbers too, which
// were mistaken for keys with a schema id. Different keys may then share one row.
func (a *audit) recordKey(keys []datum.Value) {
	isDecoded := slices.ContainsFunc(keys[1:], func(v datum.Value) bool { return v.Present })
	if len(a.decodedKeyIDs) > 0 && !isDecoded && schemaframe.LooksLikeLong(keys[0].Bytes) {
		a.hasNumericKeys = true
	}
}
