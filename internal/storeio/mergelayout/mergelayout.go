// Package mergelayout defines the bytes of a merged object. The merger and the gatherer write objects by these rules, and the mirror
// applies the same rules to rebuild an object from its log entries.
//
// The rules are part of the stored format: a mirror of one release rebuilds the objects of brokers of another release. A change
// therefore needs a feature level.
package mergelayout

import (
	"iter"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

// Row has the fields of a row of the state that determine the row's bytes in a merged object.
type Row struct {
	// Offsets is the number of offsets that the row covers.
	Offsets int64
	// HasAppendTime means that the row's timestamp type is LogAppendTime. AppendTimeMs is the time of the row's commit.
	HasAppendTime bool
	AppendTimeMs  int64
}

// Convert verifies the stored bytes of a row, and changes them in place into the bytes that a merged object has. Corrupt content is
// left unchanged, so that corruption never gets a valid checksum. The error then wraps recordbatch.ErrDamaged.
func (r Row) Convert(content []byte) error {
	err := recordbatch.CheckRow(content, r.Offsets)
	if err == nil && r.HasAppendTime {
		for batch, rest, ok := recordbatch.Cut(content); ok; batch, rest, ok = recordbatch.Cut(rest) {
			batch.StampStored(r.AppendTimeMs)
		}
	}
	return err
}

// Place yields each row that one item of merge-batches replaces, with the row's position in the merged object. The rows must be in
// offset order. They follow each other without gaps from start, which is the item's byte offset.
func Place[R any](start int64, rows []R, size func(R) int64) iter.Seq2[int64, R] {
	return func(yield func(int64, R) bool) {
		position := start
		for _, row := range rows {
			if !yield(position, row) {
				return
			}
			position += size(row)
		}
	}
}
