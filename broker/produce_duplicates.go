package broker

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// If librdkafka purges a batch that was stored but whose response was lost, it gives the same sequences to records of its next
// transaction. Their batch then looks like a retry. Kafka acknowledges it without storing it, and the transaction commits without it.

// duplicateBatches are those of a request that the state has taken for retries.
type duplicateBatches struct {
	mu      sync.Mutex // batches get their results on several goroutines
	logs    []ops.LogRef
	results []*kmsg.ProduceResponseTopicPartition
}

func (d *duplicateBatches) add(log ops.LogRef, result *kmsg.ProduceResponseTopicPartition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.logs = append(d.logs, log)
	d.results = append(d.results, result)
}

// rejectFalseDuplicates fails each duplicate whose original belongs to an earlier transaction. All batches must have their results.
func (p *produceCall) rejectFalseDuplicates() {
	d := &p.duplicates
	if len(d.logs) == 0 {
		return
	}
	ctx, cancel := context.WithDeadline(p.broker.ctx, p.deadline)
	defer cancel()
	open, err := p.broker.readTransaction(ctx, *p.request.TransactionID, d.logs)
	if err != nil {
		p.broker.logTransactionFailure(p.call, err)
	}
	for i, result := range d.results {
		switch {
		case err != nil:
			result.ErrorCode = kerr.RequestTimedOut.Code
		case open.hasWritten(d.logs[i], result.BaseOffset):
			continue
		default:
			result.ErrorCode = kerr.UnknownProducerID.Code
		}
		result.BaseOffset = -1
	}
}

// hasWritten reports whether a batch of the transaction's producer at that offset belongs to this transaction.
func (t *currentTransaction) hasWritten(log ops.LogRef, offset int64) bool {
	first, isWritten := t.firstOffsets[log]
	return isWritten && offset >= first
}
