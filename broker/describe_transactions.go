package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/ops"
)

type transactionState = kmsg.DescribeTransactionsResponseTransactionState

// describeTransactions shows the state of transactional IDs, with the partitions of open transactions.
func (b *Broker) describeTransactions(
	ctx context.Context, c *call, r *kmsg.DescribeTransactionsRequest,
) *kmsg.DescribeTransactionsResponse {
	response := kmsg.NewPtrDescribeTransactionsResponse()
	ids := distinct(r.TransactionalIDs, identity)
	response.TransactionStates = make([]transactionState, len(ids))
	var batch partitionBatch[string, transactionState]
	for i, id := range ids {
		state := &response.TransactionStates[i]
		state.TransactionalID = id
		state.ErrorCode = b.admitTransaction(c, id)
		if state.ErrorCode == 0 {
			batch.add(id, state)
		}
	}
	batch.run(b.planeLimits().Items, func(ids []string, states []*transactionState) error {
		described, err := b.plane.DescribeTransactions(ctx, &ops.DescribeTransactionsRequest{TransactionalIDs: ids})
		for i := 0; err == nil && i < len(described.Transactions); i++ {
			c.reserve(ctx, len(described.Transactions[i].Partitions), 0)
			c.describeTransaction(states[i], &described.Transactions[i])
		}
		return err
	}, func(state *transactionState, _ error) { state.ErrorCode = kerr.CoordinatorNotAvailable.Code })
	return response
}

// describeTransaction leaves out the topics that the client may not describe. The partitions of a topic are adjacent.
func (c *call) describeTransaction(state *transactionState, from *ops.DescribedTransaction) {
	if state.ErrorCode = errcode.Of(from.Error); state.ErrorCode != 0 {
		return
	}
	t := &from.Transaction
	state.State = t.State
	state.TimeoutMillis = t.TimeoutMs
	state.StartTimestamp = t.StartedAt
	state.ProducerID = t.ProducerID
	state.ProducerEpoch = t.ProducerEpoch
	for _, p := range from.Partitions {
		if !c.seesTopic(p.TopicName) {
			continue
		}
		if n := len(state.Topics); n == 0 || state.Topics[n-1].Topic != p.TopicName {
			state.Topics = append(state.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: p.TopicName})
		}
		last := &state.Topics[len(state.Topics)-1]
		last.Partitions = append(last.Partitions, p.Partition)
	}
}
