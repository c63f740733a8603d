package records

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// pageRows bounds the rows of one read, which are loaded at once.
const pageRows = 32

// Local is a partition of this cluster.
type Local struct {
	Plane   *api.Embedded
	Objects *read.Direct
	Log     ops.LogRef
}

func (l Local) read(ctx context.Context, from int64, committed bool) (page, error) {
	wanted := ops.FindBatches{TopicID: l.Log.TopicID, Partition: l.Log.Partition, StartingOffset: from, MaxPartitionFetchBytes: pageBytes}
	response, err := l.Plane.FindBatches(ctx, &ops.FindBatchesRequest{
		Requests: []ops.FindBatches{wanted}, FetchMaxBytes: pageBytes, MaxBatchesPerPartition: pageRows,
		Inline: true, ReadCommitted: committed,
	})
	if err != nil {
		return page{}, err
	}
	found := &response.Responses[0]
	if found.Error != ops.None && found.Error != ops.OffsetOutOfRange {
		return page{}, fmt.Errorf("cannot find the copy's records: %s", found.Error)
	}
	rows := make([][]recordbatch.Batch, len(found.Batches))
	var loads errgroup.Group
	for i := range rows {
		loads.Go(func() (err error) {
			rows[i], err = l.load(ctx, &found.Batches[i], from)
			return err
		})
	}
	if err := loads.Wait(); err != nil {
		return page{}, fmt.Errorf("cannot read the copy from offset %d on: %w", from, err)
	}
	return page{found.LogStartOffset, found.LastStableOffset, found.HighWatermark, slices.Concat(rows...), found.Aborted}, nil
}

func (l Local) load(ctx context.Context, row *ops.FoundBatch, from int64) (batches []recordbatch.Batch, err error) {
	content := []byte(row.Bytes)
	if len(content) == 0 {
		if content, err = l.Objects.Load(ctx, row); err != nil {
			return nil, err
		}
	}
	err = read.EachBatch(row, content, from, func(stored recordbatch.Batch, offset int64) bool {
		b := recordbatch.Batch(bytes.Clone(stored))
		b.Place(offset, 0)
		if row.TimestampType == 1 {
			b.Stamp(row.LogAppendTimestamp)
		}
		batches = append(batches, b)
		return true
	})
	return batches, err
}
