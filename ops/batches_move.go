package ops

import (
	"cmp"
	"fmt"
	"math"

	"github.com/cpnode/cpnode/store"
)

// MoveBatchesRequest replaces batches with their copies in a new object. They keep their offsets, timestamps and levels.
// Retries, fences and unused objects are as for merge-batches.
//
//   - A copy may omit the records below `erased_below`, but must cover the same offsets. A running compaction pass over the
//     partition then gets a new number.
//   - With `lost`, a copy may omit any records, because they are lost. Such a copy must also cover the same
//     offsets.
//   - With `unmerged`, a batch that was never merged is first promoted one merge level in place, along with the batches before
//     it. At most 256 batches are promoted for one item, and none after an inline batch.
//   - `OFFSET_OUT_OF_RANGE`: the file has no batch with these offsets, or the batch is still unmerged. `INVALID_REQUEST`:
//     the size differs although nothing is erased, or `erased_below` is above the log start.
type MoveBatchesRequest struct {
	ObjectKey        string      `json:"object_key" doc:"Key of the object in object storage."`
	UploaderBrokerID int32       `json:"uploader_broker_id" doc:"Broker that wrote the object."`
	FileSize         int64       `json:"file_size" min:"0" doc:"Size of the object in bytes."`
	Batches          []MoveBatch `json:"batches" doc:"In any order."`
}

// MoveBatch identifies a batch by its file and its offsets, and gives the location of its copy. Unlike the batch id, those do not
// change when the batch rises a merge level in place.
type MoveBatch struct {
	TopicID     store.TopicID `json:"topic_id"`
	Partition   int32         `json:"partition" min:"0"`
	FileID      int64         `json:"file_id" min:"0" doc:"The file that contains the batch before the move."`
	BaseOffset  int64         `json:"base_offset" min:"0"`
	LastOffset  int64         `json:"last_offset" min:"0"`
	ByteOffset  int64         `json:"byte_offset" min:"0" doc:"Where the copy, which covers the same offsets, begins in the object."`
	ByteSize    int64         `json:"byte_size" min:"0" doc:"The copy's size, which may differ from the original's only if records were erased."`
	ErasedBelow int64         `json:"erased_below" default:"0" min:"0" doc:"The copy has no record below this offset; at most the log start."`
	Unmerged    bool          `json:"unmerged" default:"false" doc:"Accept a batch that was never merged."`
	Lost        bool          `json:"lost,omitzero" default:"false" doc:"The copy omits records that are lost."`
}

// MoveBatchesResponse has one result for each batch, in request order.
type MoveBatchesResponse MergeBatchesResponse

// Validate rejects the whole request if its object key is invalid, it is too large, or one of its items is malformed.
func (r *MoveBatchesRequest) Validate(lim Limits) error {
	if err := cmp.Or(checkNewObjectKey(r.ObjectKey, lim), atMost("batches", len(r.Batches), lim.Batches)); err != nil {
		return err
	}
	for i := range r.Batches {
		switch b := &r.Batches[i]; {
		case b.ByteSize <= 0:
			return invalid(fmt.Sprintf("batches[%d].byte_size", i), "must be > 0")
		case b.ByteOffset < 0 || b.ByteSize > r.FileSize || b.ByteOffset > r.FileSize-b.ByteSize:
			return invalid(fmt.Sprintf("batches[%d].byte_offset", i), "must place the batch within file_size")
		}
	}
	return nil
}

// Begin returns steps whose entries each change at most s.MergeRows batches, or those of a single item if that has more.
func (r *MoveBatchesRequest) Begin(s Settings) Steps {
	return &swapSteps[MoveBatch]{
		request: r, batches: r.Batches, rowsPerEntry: s.MergeRows,
		weigh: func(b *MoveBatch) int64 {
			if b.Unmerged {
				return MaxReplaced
			}
			return 1
		},
		log: func(b *MoveBatch) LogRef { return LogRef{b.TopicID, b.Partition} },
		command: func(batches []MoveBatch, p swapProgress) swapCommand {
			return &moveBatches{MoveBatchesRequest{r.ObjectKey, r.UploaderBrokerID, r.FileSize, batches}, p}
		},
		respond: func(response *MergeBatchesResponse) any { return (*MoveBatchesResponse)(response) },
	}
}

// moveBatches is the log command of move-batches. It holds consecutive items of one request: see batches_replace.go.
type moveBatches struct {
	object MoveBatchesRequest // the request, with only this entry's items
	swapProgress
}

func (*moveBatches) Op() string { return "move-batches" }

func (c *moveBatches) fields() []any { return []any{&c.object, &c.digest, &c.before} }

// swap returns the command in the form that batches_replace.go executes.
func (c *moveBatches) swap() swap {
	o := &c.object
	object := store.File{ObjectKey: o.ObjectKey, Format: 1, UploaderBrokerID: o.UploaderBrokerID, Size: o.FileSize}
	return swap{c.swapProgress, object, len(o.Batches), c.decide}
}

// Apply changes at most MaxReplaced batches for each item of the command.
func (c *moveBatches) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return c.swap().apply(tx, nowMs)
}

// decide returns the outcome of item i, and the write that moves its batch into f. It accepts deleted topics, because a topic in
// the trash keeps objects alive like any other.
func (c *moveBatches) decide(tx *store.ReadTx, f *swapFile, i int, nowMs int64) (decision[byte], error) {
	b := &c.object.Batches[i]
	m := batchMove{MoveBatch: b, key: store.LogKey{Topic: b.TopicID, Partition: b.Partition}, nowMs: nowMs}
	l, ok, err := tx.Log(m.key)
	if err != nil || !ok {
		return decision[byte]{result: mergeNoPartition}, err
	}
	row, ok, err := tx.BatchAt(&l, b.LastOffset)
	isNamedBatch := ok && row.FileID == uint64(b.FileID) && row.BaseOffset == b.BaseOffset && row.LastOffset == b.LastOffset
	// No batch may move into a file that is marked for deletion, because its object may be deleted at any time.
	if err != nil || !isNamedBatch || f.State == store.FileDeleting {
		return decision[byte]{result: mergeGone}, err
	}
	m.log = l
	// The batch must move to another file. It may omit only lost records, or those below the log start offset, and its
	// size may change only if it omits some.
	wrongSize := b.ByteSize != row.ByteSize && !m.erases()
	overflows := b.ByteSize-row.ByteSize > math.MaxInt64-l.ByteSize
	if row.FileID == f.ID || b.ErasedBelow > l.LogStartOffset || wrongSize || overflows {
		return decision[byte]{result: mergeInvalid}, nil
	}
	toPromote, reached, err := m.batchesToPromote(tx)
	if err != nil || (!reached && len(toPromote) == 0) {
		return decision[byte]{result: mergeGone}, err
	}
	// If the batch itself is not reached, those before it are promoted anyway, so that a later request gets further.
	outcome := mergeGone
	if reached {
		outcome = mergeDone
	}
	return decision[byte]{outcome, func(tx *store.WriteTx) error {
		err := m.promote(tx, toPromote)
		if err == nil && reached {
			err = m.write(tx, f)
		}
		if err != nil {
			return err
		}
		return tx.PutLog(m.key, m.log)
	}}, nil
}

// batchMove is one item of move-batches, with the row of its log.
type batchMove struct {
	*MoveBatch
	key   store.LogKey
	log   store.Log
	nowMs int64
}

// erases reports whether the copy lacks records that the original batch has.
func (m *batchMove) erases() bool { return m.ErasedBelow > m.BaseOffset || m.Lost }

// batchesToPromote returns the unmerged batches that must first rise to level 1 in place, and reports whether the batch to move
// is then above level 0. It returns at most MaxReplaced, and stops at an inline batch.
//
// A batch cannot be moved at level 0, because merging and gathering rely on the file ids of that level being in ascending order.
func (m *batchMove) batchesToPromote(tx *store.ReadTx) (rows []store.Batch, reached bool, err error) {
	if reached = m.log.LevelOf(m.BaseOffset) > 0; reached || !m.Unmerged {
		return nil, reached, nil
	}
	c := tx.LevelBatches(&m.log, 0)
	for !reached && len(rows) < MaxReplaced && c.Next() {
		row := *c.Batch()
		if inline, err := tx.IsInline(&row); err != nil || inline {
			return rows, false, err
		}
		rows = append(rows, row)
		reached = row.LastOffset == m.LastOffset
	}
	return rows, reached, c.Err()
}

// promote raises each of the batches from level 0 to level 1, and leaves it in its object.
func (m *batchMove) promote(tx *store.WriteTx, rows []store.Batch) error {
	return each(rows, func(row store.Batch) error {
		if err := recordDirtySince(&tx.ReadTx, m.key, &m.log); err != nil {
			return err
		}
		return tx.MergeBatches(&m.log, 0, 1, row, m.nowMs)
	})
}

// write points the batch's row to its copy in f. It updates m.log, which the caller stores.
func (m *batchMove) write(tx *store.WriteTx, f *swapFile) error {
	row, _, err := tx.BatchAt(&m.log, m.LastOffset)
	if err != nil {
		return err
	}
	into := row
	into.FileID = f.ensureID(tx)
	into.ByteOffset = m.ByteOffset
	into.ByteSize = m.ByteSize
	if err := keepAppendedFrom(&tx.ReadTx, &m.log, &row, &into); err != nil {
		return err
	}
	kept := copiedRange{max(m.BaseOffset, m.ErasedBelow), m.LastOffset, m.ByteSize}
	if err := f.trackCopy(&tx.ReadTx, m.key, &m.log, kept, m.nowMs); err != nil {
		return err
	}
	// A running compaction pass would cut the batch according to the sizes that it has read, which no longer hold. A new pass
	// number fences its worker.
	if state := m.log.Compaction(); m.erases() && state.Pass.Running {
		state.Pass.Number++
		m.log.SetCompaction(state)
	}
	f.added++
	return tx.MoveBatch(&m.log, into, m.nowMs)
}
