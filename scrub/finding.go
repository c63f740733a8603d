package scrub

import (
	"context"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// maxRanges limits the offset ranges that a finding lists. An object may contain records of thousands of partitions.
const maxRanges = 20

// Finding describes a missing or corrupt object. The size and file ID are needed to examine the object again.
type Finding struct {
	api.Damage
	Size   int64  `json:"size"`
	FileID uint64 `json:"file_id,omitzero"`
}

// NewFinding returns the finding for a need with a problem. The lost offset ranges (Records) are empty until NameRecords sets them.
func NewFinding(n walk.Need, problem walk.Problem) Finding {
	f := Finding{api.Damage{ObjectKey: n.Key}, n.Size, n.FileID}
	f.setProblem(problem)
	if n.Table != nil {
		f.Table = n.Table.Name
	}
	return f
}

func (f *Finding) setProblem(problem walk.Problem) {
	f.Kind = string(problem.Kind)
	f.Problem = problem.Text
	f.Cause = string(problem.Cause)
}

// IsInaccessible reports whether the object may be intact despite being unreadable; see [walk.Problem.IsInaccessible]. The result is true
// for every unreadable object that a release before 0.8.0 found, because such a finding has no Cause.
func (f *Finding) IsInaccessible() bool {
	return walk.Problem{Kind: walk.Kind(f.Kind), Cause: objectstore.Cause(f.Cause)}.IsInaccessible()
}

// Need converts the finding back to a walk.Need. Table is not set, because reading the object does not require the table.
func (f *Finding) Need() walk.Need {
	return walk.Need{Key: f.ObjectKey, Size: f.Size, FileID: f.FileID}
}

// NameRecords sets f.Records to the offset ranges that cannot be read, given the object's rows and whatever bytes of the object could be
// downloaded. At most maxRanges ranges are listed, and the others are counted in f.MoreRanges. The ranges have topic IDs, but no topic
// names.
func (f *Finding) NameRecords(rows []ops.BatchInFile, content []byte) {
	f.Records = nil
	f.MoreRanges = 0
	if f.Kind == string(walk.Unreadable) { // list all rows: brokers read neighboring rows too, so any row may block a consumer
		content = nil
	}
	for _, row := range rows {
		r, hasLoss := salvage(row, content).lost()
		switch {
		case !hasLoss:
		case len(f.Records) < maxRanges:
			f.Records = append(f.Records, r)
		default:
			f.MoreRanges++
		}
	}
}

// nameRecords sets f.Records to the lost offset ranges of a data object, including topic names. content is whatever could be downloaded. A
// table file is skipped.
func (c *Cluster) nameRecords(ctx context.Context, f *Finding, content []byte) error {
	if f.FileID == 0 {
		return nil
	}
	rows, err := c.rowsOf(ctx, f.FileID)
	if err != nil {
		return err
	}
	f.NameRecords(rows, content)
	return c.nameTopics(ctx, f.Records)
}

// salvaged holds the readable record batches of a row: front precedes the corrupt part, and back follows the corrupt part. If the row is
// intact, front holds the whole row.
type salvaged struct {
	ops.BatchInFile
	front, back recordbatch.Part
}

// salvage extracts the intact record batches of a row from the object's content, which may be truncated or empty. The result has the
// batches before the first corrupt batch (front), and the batches after the corrupt part (back).
func salvage(row ops.BatchInFile, object []byte) salvaged {
	offsets := row.LastOffset - row.BaseOffset + 1
	if row.ByteOffset >= int64(len(object)) {
		return salvaged{BatchInFile: row}
	}
	content := object[row.ByteOffset:min(row.ByteOffset+row.ByteSize, int64(len(object)))]
	// Pad a truncated row with zeros to its full size, so that no earlier batch is mistaken for the last batch of the row.
	content = append(slices.Clip(content), make([]byte, row.ByteSize-int64(len(content)))...)
	if recordbatch.CheckRow(content, offsets) == nil {
		return salvaged{BatchInFile: row, front: recordbatch.Part{Batches: content, Offsets: offsets}}
	}
	front, back := recordbatch.Salvage(content, offsets)
	return salvaged{row, front, back}
}

// hole returns the range of unreadable offsets between front and back. For an intact row, first is greater than last.
func (s salvaged) hole() (first, last int64) {
	return s.BaseOffset + s.front.Offsets, s.LastOffset - s.back.Offsets
}

// lost returns the row's unreadable offsets, excluding offsets below the log start offset, which are deleted anyway.
func (s salvaged) lost() (_ api.RecordRange, hasLoss bool) {
	first, last := s.hole()
	first = max(first, s.LogStartOffset)
	return api.RecordRange{TopicID: s.TopicID, Partition: s.Partition, FirstOffset: first, LastOffset: last}, first <= last
}
