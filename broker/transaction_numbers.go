package broker

import (
	"context"
	"math"

	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
)

// In transaction version 1 all transactions of a producer share its epoch. The control plane numbers them, and a broker
// gives each request the number of the transaction that it belongs to. So a batch, an offset or an EndTxn that is
// delayed afterwards cannot reach the next transaction.

// noTransaction is a number that no transaction has.
const noTransaction = math.MaxInt64

// numbersWrites reports whether every node checks the transaction numbers of batches and offsets.
func (b *Broker) numbersWrites() bool {
	return b.supportsTransactions() && b.featureLevel() >= ops.TransactionNumberLevel
}

// currentTransaction is the state of a transactional ID at the arrival of a request.
type currentTransaction struct {
	info       ops.TransactionInfo
	partitions map[ops.LogRef]bool // of those that were asked for, the ones that it has added
}

// numberFor returns the number of the producer's open transaction, or noTransaction.
func (t *currentTransaction) numberFor(producerID int64, epoch int16) int64 {
	if t.info.State != ops.TransactionOngoing || t.info.ProducerID != producerID || t.info.ProducerEpoch != epoch {
		return noTransaction
	}
	return t.info.Number
}

// readTransaction reads linearizably, because the producer may have opened its transaction at another broker just now.
func (b *Broker) readTransaction(ctx context.Context, id string, partitions []ops.LogRef) (*currentTransaction, error) {
	var current *currentTransaction
	read := func(_ int, some []ops.LogRef) error {
		request := &ops.DescribeTransactionsRequest{TransactionalIDs: []string{id}, Brief: b.numbersWrites(), Partitions: some}
		response, err := retryTransaction(ctx, b, func(ctx context.Context) (*ops.DescribeTransactionsResponse, error) {
			return b.plane.DescribeTransactions(ctx, request)
		})
		if err != nil {
			return err
		}
		described := &response.Transactions[0]
		if current == nil {
			current = &currentTransaction{info: described.Transaction, partitions: make(map[ops.LogRef]bool, len(partitions))}
		}
		for _, p := range described.Partitions {
			current.partitions[ops.LogRef{TopicID: p.TopicID, Partition: p.Partition}] = true
		}
		return nil
	}
	if len(partitions) == 0 {
		err := read(0, nil)
		return current, err
	}
	_, err := split.Each(partitions, b.planeLimits().Items, read)
	return current, err
}
