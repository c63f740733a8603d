package spoil

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// DataObject is an object with record batches. It tracks which records its corruption has destroyed.
type DataObject struct {
	Key string
	// How describes the corruption. It is empty while the object is intact.
	How string

	store   objectstore.Store
	intact  []byte
	batches []locatedBatch
	// The bytes from corruptFrom up to corruptTo are changed or missing.
	corruptFrom, corruptTo int
}

// locatedBatch is a record batch with its bytes in an object, and its offsets in a partition.
type locatedBatch struct {
	from, to int
	records  api.RecordRange
}

// OpenDataObject reads an intact object to which the rows refer. It returns nil if the object is missing, or has no rows.
func OpenDataObject(ctx context.Context, store objectstore.Store, key string, rows []ops.BatchInFile) *DataObject {
	o := &DataObject{Key: key, store: store, intact: read(ctx, store, key)}
	if o.intact == nil || len(rows) == 0 {
		return nil
	}
	for _, row := range rows {
		offset := row.BaseOffset
		for at, end := int(row.ByteOffset), int(row.ByteOffset+row.ByteSize); at < end; {
			batch, _, isWhole := recordbatch.Cut(o.intact[at:end])
			must.Hold(isWhole, "%s has no record batch at byte %d", key, at)
			last := offset + int64(batch.LastDelta())
			records := api.RecordRange{TopicID: row.TopicID, Partition: row.Partition, FirstOffset: offset, LastOffset: last}
			o.batches = append(o.batches, locatedBatch{at, at + len(batch), records})
			at += len(batch)
			offset = last + 1
		}
		must.Hold(offset == row.LastOffset+1, "the record batches in %s end before offset %d, but their row is %+v", key, offset, row)
	}
	return o
}

const changedByte = "changed in one byte"

// Corrupt deletes the object, truncates it, or changes a byte of one record batch.
func (o *DataObject) Corrupt(ctx context.Context, random *rand.Rand) {
	batch := o.batches[random.IntN(len(o.batches))]
	content := slices.Clone(o.intact)
	switch random.IntN(3) {
	case 0:
		o.Delete(ctx)
		return
	case 1:
		o.How = "truncated"
		o.corruptFrom = batch.from + random.IntN(2)*random.IntN(batch.to-batch.from) // half of the cuts are between two batches
		o.corruptTo = len(content)
		content = content[:o.corruptFrom]
	default:
		o.How = changedByte
		o.corruptFrom = batch.from + firstChecked + random.IntN(batch.to-batch.from-firstChecked)
		o.corruptTo = o.corruptFrom + 1
		content[o.corruptFrom] ^= 0xff
	}
	o.put(ctx, content)
}

// ChangedByte returns the position of the one byte that Corrupt has changed. It reports false for other kinds of corruption.
func (o *DataObject) ChangedByte() (position int64, _ bool) {
	return int64(o.corruptFrom), o.How == changedByte
}

// Delete destroys all records of the object.
func (o *DataObject) Delete(ctx context.Context) {
	o.How = "deleted"
	o.corruptFrom = 0
	o.corruptTo = len(o.intact)
	must.Do(o.store.Delete(ctx, []string{o.Key})[0])
}

// Restore puts the intact object back.
func (o *DataObject) Restore(ctx context.Context) {
	o.How = ""
	o.corruptTo = o.corruptFrom
	o.put(ctx, o.intact)
}

func (o *DataObject) put(ctx context.Context, content []byte) {
	must.Do(o.store.Put(ctx, o.Key, bytes.NewReader(content), int64(len(content))))
}

// HasLost reports whether every offset of a range is in a record batch that the corruption has hit.
func (o *DataObject) HasLost(r api.RecordRange) bool {
	next := r.FirstOffset
	for _, b := range o.batches { // those of a partition are in the order of their offsets
		isHit := o.How != "" && b.from < o.corruptTo && o.corruptFrom < b.to
		isSameLog := b.records.TopicID == r.TopicID && b.records.Partition == r.Partition
		if isHit && isSameLog && b.records.FirstOffset <= next {
			next = max(next, b.records.LastOffset+1)
		}
	}
	return next > r.LastOffset
}
