package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// isStoredAlready reports whether a batch that is too large is the retry of one from before max.message.bytes was lowered, and then
// fills in its result. Java would otherwise split it, and the parts would be stored again.
func (p *produceCall) isStoredAlready(ctx context.Context, topic *kmsg.ProduceRequestTopic, sent *kmsg.ProduceRequestTopicPartition,
	result *kmsg.ProduceResponseTopicPartition) bool {
	batch, problem := onlyBatch(sent.Records)
	if problem != nil || batch.ProducerID() < 0 || batch.OfTransaction() {
		return false
	}
	ctx, cancel := context.WithDeadline(ctx, p.deadline)
	defer cancel()
	info, _ := p.broker.partition(ctx, p.call, topic.Topic, store.TopicID(topic.TopicID), sent.Partition)
	if info == nil {
		return false
	}
	log := ops.LogRef{TopicID: info.TopicID, Partition: sent.Partition}
	state, err := p.broker.plane.GetProducerState(ctx, &ops.GetProducerStateRequest{Requests: []ops.LogRef{log}})
	if err != nil {
		return false
	}
	for _, stored := range state.Responses[0].Entries {
		isOwn := stored.ProducerID == batch.ProducerID() && stored.ProducerEpoch == batch.ProducerEpoch()
		if isOwn && stored.BaseSequence == batch.Sequence() && stored.LastSequence == batch.NextSequence()-1 {
			result.BaseOffset = stored.AssignedOffset
			return true
		}
	}
	return false
}
