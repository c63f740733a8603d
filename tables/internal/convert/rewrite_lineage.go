package convert

import (
	"bytes"
	"context"

	"github.com/cpnode/cpnode/internal/kafka/datum"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/datafile"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// lineageCopier detects which rows of a stored file a rewrite or a widening changes, and copies the rows' lineage: the row id and the
// sequence number of Iceberg v3. A changed row keeps its id and gets the commit's sequence number, so that incremental readers see the row
// again.
type lineageCopier struct {
	w      *rewriter
	file   *storedFile
	stored *datum.Type
	// reader is nil in a table of an earlier format version. renewed is the sequence number for changed rows.
	reader  *datafile.LineageReader
	renewed int64

	// The state of the current row. kafka holds the row's _kafka fields, which the copy modifies in place. before has their original values.
	isChanged     bool
	kafka, before []datum.Value
}

func (w *rewriter) newLineageCopier(f *storedFile, stored *datum.Type) (_ *lineageCopier, err error) {
	c := &lineageCopier{w: w, file: f, stored: stored}
	if w.Base.HasLineage() {
		c.renewed = w.Base.NextSequenceNumber(w.Origin)
		c.reader, err = datafile.NewLineageReader(datafile.InMemory(f.content, f.Rows), f.inherited)
	}
	return c, f.damage(err)
}

// beginRow must be called before a stored row is copied. isDecoded means that the copy decodes the row's raw record value.
func (c *lineageCopier) beginRow(row *datum.Value, isDecoded bool) {
	c.isChanged = isDecoded || (len(c.w.changing) > 0 && hasValueIn(c.w.changing, c.stored, row))
	// The fields move out of the row's arena, which the copy may reset.
	c.before = append(c.before[:0], row.Items[columns.Kafka].Items...)
	c.kafka = append(c.kafka[:0], c.before...)
	row.Items[columns.Kafka].Items = c.kafka
}

// endRow must be called after the row at a position has been copied, and adds the row's lineage to the row group.
func (c *lineageCopier) endRow(position int64, to *datafile.RowGroup) error {
	// A value that is restored, rounded or rejected changes _kafka.error or _kafka.other_fields.
	for i := range c.kafka {
		c.isChanged = c.isChanged || !bytes.Equal(c.kafka[i].Bytes, c.before[i].Bytes)
	}
	if c.reader != nil {
		lineage, err := c.reader.At(position)
		if err != nil {
			return c.file.damage(err)
		}
		c.isChanged = c.isChanged || c.w.Base.Widening.Renews(lineage.SequenceNumber)
		if c.isChanged {
			lineage.SequenceNumber = c.renewed
		}
		to.AddLineage(lineage)
	}
	if c.isChanged {
		c.w.changesRows.Store(true)
	}
	return nil
}

// RenewedFiles returns a function that reports whether a file has a row that a renewal covers.
func RenewedFiles(folder *iceberg.Folder, renewal *iceberg.Widening) func(context.Context, *iceberg.Entry) (bool, error) {
	return func(ctx context.Context, e *iceberg.Entry) (found bool, _ error) {
		if !renewal.Renews(e.SequenceNumber) { // no row is newer than its file
			return false, nil
		}
		reader, err := datafile.NewLineageReader(folder.SourceOf(ctx, &e.File), e.Lineage())
		for position := int64(0); position < e.File.Rows && err == nil && !found; position++ {
			var lineage datafile.Lineage
			lineage, err = reader.At(position)
			found = renewal.Renews(lineage.SequenceNumber)
		}
		return found, iceberg.AsDamage(&e.File, err)
	}
}
