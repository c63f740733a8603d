package demo

import (
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// pageBatches is the page size of Verify.
const pageBatches = 5000

// Verify reads every log from every node, with linearizable and stale reads, and returns the number of batches.
// Each read must find exactly the acknowledged batches, at their offsets and in their objects. Call it after
// Finish.
func (l *Load) Verify(ctx context.Context) (found int, err error) {
	if _, err := l.cluster.Settle(ctx); err != nil {
		return 0, err
	}
	for _, n := range l.cluster.nodes {
		for name, options := range map[string][]api.Option{"linearizable": nil, "stale": {api.Stale()}} {
			found, err = l.findAll(ctx, n, options)
			if err == nil && found != len(l.acked) {
				err = fmt.Errorf("%d batches were acknowledged, %d are there", len(l.acked), found)
			}
			if err != nil {
				return found, fmt.Errorf("node %s, %s reads: %w", n.ID, name, err)
			}
		}
	}
	return found, nil
}

func (l *Load) findAll(ctx context.Context, n *member, options []api.Option) (found int, err error) {
	client, err := newClient(retryFor, n.URL()) // a busy machine may hold an election at any time
	if err != nil {
		return 0, err
	}
	defer client.Close()
	for _, t := range l.topics {
		for p := range t.Partitions {
			count, err := l.findLog(ctx, client, store.LogKey{Topic: t.ID, Partition: p}, options)
			if err != nil {
				return found, err
			}
			found += count
		}
	}
	return found, nil
}

// findLog reads one log from its start to its end.
func (l *Load) findLog(ctx context.Context, client *api.Client, log store.LogKey, options []api.Option) (found int, err error) {
	for offset := int64(0); ; {
		response, err := client.FindBatches(ctx, &ops.FindBatchesRequest{
			Requests: []ops.FindBatches{
				{TopicID: log.Topic, Partition: log.Partition, StartingOffset: offset, MaxPartitionFetchBytes: math.MaxInt32},
			},
			FetchMaxBytes: math.MaxInt32, MaxBatchesPerPartition: pageBatches,
		}, options...)
		if err != nil {
			return found, err
		}
		page := response.Responses[0]
		if err := refused(fmt.Sprintf("partition %d", log.Partition), page.Error); err != nil {
			return found, err
		}
		for _, b := range page.Batches {
			if key := l.acked[ackedBatch{log, b.BaseOffset}]; b.BaseOffset != offset || key != b.ObjectKey {
				return found, fmt.Errorf("partition %d: at offset %d there is a batch of %s at %d; acknowledged was %q",
					log.Partition, offset, b.ObjectKey, b.BaseOffset, key)
			}
			found++
			offset = b.LastOffset + 1
		}
		if offset == page.HighWatermark {
			return found, nil
		}
		if len(page.Batches) == 0 {
			return found, fmt.Errorf("partition %d: nothing at offset %d, below the high watermark %d",
				log.Partition, offset, page.HighWatermark)
		}
	}
}

// RetryFirst repeats the first commit, which must return the original response.
func (l *Load) RetryFirst(ctx context.Context) error {
	again, err := l.cluster.all.CommitFile(ctx, l.first)
	switch {
	case err != nil:
		return err
	case !again.Replayed:
		return errors.New("a retried file was committed twice")
	case !reflect.DeepEqual(again.Batches, l.response.Batches):
		return fmt.Errorf("a retried commit returned %+v, the original %+v", again.Batches, l.response.Batches)
	}
	return nil
}
