package broker

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// addPartitionsToTxn adds all partitions to a producer's transaction, or none.
func (b *Broker) addPartitionsToTxn(ctx context.Context, c *call, r *kmsg.AddPartitionsToTxnRequest) *kmsg.AddPartitionsToTxnResponse {
	response := kmsg.NewPtrAddPartitionsToTxnResponse()
	response.Topics = make([]kmsg.AddPartitionsToTxnResponseTopic, len(r.Topics))
	add := &ops.AddToTransactionRequest{TransactionalID: r.TransactionalID, ProducerID: r.ProducerID, ProducerEpoch: r.ProducerEpoch}
	rejection := b.admitTransaction(c, r.TransactionalID)
	seen := seenLogs{}
	var results []*int16 // of the partitions in add
	code := rejection
	var each []ops.Code
	for i, asked := range r.Topics {
		partitions := make([]kmsg.AddPartitionsToTxnResponseTopicPartition, 0, len(asked.Partitions))
		for _, p := range asked.Partitions {
			result := kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: p, ErrorCode: rejection}
			var log ops.LogRef
			if rejection == 0 {
				log, result.ErrorCode = b.transactionPartition(ctx, c, asked.Topic, store.TopicID{}, p)
			}
			if result.ErrorCode != 0 {
				partitions = append(partitions, result)
				code = kerr.OperationNotAttempted.Code
			} else if seen.first(log) {
				partitions = append(partitions, result)
				add.Partitions = append(add.Partitions, log)
				results = append(results, &partitions[len(partitions)-1].ErrorCode)
			}
		}
		response.Topics[i] = kmsg.AddPartitionsToTxnResponseTopic{Topic: asked.Topic, Partitions: partitions}
	}
	if code == 0 && len(results) > 0 {
		code, each = b.addToTransaction(ctx, c, add)
	}
	if slices.Contains(each, ops.CoordinatorLoadInProgress) { // a topic is being migrated, and the producer retries all
		code = kerr.CoordinatorLoadInProgress.Code
		each = nil
	}
	for i, result := range results {
		*result = code
		if len(each) > 0 && each[i] != ops.None {
			*result = errcode.Of(each[i])
			b.topics.Invalidate(add.Partitions[i].TopicID, *result)
		}
	}
	return response
}
