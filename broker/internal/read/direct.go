package read

import (
	"context"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// Direct reads single rows outside a Fetch, with the same retries and checks, but without the cache. It is safe for
// concurrent use.
type Direct struct{ loader *loader }

// NewDirect returns a Direct that exports no metrics.
func NewDirect(objects objectstore.Store) *Direct {
	return &Direct{newLoader(objects, newMetrics(nil, nil))}
}

// Load returns the bytes of a row that lies in an object. The caller bounds its size.
func (d *Direct) Load(ctx context.Context, found *ops.FoundBatch) ([]byte, error) {
	if (row{FoundBatch: found}).hasInvalidRange() {
		return nil, objectstore.ErrShort
	}
	content, err := d.loader.load(ctx, found.ObjectKey, found.ByteOffset, found.ByteSize)
	isCorrupt := err == nil && recordbatch.CheckRow(content.Bytes(), found.LastOffset-found.BaseOffset+1) != nil
	if isCorrupt || (err != nil && ctx.Err() == nil) {
		d.loader.suspects.Add(found.ObjectKey)
	}
	return content.Bytes(), err
}

// EachBatch calls fn with the record batches of a row and their first offsets, from the batch that has an offset on, until fn
// returns false. It fails at the first batch that is damaged.
func EachBatch(found *ops.FoundBatch, content []byte, from int64, fn func(b recordbatch.Batch, offset int64) bool) error {
	return row{FoundBatch: found}.eachBatch([][]byte{content}, from, func(b placedBatch) bool { return fn(b.Batch, b.offset) })
}
