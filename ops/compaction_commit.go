package ops

import (
	"cmp"
	"fmt"
	"math"

	"github.com/cpnode/cpnode/store"
)

// CompactBatchesRequest replaces ranges of offsets with what the pass has left of them, and renews its lease. `last` ends
// the pass. Retries, fences and unused objects are as for merge-batches.
//
//   - The new record batches must cover every offset of the range, if necessary with empty batches.
//   - A batch that extends beyond the range is cut after `replaced_bytes`, and its rest stays dirty.
//   - Aborts whose marker is below `end_offset` and `unread_offset` are forgotten.
//   - `OFFSET_OUT_OF_RANGE`: the pass has another number, or does not stand at `base_offset`. `UNKNOWN_TOPIC_OR_PARTITION`:
//     the topic is deleted or not marked. `INVALID_REQUEST`: the range ends beyond the pass or has another size, or `last`
//     comes before the end of the previous pass.
type CompactBatchesRequest struct {
	ObjectKey        string         `json:"object_key" doc:"Key of the object in object storage. There need be no object if no batch has bytes in it."`
	UploaderBrokerID int32          `json:"uploader_broker_id" doc:"Broker that wrote the object."`
	FileSize         int64          `json:"file_size" min:"0" doc:"Size of the object in bytes."`
	Batches          []CompactBatch `json:"batches" doc:"In offset order within each partition."`
}

// CompactBatch replaces a range of offsets. It names offsets and bytes rather than batches, since merging and gathering
// keep both: a batch that they have extended beyond the range is cut.
type CompactBatch struct {
	TopicID       store.TopicID `json:"topic_id"`
	Partition     int32         `json:"partition" min:"0"`
	Pass          int64         `json:"pass" doc:"As returned by begin-compaction."`
	BaseOffset    int64         `json:"base_offset" min:"0" doc:"Where the pass stands."`
	EndOffset     int64         `json:"end_offset" min:"0" doc:"The offset after the range. With base_offset nothing is replaced."`
	Replaced      int64         `json:"replaced" min:"0" doc:"How many batches the range had when it was read, at most 256."`
	ReplacedBytes int64         `json:"replaced_bytes" min:"0" doc:"The size that it had."`
	ByteOffset    int64         `json:"byte_offset" doc:"Where its record batches, which cover every offset, begin in the object; -1 = it is a single batch, which stays as it is."`
	ByteSize      int64         `json:"byte_size" min:"0" doc:"Their size."`
	MaxTimestamp  int64         `json:"max_timestamp" default:"0" doc:"Of the records that are left; 0 without any, -1 if they have no time."`
	Extends       bool          `json:"extends" default:"false" doc:"Join it to the batch before, if that ends in this object where it begins."`
	TombstonesEnd int64         `json:"tombstones_end" default:"0" min:"0" doc:"The offset after the last tombstone that is to expire later; 0 = none so far."`
	UnreadOffset  int64         `json:"unread_offset" default:"-1" doc:"The lowest offset that the pass could not read; -1 = none. Below it, no aborted record is left in the range."`
	Last          bool          `json:"last" default:"false" doc:"The pass ends here."`
}

// CompactBatchesResponse answers each batch in the order of the request.
type CompactBatchesResponse MergeBatchesResponse

// Validate refuses what would make the request wrong as a whole.
func (r *CompactBatchesRequest) Validate(lim Limits) error {
	if err := cmp.Or(checkNewObjectKey(r.ObjectKey, lim), atMost("batches", len(r.Batches), lim.Batches)); err != nil {
		return err
	}
	for i := range r.Batches {
		if field, rule := r.Batches[i].problem(r.FileSize); field != "" {
			return invalid(fmt.Sprintf("batches[%d].%s", i, field), "%s", rule)
		}
	}
	return nil
}

func (b *CompactBatch) problem(fileSize int64) (field, rule string) {
	switch {
	case b.BaseOffset < 0 || b.EndOffset < b.BaseOffset:
		return "end_offset", "must be at least base_offset, and that at least 0"
	case b.TombstonesEnd < 0 || b.TombstonesEnd > b.EndOffset:
		return "tombstones_end", "must be 0 to end_offset"
	case b.UnreadOffset < store.Absent:
		return "unread_offset", "must be >= -1"
	case b.EndOffset == b.BaseOffset:
	case b.Replaced < 1 || b.Replaced > MaxReplaced:
		return "replaced", fmt.Sprintf("must be 1 to %d", MaxReplaced)
	case b.ByteSize <= 0:
		return "byte_size", "must be > 0"
	case b.ByteOffset != inPlace && (b.ByteOffset < 0 || b.ByteOffset > fileSize-b.ByteSize):
		return "byte_offset", "must place the batch within file_size, or be -1 for a batch that stays in its object"
	}
	return "", ""
}

// Begin logs entries that replace s.MergeRows batches, or those of one batch.
func (r *CompactBatchesRequest) Begin(s Settings) Steps {
	return &swapSteps[CompactBatch]{
		request: r, batches: r.Batches, rows: s.MergeRows,
		weigh: func(b *CompactBatch) int64 { return max(b.Replaced, 1) },
		log:   func(b *CompactBatch) LogRef { return LogRef{b.TopicID, b.Partition} },
		command: func(batches []CompactBatch, p swapProgress) swapCommand {
			return &compactBatches{CompactBatchesRequest{r.ObjectKey, r.UploaderBrokerID, r.FileSize, batches}, p}
		},
		respond: func(answer *MergeBatchesResponse) any { return (*CompactBatchesResponse)(answer) },
	}
}

// compactBatches is the logged command: some batches of a request, in its order.
type compactBatches struct {
	object CompactBatchesRequest // with these batches only
	swapProgress
}

func (*compactBatches) Op() string { return "compact-batches" }

func (c *compactBatches) fields() []any { return []any{&c.object, &c.digest, &c.before} }

func (c *compactBatches) swap() swap {
	o := &c.object
	return swap{c.swapProgress, store.File{ObjectKey: o.ObjectKey, Format: 1, UploaderBrokerID: o.UploaderBrokerID, Size: o.FileSize}, len(o.Batches), c.decide}
}

// Apply replaces MaxReplaced batches for each of the command at most.
func (c *compactBatches) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return c.swap().apply(tx, nowMs)
}

func (c *compactBatches) decide(tx *store.ReadTx, f *swapFile, i int, nowMs int64) (change[byte], error) {
	b := &c.object.Batches[i]
	k := store.LogKey{Topic: b.TopicID, Partition: b.Partition}
	_, l, ok, err := compactedLog(tx, k)
	if err != nil || !ok {
		return change[byte]{answer: mergeNoPartition}, err
	}
	position, err := passPosition(tx, &l)
	pass := l.Compaction().Pass
	empty := b.EndOffset == b.BaseOffset
	switch {
	case err != nil || !pass.Running || pass.Number != b.Pass || b.BaseOffset != position,
		!empty && (b.EndOffset <= l.LogStartOffset || (b.ByteOffset != inPlace && f.State == store.FileDeleting)):
		return change[byte]{answer: mergeGone}, err
	case !empty && b.EndOffset > pass.End, b.Last && b.EndOffset < l.CleanEnd():
		return change[byte]{answer: mergeInvalid}, nil
	}
	var rewrite store.Rewrite
	if !empty {
		if rewrite, ok, err = b.rewrite(tx, &l, f); err != nil || !ok {
			return change[byte]{answer: mergeInvalid}, err
		}
	}
	return change[byte]{mergeDone, func(tx *store.WriteTx) error {
		if !empty {
			if err := b.replace(tx, &l, f, rewrite, nowMs); err != nil {
				return err
			}
		}
		b.advance(&l, nowMs)
		return tx.PutLog(k, l)
	}}, nil
}

// rewrite finds the batches of the range, and reports whether they are what the request says.
func (b *CompactBatch) rewrite(tx *store.ReadTx, l *store.Log, f *swapFile) (r store.Rewrite, ok bool, err error) {
	r = store.Rewrite{Stays: b.ByteOffset == inPlace, Part: b.ReplacedBytes, Into: store.Batch{
		BaseOffset: b.BaseOffset, LastOffset: b.EndOffset - 1, ByteOffset: b.ByteOffset, ByteSize: b.ByteSize, Magic: 2, BatchMaxTimestamp: b.MaxTimestamp,
	}}
	c := tx.BatchesAhead(l)
	for r.Whole < b.Replaced && c.Next() {
		row := *c.Batch()
		if r.Stays {
			r.Whole = 1
			r.Part = 0
			r.Into = row
			inline, err := tx.IsInline(&row)
			return r, !inline && row.LastOffset == b.EndOffset-1 && row.ByteSize == b.ReplacedBytes, err
		}
		if row.FileID == f.ID || b.ByteSize > math.MaxInt64-l.ByteSize {
			break
		}
		if r.Whole == 0 {
			if err := noteAppendedFrom(tx, l, &row, &r.Into); err != nil {
				return r, false, err
			}
		}
		r.Into.LogAppendTimestamp = max(r.Into.LogAppendTimestamp, row.LogAppendTimestamp)
		if row.LastOffset >= b.EndOffset {
			return r, r.Part > 0 && r.Part < row.ByteSize && row.ByteOffset <= math.MaxInt64-r.Part, nil
		}
		r.Whole = r.Whole + 1
		r.Part = r.Part - row.ByteSize
		if row.LastOffset == b.EndOffset-1 {
			return r, r.Part == 0, nil
		}
	}
	return r, false, c.Err()
}

func (b *CompactBatch) replace(tx *store.WriteTx, l *store.Log, f *swapFile, r store.Rewrite, nowMs int64) error {
	if !r.Stays {
		r.Into.FileID = f.id(tx)
		k := store.LogKey{Topic: b.TopicID, Partition: b.Partition}
		if err := f.noteCopy(&tx.ReadTx, k, l, copied{b.BaseOffset, b.EndOffset - 1, b.ByteSize}, nowMs); err != nil {
			return err
		}
		last, ok, err := tx.LastCompacted(l)
		if err != nil {
			return err
		}
		if b.Extends && ok && last.FileID == f.ID && last.ByteOffset+last.ByteSize == b.ByteOffset {
			add(&last, r.Into)
			r.Into = last
		} else {
			f.added++
		}
	}
	return tx.RewriteBatches(l, r, nowMs)
}

// advance notes how far the pass has come. Raising AbortsFrom forgets aborts in the entry that removes their markers,
// however many they are; expire-aborts deletes their rows later.
func (b *CompactBatch) advance(l *store.Log, nowMs int64) {
	state := l.Compaction()
	p := &state.Pass
	if b.UnreadOffset != store.Absent {
		p.Unread = min(p.Unread, b.UnreadOffset)
	}
	p.RenewedAt = nowMs
	p.TombstonesEnd = max(p.TombstonesEnd, b.TombstonesEnd)
	state.AbortsFrom = max(state.AbortsFrom, min(b.EndOffset, p.Unread))
	if b.Last {
		l.EndPass()
		state.Horizons = nextHorizons(state.Horizons, p.ExpiredBelow, min(p.TombstonesEnd, p.Unread), nowMs)
		state.CompactedAt = nowMs
		state.DirtySince = 0
		state.Unread = p.Unread
		*p = store.CompactionPass{Number: p.Number}
	}
	l.SetCompaction(state)
}

// nextHorizons is what is left after a pass that has removed the tombstones below one offset, and kept others up to end.
func nextHorizons(old []store.Horizon, expiredBelow, end, nowMs int64) (next []store.Horizon) {
	covered := expiredBelow
	for _, h := range old {
		if nowMs = max(nowMs, h.At); min(h.Below, end) > covered {
			covered = min(h.Below, end)
			next = append(next, store.Horizon{Below: covered, At: h.At})
		}
	}
	if end > covered {
		next = append(next, store.Horizon{Below: end, At: nowMs})
	}
	if len(next) <= store.MaxHorizons {
		return next
	}
	// The tombstones of a horizon that is dropped expire with the next one. Choose where that delays them least.
	drop := 1
	delay := func(i int) int64 { return next[i+1].At - next[i-1].At }
	for i := 2; i < len(next)-1; i++ {
		if delay(i) < delay(drop) {
			drop = i
		}
	}
	return append(next[:drop], next[drop+1:]...)
}
