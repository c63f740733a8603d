package convert

import (
	"context"
	"errors"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// Release 0.6.0 gave MySQL's DECIMAL(65,30) the same column as a true decimal(38, 30), and did not record the declared precision. Only the
// DECIMAL(65,30) needs a smaller scale. A row with a value too large for the column keeps the record in _kafka.value, and the record's
// schema reveals the precision.

// maxOversizedRecords bounds the records that the search decodes.
const maxOversizedRecords = 1000

var errSearchDone = errors.New("the search has read enough")

// findOversized returns, by column id, whether a decimal column's record schema declares more than Iceberg's 38 digits. Release 0.6.0 did
// not record the precision, but a row with an error keeps the raw record in _kafka.value. findOversized looks up the schemas of such
// records.
func findOversized(ctx context.Context, job *Job) (map[int]bool, error) {
	schema := job.Schema
	isUnknown := func(c *columns.Column) bool { return schema.MayBeOversized(c) && !c.IsOversized }
	if schema.IsLegacy() || !slices.ContainsFunc(schema.Root.Leaves(), isUnknown) {
		return nil, nil
	}
	types, err := typesOfFailedRows(ctx, job)
	for t := range types {
		schema = schema.Evolve(schema.RowType(nil, t))
	}
	oversized := map[int]bool{}
	for _, c := range schema.Root.Leaves() {
		oversized[c.ID] = c.IsOversized
	}
	return oversized, err
}

// typesOfFailedRows returns the value types of the records kept in _kafka.value after an error, from at most maxOversizedRecords records.
// For a Debezium envelope in an upsert table, the type is the type of the "after" row.
func typesOfFailedRows(ctx context.Context, job *Job) (map[*datum.Type]bool, error) {
	d := newDecoders(job)
	rawID := job.Schema.Root.Children[columns.Kafka].Children[columns.RawValue].ID
	types := map[*datum.Type]bool{}
	records := 0
	visit := func(row *iceberg.Row) error {
		raw := row.Value.Items[columns.Kafka].Items[columns.RawValue]
		if !raw.Present {
			return nil
		}
		found, err := d.ofValue(ctx, raw.Bytes, storedHeaders(&row.Value))
		if reader := found.reader; reader != nil && reader != observed {
			if wrapper := envelopeOf(reader); wrapper != nil && job.Schema.IsKeyed {
				reader = wrapper
			}
			types[reader.Type()] = true
		}
		records++
		if records == maxOversizedRecords || errors.Is(err, errFull) {
			return errSearchDone
		}
		return err
	}
	builtins := &columns.Column{Kind: datum.Struct, Children: job.Schema.Root.Children[:columns.Builtins]}
	err := job.Folder.EachFile(ctx, job.Base, 0, func(e *iceberg.Entry) error {
		if e.File.IsAllNull(rawID) {
			return nil
		}
		return job.Folder.Scan(ctx, &e.File, builtins, datafile.Selection{}, visit)
	})
	if errors.Is(err, errSearchDone) {
		return types, nil
	}
	return types, err
}
