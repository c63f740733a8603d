package ops

import (
	"math"

	"github.com/cpnode/cpnode/store"
)

// mergeBatches is the logged command: some batches of a request, in its order.
type mergeBatches struct {
	object MergeBatchesRequest // with these batches only
	digest string              // of the whole request, in hex
	before string              // outcomes of the batches before these
}

func (*mergeBatches) Op() string { return "merge-batches" }

func (c *mergeBatches) fields() []any { return []any{&c.object, &c.digest, &c.before} }

func (c *mergeBatches) swap() swap {
	o := &c.object
	object := store.File{ObjectKey: o.ObjectKey, Format: o.Format, UploaderBrokerID: o.UploaderBrokerID, Size: o.FileSize}
	return swap{swapProgress{c.digest, c.before}, object, len(o.Batches), c.decide}
}

// Apply replaces MaxReplaced batches for each of the command at most.
func (c *mergeBatches) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return c.swap().apply(tx, nowMs)
}

func (c *mergeBatches) decide(tx *store.ReadTx, file *swapFile, i int, nowMs int64) (change[byte], error) {
	f := mergeFile{file, c.object.Gathers}
	b := &c.object.Batches[i]
	m, err := f.find(tx, b)
	if err != nil || m.outcome != mergeDone {
		return change[byte]{answer: m.outcome}, err
	}
	return change[byte]{mergeDone, func(tx *store.WriteTx) error { return f.merge(tx, &m, b, nowMs) }}, nil
}

// mergeFile is the file that batches are merged into.
type mergeFile struct {
	*swapFile
	gathers bool
}

// merge is what one batch of a request comes to.
type merge struct {
	outcome byte
	key     store.LogKey
	log     store.Log
	level   int
	into    store.Batch
}

// merge writes what was found for b.
func (f *mergeFile) merge(tx *store.WriteTx, m *merge, b *MergeBatch, nowMs int64) error {
	if b.ByteOffset != inPlace {
		m.into.FileID = f.id(tx)
		m.into.ByteOffset = b.ByteOffset
		if err := f.noteCopy(&tx.ReadTx, m.key, &m.log, copied{m.into.BaseOffset, m.into.LastOffset, b.ByteSize}, nowMs); err != nil {
			return err
		}
		joined, err := f.joinLast(tx, m)
		if err != nil {
			return err
		}
		if !joined {
			f.added++
		}
	}
	if err := noteDirtySince(&tx.ReadTx, m.key, &m.log); err != nil {
		return err
	}
	if err := tx.MergeBatches(&m.log, m.level, b.Replaced, m.into, nowMs); err != nil {
		return err
	}
	return tx.PutLog(m.key, m.log)
}

// joinLast lets a gathered batch grow by what follows it in the object. A partition thereby gets one
// row, however many entries it takes to replace its inline ones.
func (f *mergeFile) joinLast(tx *store.WriteTx, m *merge) (bool, error) {
	if !f.gathers {
		return false, nil
	}
	last, ok, err := tx.LastMerged(&m.log, m.level+1)
	if err != nil || !ok || last.FileID != f.ID || last.Magic != m.into.Magic || last.ByteOffset+last.ByteSize != m.into.ByteOffset {
		return false, err
	}
	add(&last, m.into)
	m.into = last
	return true, nil
}

// find looks for the batches that are to be replaced, and puts together what the one says
// that replaces them.
func (f *mergeFile) find(tx *store.ReadTx, b *MergeBatch) (merge, error) {
	m := merge{outcome: mergeNoPartition, key: store.LogKey{Topic: b.TopicID, Partition: b.Partition}}
	l, ok, err := tx.Log(m.key)
	if err != nil || !ok || (l.Deleted && !f.gathers) { // a topic in the trash must not keep bytes in the state
		return m, err
	}
	m.log = l
	m.outcome = mergeGone
	if f.exists && f.State == store.FileDeleting && b.ByteOffset != inPlace {
		return m, nil // its batches went meanwhile, and so may its object
	}
	for m.level = range store.MergeLevels {
		if l.BatchesOfLevel(m.level) < b.Replaced {
			continue
		}
		c := tx.LevelBatches(&l, m.level)
		if c.Next() && c.Batch().ID == uint64(b.FirstBatchID) {
			// Inline batches are looked for among those that were never merged.
			if inline, err := tx.IsInline(c.Batch()); err != nil || (inline && b.ByteOffset == inPlace) {
				m.outcome = mergeInvalid
				return m, err
			}
			first := *c.Batch()
			if err := f.join(&m, &c, b); err != nil || b.ByteOffset == inPlace {
				return m, err
			}
			return m, noteAppendedFrom(tx, &l, &first, &m.into)
		}
		if c.Err() != nil {
			return m, c.Err()
		}
	}
	return m, nil
}

// join makes one batch of the b.Replaced ones from c's present one on. None of them may lie in
// the very object that they are to be merged into.
func (f *mergeFile) join(m *merge, c *store.BatchCursor, b *MergeBatch) error {
	m.into = *c.Batch()
	m.outcome = mergeDone
	if b.ByteOffset != inPlace {
		m.into = restated(c.Batch())
	}
	for i := int64(0); i < b.Replaced; i++ {
		if i > 0 && !c.Next() {
			return c.Err()
		}
		next := c.Batch()
		if next.Magic != m.into.Magic || (next.FileID == f.ID && b.ByteOffset != inPlace) {
			m.outcome = mergeInvalid
			return nil
		}
		if i > 0 {
			add(&m.into, restated(next))
		}
	}
	if m.into.ByteSize != b.ByteSize || b.ByteOffset > math.MaxInt64-b.ByteSize {
		m.outcome = mergeInvalid
	}
	return nil
}

// restated is a batch whose records say themselves when they were appended, which one
// timestamp for many could not.
func restated(b *store.Batch) store.Batch {
	own := *b
	if own.TimestampType == store.TimestampTypeLogAppend {
		own.BatchMaxTimestamp = own.LogAppendTimestamp
	}
	own.TimestampType = 0
	return own
}

// add lets a batch grow by the next one. Its time is the latest of both, as it is for those
// that one commit joins.
func add(b *store.Batch, next store.Batch) {
	if b.BatchMaxTimestamp != -1 || next.BatchMaxTimestamp != -1 {
		b.BatchMaxTimestamp = max(b.Timestamp(), next.Timestamp())
	}
	b.LogAppendTimestamp = max(b.LogAppendTimestamp, next.LogAppendTimestamp)
	b.LastOffset = next.LastOffset
	b.ByteSize += next.ByteSize // within that of the log
}
