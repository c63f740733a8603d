package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// A batch that is too large may be the retry of one that was accepted before max.message.bytes was lowered. After MESSAGE_TOO_LARGE,
// Java splits it, and the parts would be stored again. So an idempotent producer gets that error only if its batch is not stored.

// oversizedBatch is a batch whose rejection waits for that check.
type oversizedBatch struct {
	records recordbatch.Batch
	log     ops.LogRef
	topic   *kmsg.ProduceRequestTopic
	result  *kmsg.ProduceResponseTopicPartition
	problem *batchError
}

// rejectUnlessStored leaves the look-up to resolveOversized, so that the connection's reader does not wait for it.
func (p *produceCall) rejectUnlessStored(ctx context.Context, topic *kmsg.ProduceRequestTopic, sent *kmsg.ProduceRequestTopicPartition,
	result *kmsg.ProduceResponseTopicPartition, problem *batchError) {
	batch, malformed := onlyBatch(sent.Records)
	if malformed != nil || batch.ProducerID() < 0 || batch.OfTransaction() {
		p.reject(topic, result, problem)
		return
	}
	info, code := p.broker.partition(ctx, p.call, topic.Topic, store.TopicID(topic.TopicID), sent.Partition)
	if info == nil {
		p.reject(topic, result, &batchError{code: code})
		return
	}
	log := ops.LogRef{TopicID: info.TopicID, Partition: sent.Partition}
	p.oversized = append(p.oversized, oversizedBatch{batch, log, topic, result, problem})
}

// resolveOversized gives the oversized batches their results. If it cannot tell whether one is stored, the producer must retry.
func (p *produceCall) resolveOversized() {
	if len(p.oversized) == 0 {
		return
	}
	ctx, cancel := context.WithDeadline(p.broker.ctx, p.deadline)
	defer cancel()
	for _, b := range p.oversized {
		offset, isStored, err := p.broker.findStored(ctx, b.log, b.records)
		switch {
		case err != nil:
			p.reject(b.topic, b.result, &batchError{code: kerr.RequestTimedOut.Code})
		case isStored:
			b.result.BaseOffset = offset
		default:
			p.reject(b.topic, b.result, b.problem)
		}
	}
}

// findStored returns the offset of an earlier attempt of a batch. It waits for one that this broker is still writing.
func (b *Broker) findStored(ctx context.Context, log ops.LogRef, batch recordbatch.Batch) (offset int64, isStored bool, err error) {
	if err := b.writer.AwaitProducer(ctx, log, batch.ProducerID()); err != nil {
		return 0, false, err
	}
	request := &ops.GetProducerStateRequest{Requests: []ops.LogRef{log}, ProducerIDs: []int64{batch.ProducerID()}}
	state, err := b.plane.GetProducerState(ctx, request)
	if err != nil {
		return 0, false, err
	}
	for _, stored := range state.Responses[0].Entries {
		isOwn := stored.ProducerID == batch.ProducerID() && stored.ProducerEpoch == batch.ProducerEpoch()
		if isOwn && stored.BaseSequence == batch.Sequence() && stored.LastSequence == batch.NextSequence()-1 {
			return stored.AssignedOffset, true, nil
		}
	}
	return 0, false, nil
}
