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
//   - A copy may lack the records below `erased_below`, but must cover the same offsets. A running compaction pass over the
//     partition then gets a new number.
//   - With `unmerged`, a batch that was never merged first rises a level in place, with those before it. At most 256 rise
//     for one item, and none behind an inline batch.
//   - `OFFSET_OUT_OF_RANGE`: the file has no batch with these offsets, or the batch is still unmerged. `INVALID_REQUEST`:
//     the size differs although nothing is erased, or `erased_below` is above the log start.
type MoveBatchesRequest struct {
	ObjectKey        string      `json:"object_key" doc:"Key of the object in object storage."`
	UploaderBrokerID int32       `json:"uploader_broker_id" doc:"Broker that wrote the object."`
	FileSize         int64       `json:"file_size" min:"0" doc:"Size of the object in bytes."`
	Batches          []MoveBatch `json:"batches" doc:"In any order."`
}

// MoveBatch names a batch by its file and its offsets, which it keeps when it rises a level in place.
type MoveBatch struct {
	TopicID     store.TopicID `json:"topic_id"`
	Partition   int32         `json:"partition" min:"0"`
	FileID      int64         `json:"file_id" min:"0" doc:"Where it lies now."`
	BaseOffset  int64         `json:"base_offset" min:"0"`
	LastOffset  int64         `json:"last_offset" min:"0"`
	ByteOffset  int64         `json:"byte_offset" min:"0" doc:"Where the copy, which covers the same offsets, begins in the object."`
	ByteSize    int64         `json:"byte_size" min:"0" doc:"Its size, which may differ only if records were erased."`
	ErasedBelow int64         `json:"erased_below" default:"0" min:"0" doc:"The copy has no record below this offset; at most the log start."`
	Unmerged    bool          `json:"unmerged" default:"false" doc:"Accept a batch that was never merged."`
}

// MoveBatchesResponse answers each batch in the order of the request.
type MoveBatchesResponse MergeBatchesResponse

// Validate refuses what would make the request wrong as a whole.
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

// Begin logs entries that change s.MergeRows batches, or those of one batch.
func (r *MoveBatchesRequest) Begin(s Settings) Steps {
	return &swapSteps[MoveBatch]{
		request: r, batches: r.Batches, rows: s.MergeRows,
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
		respond: func(answer *MergeBatchesResponse) any { return (*MoveBatchesResponse)(answer) },
	}
}

// moveBatches is the logged command: some batches of a request, in its order.
type moveBatches struct {
	object MoveBatchesRequest // with these batches only
	swapProgress
}

func (*moveBatches) Op() string { return "move-batches" }

func (c *moveBatches) fields() []any { return []any{&c.object, &c.digest, &c.before} }

func (c *moveBatches) swap() swap {
	o := &c.object
	object := store.File{ObjectKey: o.ObjectKey, Format: 1, UploaderBrokerID: o.UploaderBrokerID, Size: o.FileSize}
	return swap{c.swapProgress, object, len(o.Batches), c.decide}
}

// Apply changes MaxReplaced batches for each of the command at most.
func (c *moveBatches) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return c.swap().apply(tx, nowMs)
}

// decide accepts deleted topics: one in the trash keeps objects as any other does.
func (c *moveBatches) decide(tx *store.ReadTx, f *swapFile, i int, nowMs int64) (change[byte], error) {
	b := &c.object.Batches[i]
	m := move{MoveBatch: b, key: store.LogKey{Topic: b.TopicID, Partition: b.Partition}, nowMs: nowMs}
	l, ok, err := tx.Log(m.key)
	if err != nil || !ok {
		return change[byte]{answer: mergeNoPartition}, err
	}
	row, ok, err := tx.BatchAt(&l, b.LastOffset)
	if err != nil || !ok || row.FileID != uint64(b.FileID) || row.BaseOffset != b.BaseOffset || row.LastOffset != b.LastOffset ||
		f.State == store.FileDeleting {
		return change[byte]{answer: mergeGone}, err
	}
	m.log = l
	if row.FileID == f.ID || b.ErasedBelow > l.LogStartOffset || (b.ByteSize != row.ByteSize && !m.erases()) ||
		b.ByteSize-row.ByteSize > math.MaxInt64-l.ByteSize {
		return change[byte]{answer: mergeInvalid}, nil
	}
	rising, reached, err := m.rising(tx)
	if err != nil || (!reached && len(rising) == 0) {
		return change[byte]{answer: mergeGone}, err
	}
	outcome := mergeGone // but it has come nearer
	if reached {
		outcome = mergeDone
	}
	return change[byte]{outcome, func(tx *store.WriteTx) error {
		err := m.raise(tx, rising)
		if err == nil && reached {
			err = m.write(tx, f)
		}
		if err != nil {
			return err
		}
		return tx.PutLog(m.key, m.log)
	}}, nil
}

// move is one batch of a request with its log.
type move struct {
	*MoveBatch
	key   store.LogKey
	log   store.Log
	nowMs int64
}

func (m *move) erases() bool { return m.ErasedBelow > m.BaseOffset }

// rising is the batches that must first rise a level in place, as far as they can, and whether the one to move is then
// merged. Merging and gathering rely on the file ids of level 0 to increase.
func (m *move) rising(tx *store.ReadTx) (rows []store.Batch, reached bool, err error) {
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

func (m *move) raise(tx *store.WriteTx, rows []store.Batch) error {
	return each(rows, func(row store.Batch) error {
		if err := noteDirtySince(&tx.ReadTx, m.key, &m.log); err != nil {
			return err
		}
		return tx.MergeBatches(&m.log, 0, 1, row, m.nowMs)
	})
}

func (m *move) write(tx *store.WriteTx, f *swapFile) error {
	row, _, err := tx.BatchAt(&m.log, m.LastOffset)
	if err != nil {
		return err
	}
	into := row
	into.FileID = f.id(tx)
	into.ByteOffset = m.ByteOffset
	into.ByteSize = m.ByteSize
	if err := noteAppendedFrom(&tx.ReadTx, &m.log, &row, &into); err != nil {
		return err
	}
	if err := f.noteCopy(&tx.ReadTx, m.key, &m.log, copied{max(m.BaseOffset, m.ErasedBelow), m.LastOffset, m.ByteSize}, m.nowMs); err != nil {
		return err
	}
	// A compaction pass would cut the batch by the sizes that it has read.
	if state := m.log.Compaction(); m.erases() && state.Pass.Running {
		state.Pass.Number++
		m.log.SetCompaction(state)
	}
	f.added++
	return tx.MoveBatch(&m.log, into, m.nowMs)
}
