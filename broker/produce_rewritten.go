package broker

import (
	"sync"

	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// rewrittenBatches has what follows the batches of a connection that were committed at their second attempt.
type rewrittenBatches map[nextBatch]bool

type nextBatch struct {
	log      ops.LogRef
	producer store.ProducerEpoch
	sequence int32
}

func nextBatchAt(b *write.Batch, sequence int32) nextBatch {
	return nextBatch{b.Log, store.ProducerEpoch{ID: b.Records.ProducerID(), Epoch: b.Records.ProducerEpoch()}, sequence}
}

func (r *rewrittenBatches) precede(b *write.Batch) bool {
	return (*r)[nextBatchAt(b, b.Records.Sequence())]
}

// write returns when the batches have their results.
func (r *rewrittenBatches) write(w *write.Writer, batches []*write.Batch) {
	const maxRemembered = 1024
	if *r == nil || len(*r) >= maxRemembered {
		*r = rewrittenBatches{}
	}
	var pending sync.WaitGroup
	pending.Add(len(batches))
	results := make([]write.Result, len(batches))
	copies := make([]*write.Batch, len(batches))
	for i, batch := range batches {
		copies[i] = new(*batch)
		copies[i].Done = func(result write.Result) {
			results[i] = result
			pending.Done()
		}
	}
	w.Add(new(write.Sender), copies) // the connection's sender belongs to its reader
	pending.Wait()
	for i, batch := range batches {
		(*r)[nextBatchAt(batch, batch.Records.NextSequence())] = results[i].Code == 0
		batch.Done(results[i])
	}
}
