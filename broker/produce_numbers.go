package broker

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/ops"
)

// provisionalBatches are the batches of a request whose transaction numbers came from the local state: see transaction_numbers.go.
type provisionalBatches struct {
	read    *leaderRead
	batches []*provisionalBatch
	pending sync.WaitGroup // batches whose first attempt has no result
}

type provisionalBatch struct {
	retry     write.Batch   // a copy from before the first attempt, since the writer keeps its state in a batch
	rejection *write.Result // of the first attempt, if its number or that of its predecessor may be the cause
}

// bindToTransaction keeps the batches of transaction version 1 out of any transaction that opens while they wait for
// their commit. The commit rejects those that belong to no transaction now.
func (p *produceCall) bindToTransaction(ctx context.Context) {
	if p.request.TransactionID == nil || p.request.Version >= produceAddsPartition {
		return
	}
	var batches []*write.Batch
	var partitions []ops.LogRef
	for _, batch := range p.batches {
		if batch.TransactionalID != "" {
			batches = append(batches, batch)
			partitions = append(partitions, batch.Log)
		}
	}
	if len(batches) == 0 {
		return
	}
	ctx, cancel := context.WithDeadline(ctx, p.deadline)
	defer cancel()
	open, pending, err := p.broker.findTransaction(ctx, *p.request.TransactionID, partitions, func(t *currentTransaction) bool {
		return !slices.ContainsFunc(batches, func(batch *write.Batch) bool { return t.numberOf(batch) == noTransaction })
	})
	if err != nil {
		p.broker.logTransactionFailure(p.call, err)
		failBatches(p.batches, kerr.NotEnoughReplicas) // as Kafka does when it cannot verify a transaction
		p.batches = nil
		return
	}
	for _, batch := range batches {
		batch.ChecksNumber = true
		batch.TransactionNumber = open.numberOf(batch)
	}
	if pending != nil {
		p.call.conn.reads.add(pending)
		p.provisional = &provisionalBatches{read: pending}
		for _, batch := range batches {
			p.provisional.add(batch)
		}
	}
}

// numberOf returns the number of the open transaction that has the batch's partition, or noTransaction.
func (t *currentTransaction) numberOf(batch *write.Batch) int64 {
	if !t.partitions[batch.Log] {
		return noTransaction
	}
	return t.numberFor(batch.Records.ProducerID(), batch.Records.ProducerEpoch())
}

// add withholds the batch's result if it is one that an outdated number would cause.
func (p *provisionalBatches) add(batch *write.Batch) {
	b := &provisionalBatch{retry: *batch}
	p.batches = append(p.batches, b)
	p.pending.Add(1)
	batch.Done = func(r write.Result) {
		defer p.pending.Done()
		if r.Code == kerr.InvalidTxnState.Code || r.Code == kerr.NotEnoughReplicas.Code {
			b.rejection = &r
			return
		}
		b.retry.Done(r)
	}
}

// retryOutdated writes the batches again that were rejected only because the local state was behind.
//
// Order: it runs when the connection's earlier requests have their responses, so retries are made in the order of arrival. A later
// batch of the partition that was not rejected cannot overtake the retry, because its sequence would leave a gap. It is
// written again too, once the retry has succeeded.
func (p *produceCall) retryOutdated() {
	if p.provisional == nil {
		return
	}
	p.provisional.pending.Wait()
	rejected := slices.DeleteFunc(p.provisional.batches, func(b *provisionalBatch) bool { return b.rejection == nil })
	if len(rejected) == 0 {
		return
	}
	ctx, cancel := context.WithDeadline(p.broker.ctx, p.deadline)
	defer cancel()
	open, err := p.provisional.read.wait(ctx)
	var retries []*write.Batch
	for _, b := range rejected {
		if err != nil || p.wasOutdated(b, open) {
			retries = append(retries, &b.retry)
		} else {
			b.retry.Done(*b.rejection)
		}
	}
	if err != nil {
		p.broker.logTransactionFailure(p.call, err)
		failBatches(retries, kerr.NotEnoughReplicas)
		return
	}
	for _, batch := range retries {
		batch.TransactionNumber = open.numberOf(batch)
	}
	p.rewrite(retries)
}

// rewrite makes the second attempt of batches, and returns when they have their results.
func (p *produceCall) rewrite(batches []*write.Batch) {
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
	p.broker.writer.Add(new(write.Sender), copies) // the connection's sender belongs to its reader
	pending.Wait()
	for i, batch := range batches {
		if results[i].Code == 0 {
			p.call.conn.producers.noteRewritten(producerKeyOf(batch), batch.Records)
		}
		batch.Done(results[i])
	}
}

// producerKeyOf returns the key of a batch of transaction version 1, whose requests give topics by name.
func producerKeyOf(batch *write.Batch) producerKey {
	return producerKey{topic: batch.Topic, partition: batch.Log.Partition, producerID: batch.Records.ProducerID()}
}

// wasOutdated reports whether only the local state has kept a batch, or the one before it, out of the open transaction.
func (p *produceCall) wasOutdated(b *provisionalBatch, open *currentTransaction) bool {
	if b.rejection.Code == kerr.InvalidTxnState.Code {
		return supersedes(open.numberOf(&b.retry), b.retry.TransactionNumber)
	}
	return p.call.conn.producers.followsRewritten(producerKeyOf(&b.retry), b.retry.Records)
}
