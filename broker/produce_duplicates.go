package broker

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// A producer that needs clientlib.GuardPurges may give the sequences of a purged batch to records of its next transaction. If the
// purged batch was stored, their batch looks like a retry, and must not be acknowledged as one. The purged batch may even be late, and
// join that next transaction. Then only its timestamp tells the two apart.

// duplicateBatches are those of a request that the state has taken for retries.
type duplicateBatches struct {
	mu      sync.Mutex // batches get their results on several goroutines
	batches []duplicateBatch
}

type duplicateBatch struct {
	log     ops.LogRef
	result  *kmsg.ProduceResponseTopicPartition
	differs bool // from its original
}

func (d *duplicateBatches) add(b duplicateBatch) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.batches = append(d.batches, b)
}

// rejectFalseDuplicates fails each duplicate whose original was sent for an earlier transaction. All batches must have their results.
func (p *produceCall) rejectFalseDuplicates() {
	var logs []ops.LogRef
	for _, b := range p.duplicates.batches {
		logs = append(logs, b.log)
	}
	if len(logs) == 0 {
		return
	}
	ctx, cancel := context.WithDeadline(p.broker.ctx, p.deadline)
	defer cancel()
	open, err := p.broker.readTransaction(ctx, *p.request.TransactionID, logs)
	if err != nil {
		p.broker.logTransactionFailure(p.call, err)
	}
	for _, b := range p.duplicates.batches {
		switch {
		case err != nil:
			b.result.ErrorCode = kerr.RequestTimedOut.Code
		case !b.differs && open.hasWritten(b.log, b.result.BaseOffset):
			continue
		default:
			b.result.ErrorCode = kerr.UnknownProducerID.Code
		}
		b.result.BaseOffset = -1
	}
}

// hasWritten reports whether a batch of the transaction's producer at that offset belongs to this transaction.
func (t *currentTransaction) hasWritten(log ops.LogRef, offset int64) bool {
	first, isWritten := t.firstOffsets[log]
	return isWritten && offset >= first
}
