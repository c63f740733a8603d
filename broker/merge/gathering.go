package merge

import (
	"bytes"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// gatheredFiles bounds the transaction that reads them where they are tiny.
const gatheredFiles = 50_000

// gathering is one object of inline batches. It takes whole files, oldest first: the state keeps the
// bytes of a file until the last of its batches is gone.
type gathering struct {
	maxBytes   int64 // but for the file that crosses it
	maxBatches int

	body    []byte
	batches []ops.MergeBatch
	magic   int8 // of the last of them
}

// fill reads rows and bytes, sorted by partition.
func (g *gathering) fill(tx *store.ReadTx) error {
	upTo := map[store.LogKey]uint64{} // the newest of the files in which a log has batches
	size, files := int64(0), 0
	err := tx.InlineFiles(func(f *store.File, logs []store.LogKey) bool {
		for _, k := range logs {
			upTo[k] = f.ID
		}
		size, files = size+f.Size, files+1
		return size < g.maxBytes && files < gatheredFiles && len(upTo) < g.maxBatches
	})
	if err != nil {
		return err
	}
	g.body = make([]byte, 0, size)
	for _, k := range slices.SortedFunc(maps.Keys(upTo), store.LogKey.Compare) {
		if err := g.addLog(tx, k, upTo[k]); err != nil {
			return err
		}
	}
	return nil
}

// addLog adds the batches of a log that were never merged, up to those of a file. Only the oldest of them can
// be replaced, so those in objects are named too, and stay where they are.
func (g *gathering) addLog(tx *store.ReadTx, k store.LogKey, upTo uint64) error {
	l, ok, err := tx.Log(k)
	if err != nil || !ok {
		return err
	}
	c := tx.LevelBatches(&l, 0)
	for len(g.batches) < g.maxBatches && c.Next() && c.Batch().FileID <= upTo {
		b, at := c.Batch(), int64(none)
		inline, err := tx.IsInline(b)
		if err == nil && inline {
			at, err = g.copy(tx, b)
		}
		if err != nil {
			return err
		}
		g.name(k, b, at)
	}
	return c.Err()
}

// copy returns where the bytes of a batch lie in the object.
func (g *gathering) copy(tx *store.ReadTx, b *store.Batch) (at int64, err error) {
	at = int64(len(g.body))
	if g.body, err = tx.AppendInline(g.body, b); err != nil || appended(b) == none || b.Magic != 2 {
		return at, err
	}
	// What another broker sent may be no record batches: that stays as it came.
	if stamped := bytes.Clone(g.body[at:]); stamp(stamped, appended(b)) {
		copy(g.body[at:], stamped)
	}
	return at, nil
}

// name adds a batch to the request.
func (g *gathering) name(k store.LogKey, b *store.Batch, at int64) {
	if n := len(g.batches); n > 0 && at != none && b.Magic == g.magic {
		last := &g.batches[n-1]
		if last.TopicID == k.Topic && last.Partition == k.Partition && last.ByteOffset != none && last.Replaced < ops.MaxReplaced {
			last.Replaced, last.ByteSize = last.Replaced+1, last.ByteSize+b.ByteSize
			return
		}
	}
	g.magic = b.Magic
	g.batches = append(g.batches, ops.MergeBatch{TopicID: k.Topic, Partition: k.Partition, FirstBatchID: int64(b.ID), Replaced: 1, ByteOffset: at, ByteSize: b.ByteSize})
}

func (g *gathering) request(key string) *ops.MergeBatchesRequest {
	return &ops.MergeBatchesRequest{ObjectKey: key, Format: 1, UploaderBrokerID: none, FileSize: int64(len(g.body)), Batches: g.batches, Gathers: true}
}
