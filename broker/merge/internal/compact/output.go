package compact

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// joinedBytes bounds a record batch that compaction makes: large enough to compress well, small for a consumer that
// wants one record of it.
const joinedBytes = 128 << 10

// output lays out what passes leave: records into batches, batches into rows, rows into objects. A row is swapped in
// pieces, each of which replaces no more rows than one log entry may.
type output struct {
	uploads
	pass    *pass
	builder recordbatch.Builder

	position int64 // the offset behind what the pass has handed over
	covered  int64 // and behind what the object and the builder have of it
	started  bool  // it has handed over anything
	epoch    int32

	piece   ops.CompactBatch // open while Replaced > 0
	lastRow *sourceRow       // that it replaces
	removed int64            // records, in it
	times   pieceTimes

	rowFrom    int // in the object
	rowRecords int
	rowSource  *sourceRow // of its last record
	rowTime    int64      // of the row's first record, or of an older record if that is later
	latestTime int64      // of the pass's records so far
}

// pieceTimes is the largest timestamp of records, and the latest commit of records that have none.
type pieceTimes struct{ records, untimed int64 }

var noTimes = pieceTimes{recordbatch.NoTimestamp, recordbatch.NoTimestamp}

// max is the timestamp of the row. Without records it is 0, so that no look-up by time stops there.
func (t pieceTimes) max() int64 {
	switch {
	case t == noTimes:
		return 0
	case t.records == recordbatch.NoTimestamp:
		return t.records
	}
	return max(t.records, t.untimed)
}

func newOutput(c *Compactor, totals *Totals, memory []byte) output {
	return output{uploads: newUploads(c, totals, memory)}
}

func (o *output) begin(p *pass) {
	o.pass = p
	o.position = p.Position
	o.started = false
	o.latestTime = 0
}

// advance checks that offsets follow each other. Retention may have removed the first rows since the pass began.
func (o *output) advance(from, to int64) error {
	if o.started && from != o.position {
		return fmt.Errorf("%w: retention has overtaken it", errPassLost)
	}
	o.started = true
	o.position = to
	return nil
}

// add appends the surviving records of a record batch.
func (o *output) add(ctx context.Context, w *window, r *sourceRow, f *filtered) (err error) {
	if err := o.advance(f.base, f.end); err != nil {
		return err
	}
	if err := o.makeRoom(ctx, r, f); err != nil {
		return err
	}
	// A batch is served with the leader epoch of its first offset, from which a consumer would infer a truncation.
	if epoch := w.epochs.At(f.base); epoch != o.epoch || f.verbatim {
		if err := o.coverUpTo(f.base); err != nil {
			return err
		}
		o.epoch = epoch
	}
	if r != o.lastRow {
		o.piece.Replaced++
		o.lastRow = r
	}
	o.piece.EndOffset = f.end
	o.piece.ReplacedBytes += int64(len(f.Batch))
	o.removed += int64(f.removed)
	o.recordTimes(r, f)
	if f.verbatim {
		o.copyBatch(f)
		return nil
	}
	for i := 0; i < len(f.records) && err == nil; i++ {
		err = o.addRecord(f.Batch, &f.records[i])
	}
	return err
}

// makeRoom opens a piece that can take a batch.
func (o *output) makeRoom(ctx context.Context, r *sourceRow, f *filtered) error {
	open := o.piece.Replaced > 0
	size := len(o.body) - o.rowFrom + o.builder.Size() + 2*recordbatch.HeaderBytes + len(f.content())
	full := o.rowRecords > 0 && f.count > 0 && (size > o.sizes.row || o.spansTooLong(r, f))
	if open && !full && (r == o.lastRow || o.piece.Replaced < ops.MaxReplaced) {
		return nil
	}
	if err := o.closePiece(); err != nil {
		return err
	}
	extends := open && !full && len(o.request.Batches) < o.sizes.items
	if !extends {
		if err := o.ensureRoom(ctx, max(o.sizes.row, len(f.content()))); err != nil {
			return err
		}
		o.rowFrom = len(o.body)
		o.rowRecords = 0
	}
	o.piece = ops.CompactBatch{BaseOffset: f.base, ByteOffset: int64(len(o.body)), Extends: extends}
	o.covered = f.base
	o.lastRow = nil
	o.times = noTimes
	return nil
}

// spansTooLong reports whether a batch would keep retention from the row's first records for too long.
func (o *output) spansTooLong(r *sourceRow, f *filtered) bool {
	latest := f.maxTime
	switch {
	case o.pass.MaxSpanMs == 0:
		return false
	case latest != recordbatch.NoTimestamp:
	case r == o.rowSource:
		return false
	case o.rowSource.end <= o.pass.KeysFrom: // nothing says how old the first record of a clean row is
		return true
	default:
		latest = r.LogAppendTimestamp
	}
	return latest > o.rowTime && latest-o.rowTime > o.pass.MaxSpanMs
}

// recordTimes measures a row's span from its first record, and not from a batch's time: joining makes that ever later.
func (o *output) recordTimes(r *sourceRow, f *filtered) {
	if f.count == 0 {
		return
	}
	o.rowSource = r
	if o.rowRecords == 0 {
		o.rowTime = max(f.firstTime, o.latestTime)
		if f.maxTime == recordbatch.NoTimestamp {
			o.rowTime = r.LogAppendTimestamp
		}
	}
	o.rowRecords += f.count
	o.latestTime = max(o.latestTime, f.maxTime)
	o.times.records = max(o.times.records, f.maxTime)
	if f.maxTime == recordbatch.NoTimestamp {
		o.times.untimed = max(o.times.untimed, r.LogAppendTimestamp)
	}
}

func (o *output) copyBatch(f *filtered) {
	o.body = append(o.body, f.content()...)
	o.covered = f.end
	if f.changed {
		recordbatch.Batch(o.body[len(o.body)-len(f.content()):]).MakePlain()
	}
}

// addRecord lets a new batch begin where the last one ended, so that the gap before the record needs none of its own.
func (o *output) addRecord(from recordbatch.Batch, r *recordbatch.Record) error {
	if !o.builder.Takes(from, r, int(min(o.pass.MaxMessageBytes, joinedBytes))) {
		if err := o.coverUpTo(max(o.covered, r.Offset-recordbatch.MaxOffsets+1)); err != nil {
			return err
		}
		o.builder.Begin(o.covered, from)
	}
	o.builder.Add(r)
	o.covered = r.Offset + 1
	return nil
}

// coverUpTo ends the builder's batch, and covers the offsets from there with empty ones.
func (o *output) coverUpTo(offset int64) (err error) {
	if o.body, err = o.builder.Finish(o.body); err != nil {
		return fmt.Errorf("compressing compacted records: %w", err)
	}
	o.body = recordbatch.AppendGap(o.body, offset-o.covered)
	o.covered = offset
	return nil
}

func (o *output) closePiece() error {
	if o.piece.Replaced == 0 {
		return nil
	}
	if err := o.coverUpTo(o.piece.EndOffset); err != nil {
		return err
	}
	o.piece.MaxTimestamp = o.times.max()
	o.piece.ByteSize = int64(len(o.body)) - o.piece.ByteOffset
	o.submit(o.piece)
	return nil
}

// submit adds a piece to the swap, with the state of the pass, from which another worker can resume it.
func (o *output) submit(b ops.CompactBatch) {
	p := o.pass
	b.TopicID = p.TopicID
	b.Partition = p.Partition
	b.Pass = p.Pass
	b.TombstonesEnd = min(p.tombstonesEnd, b.EndOffset)
	b.UnreadOffset = p.unread
	if p.unread == store.AllRead {
		b.UnreadOffset = store.Absent
	}
	o.request.Batches = append(o.request.Batches, b)
	o.items = append(o.items, swapItem{p, o.removed})
	o.piece = ops.CompactBatch{}
	o.removed = 0
}

// submitWithoutBytes submits a piece that has no bytes in the object.
func (o *output) submitWithoutBytes(ctx context.Context, b ops.CompactBatch) error {
	if err := o.closePiece(); err != nil {
		return err
	}
	if err := o.ensureRoom(ctx, 0); err != nil {
		return err
	}
	o.submit(b)
	return nil
}

// keep leaves a row in its object.
func (o *output) keep(ctx context.Context, r *sourceRow) error {
	if err := o.advance(r.base, r.end); err != nil {
		return err
	}
	return o.submitWithoutBytes(ctx, ops.CompactBatch{
		BaseOffset: r.base, EndOffset: r.end, Replaced: 1, ReplacedBytes: r.ByteSize, ByteOffset: rewrite.None, ByteSize: r.ByteSize,
	})
}

// end marks the pass as ended at its current position.
func (o *output) end(ctx context.Context) error {
	if o.piece.Replaced > 0 {
		o.piece.Last = true
		return o.closePiece()
	}
	return o.submitWithoutBytes(ctx, ops.CompactBatch{BaseOffset: o.position, EndOffset: o.position, Last: true})
}

// abandon drops the open piece. The earlier ones are valid, and are swapped if the control plane still accepts them.
func (o *output) abandon() {
	if o.piece.Replaced > 0 {
		o.body = o.body[:o.piece.ByteOffset]
	}
	o.builder.Reset()
	o.piece = ops.CompactBatch{}
	o.removed = 0
}
