package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

type partitionProducers = kmsg.DescribeProducersResponseTopicPartition

// describeProducers says which producers partitions remember, and where their open transactions begin.
func (b *Broker) describeProducers(ctx context.Context, c *call, r *kmsg.DescribeProducersRequest) *kmsg.DescribeProducersResponse {
	response := kmsg.NewPtrDescribeProducersResponse()
	response.Topics = make([]kmsg.DescribeProducersResponseTopic, len(r.Topics))
	var batch partitionBatch[ops.LogRef, partitionProducers]
	seen := seenLogs{}
	for i := range r.Topics {
		asked := &r.Topics[i]
		topic := &response.Topics[i]
		topic.Topic = asked.Topic
		topic.Partitions = make([]partitionProducers, 0, len(asked.Partitions))
		for _, p := range asked.Partitions {
			info, code := b.partition(ctx, c, asked.Topic, store.TopicID{}, p)
			if info == nil {
				topic.Partitions = append(topic.Partitions, partitionProducers{Partition: p, ErrorCode: code})
			} else if log := (ops.LogRef{TopicID: info.TopicID, Partition: p}); seen.first(log) {
				topic.Partitions = append(topic.Partitions, partitionProducers{Partition: p})
				batch.add(log, &topic.Partitions[len(topic.Partitions)-1])
			}
		}
	}
	batch.run(b.planeLimits().Items, func(logs []ops.LogRef, results []*partitionProducers) error {
		return b.readProducers(ctx, c, logs, results)
	}, func(p *partitionProducers, err error) { p.ErrorCode = planeErrorCode(err) })
	return response
}

func (b *Broker) readProducers(ctx context.Context, c *call, logs []ops.LogRef, results []*partitionProducers) error {
	state, err := b.plane.GetProducerState(ctx, &ops.GetProducerStateRequest{Requests: logs})
	if err != nil {
		return err
	}
	rows := 0
	for i := range state.Responses {
		rows += len(state.Responses[i].Entries)
	}
	if rows >= b.planeLimits().AnswerRows && len(logs) > 1 { // the control plane truncates its response without an error
		return ops.Errorf(ops.RequestTooLarge, "these partitions have too many producers for one response")
	}
	c.reserve(ctx, rows, 0)
	for i := range state.Responses {
		results[i].ActiveProducers = activeProducers(&state.Responses[i])
		results[i].ErrorCode = errcode.Of(state.Responses[i].Error)
	}
	return nil
}

// activeProducers is the last batch of each producer.
func activeProducers(state *ops.ProducerStates) (all []kmsg.DescribeProducersResponseTopicPartitionActiveProducer) {
	entries := state.Entries
	open := make(map[int64]int64, len(state.Transactions))
	for _, t := range state.Transactions {
		open[t.ProducerID] = t.FirstOffset
	}
	for i, e := range entries {
		if i+1 < len(entries) && entries[i+1].ProducerID == e.ProducerID {
			continue
		}
		p := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
		p.ProducerID = e.ProducerID
		p.ProducerEpoch = int32(e.ProducerEpoch)
		p.LastSequence = e.LastSequence
		p.LastTimestamp = e.BatchMaxTimestamp
		p.CoordinatorEpoch = -1
		p.CurrentTxnStartOffset = -1
		if first, ok := open[e.ProducerID]; ok {
			p.CurrentTxnStartOffset = first
		}
		all = append(all, p)
	}
	return all
}
