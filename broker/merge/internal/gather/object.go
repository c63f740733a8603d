package gather

import (
	"fmt"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/internal/storeio/mergelayout"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// maxFilesPerObject bounds the read transaction when the inline files are tiny.
const maxFilesPerObject = 50_000

// gatheredObject is one object of inline batches. It takes whole files, oldest first: the state keeps the
// bytes of a file until the last of its batches is gone.
type gatheredObject struct {
	prefix     string
	maxBytes   int64 // but for the file that crosses it
	maxBatches int

	body    []byte
	batches []ops.MergeBatch
	magic   int8        // of the last of them
	kind    contentKind // of the last bytes in body

	damaged int
	damage  error // the first
}

// roundProgress is what the earlier objects of a round already contain.
type roundProgress struct {
	file  uint64                  // the newest
	logs  map[store.LogKey]uint64 // the newest of those files in which a log has batches
	bytes int64
}

// fill reads the rows and bytes that follow those taken, sorted by partition, into an object like g for each lifetime.
func (g *gatheredObject) fill(tx *store.ReadTx, before *roundProgress) (objects []*gatheredObject, err error) {
	upTo := map[store.LogKey]uint64{} // as taken.logs
	size := int64(0)
	files := 0
	err = tx.InlineFiles(func(f *store.File, logs []store.LogKey) bool {
		if f.ID <= before.file {
			return true
		}
		for _, k := range logs {
			upTo[k] = f.ID
		}
		size += f.Size
		files++
		before.file = f.ID
		return size < g.maxBytes && files < maxFilesPerObject && len(upTo) < g.maxBatches
	})
	if err != nil {
		return nil, err
	}
	groups, err := groupByLifetime(tx, before.logs, upTo, size)
	if err != nil {
		return nil, err
	}
	for _, group := range groups {
		next := *g
		next.body = make([]byte, 0, group.bytes)
		for _, k := range group.logs {
			if err := next.addLog(tx, k, before.logs[k], upTo[k]); err != nil {
				return nil, err
			}
		}
		if len(next.batches) > 0 {
			objects = append(objects, &next)
		}
	}
	maps.Copy(before.logs, upTo)
	before.bytes += size
	return objects, nil
}

// addLog adds the batches of a log that were never merged, behind those of one file and up to those of another. Only
// the oldest can be replaced, so those in objects are named too, and stay where they are.
func (g *gatheredObject) addLog(tx *store.ReadTx, k store.LogKey, after, upTo uint64) error {
	l, ok, err := tx.Log(k)
	if err != nil || !ok {
		return err
	}
	c := tx.LevelBatches(&l, 0)
	for len(g.batches) < g.maxBatches && c.Next() && c.Batch().FileID <= upTo {
		b := c.Batch()
		at := int64(rewrite.None)
		if b.FileID <= after {
			continue
		}
		inline, err := tx.IsInline(b)
		if err == nil && inline {
			at, err = g.copyBatch(tx, b)
		}
		if err != nil {
			return err
		}
		g.addToRequest(k, b, at)
	}
	return c.Err()
}

// copyBatch returns where the bytes of a batch lie in the object. Bytes that fail the check stay as they
// came: they are damaged, or another program sent something other than record batches.
func (g *gatheredObject) copyBatch(tx *store.ReadTx, b *store.Batch) (at int64, err error) {
	start := len(g.body)
	if g.body, err = tx.AppendInline(g.body, b); err != nil {
		return 0, err
	}
	layout := mergelayout.Row{
		Offsets:       b.LastOffset - b.BaseOffset + 1,
		HasAppendTime: b.TimestampType == store.TimestampTypeLogAppend, AppendTimeMs: b.LogAppendTimestamp,
	}
	failure := layout.Convert(g.body[start:])
	kind, err := g.kindOf(tx, b, failure)
	if start > 0 && (kind != g.kind || kind == damagedRecords) {
		// Batches that touch become one row, in which damage would hide what follows it.
		g.body = slices.Insert(g.body, start, 0)
		start++
	}
	g.kind = kind
	return int64(start), err
}

// contentKind is what the bytes of an inline batch are.
type contentKind int

const (
	validRecords contentKind = iota
	damagedRecords
	foreignBytes
)

// kindOf classifies a batch by the result of its check, and notes damage.
func (g *gatheredObject) kindOf(tx *store.ReadTx, b *store.Batch, failure error) (contentKind, error) {
	if failure == nil {
		return validRecords, nil
	}
	key, err := tx.ObjectKey(b.FileID)
	if err != nil || (key != "" && !rewrite.HoldsRecords(key, g.prefix)) { // markers have no key
		return foreignBytes, err
	}
	g.damaged++
	if g.damage == nil {
		g.damage = fmt.Errorf("%q at byte %d: %w", key, b.ByteOffset, failure)
	}
	return damagedRecords, nil
}

// addToRequest adds a batch to the request.
func (g *gatheredObject) addToRequest(k store.LogKey, b *store.Batch, at int64) {
	if n := len(g.batches); n > 0 && at != rewrite.None && b.Magic == g.magic {
		last := &g.batches[n-1]
		if last.TopicID == k.Topic && last.Partition == k.Partition && last.ByteOffset != rewrite.None &&
			last.ByteOffset+last.ByteSize == at && last.Replaced < ops.MaxReplaced {
			last.Replaced++
			last.ByteSize += b.ByteSize
			return
		}
	}
	g.magic = b.Magic
	g.batches = append(g.batches, ops.MergeBatch{
		TopicID: k.Topic, Partition: k.Partition, FirstBatchID: int64(b.ID), Replaced: 1, ByteOffset: at, ByteSize: b.ByteSize,
	})
}

func (g *gatheredObject) request(key string) *ops.MergeBatchesRequest {
	return &ops.MergeBatchesRequest{
		ObjectKey: key, Format: 1, UploaderBrokerID: rewrite.None, FileSize: int64(len(g.body)), Batches: g.batches, Gathers: true,
	}
}
