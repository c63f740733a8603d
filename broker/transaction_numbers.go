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
//
// Only the leader knows the number for certain, because the producer may have opened its transaction at another broker just now.
// So a linearizable read begins when a batch or an offset arrives. But the request does not wait for it if the local state shows a
// transaction that it fits into. It goes ahead with that provisional number, which is safe for these reasons:
//   - The local state has only committed entries, and numbers only rise. So the provisional number is never higher than one that a
//     linearizable read could have returned by then, and it admits the request to no later transaction.
//   - If the entry accepts the number, that transaction was open from the local state until the entry. The read has nothing to add.
//   - If the entry rejects it, the request is late or the local state was behind. The read tells which, and in the second case the
//     request is written again with the read's number. That must be the read from the request's arrival: one that began after the
//     rejection would give a late request the number of the next transaction.
//   - For the same reason, a request that ends or opens a transaction waits for the reads of its connection's earlier requests.
//     A producer may send its abort and its next transaction right behind a batch.

// noTransaction is a number that no transaction has.
const noTransaction = math.MaxInt64

// currentTransaction is the state of a transactional ID at the arrival of a request.
type currentTransaction struct {
	info       ops.TransactionInfo
	partitions map[ops.LogRef]bool // of those that were asked for, the ones that it has added
	// firstOffsets has those of them that it has written to.
	firstOffsets map[ops.LogRef]int64
}

// numberFor returns the number of the producer's open transaction, or noTransaction.
func (t *currentTransaction) numberFor(producerID int64, epoch int16) int64 {
	if t.info.State != ops.TransactionOngoing || t.info.ProducerID != producerID || t.info.ProducerEpoch != epoch {
		return noTransaction
	}
	return t.info.Number
}

// supersedes reports whether the leader's number shows that a provisional one was outdated.
func supersedes(number, provisional int64) bool {
	return number != noTransaction && number > provisional
}

// findTransaction returns the state by which a request is numbered: a local one that fits, or the leader's, whichever comes first.
// With a local state it also returns the leader's read, which decides after a rejection.
func (b *Broker) findTransaction(
	ctx context.Context, id string, partitions []ops.LogRef, fits func(*currentTransaction) bool,
) (_ *currentTransaction, pending *leaderRead, _ error) {
	read := b.startLeaderRead(id, partitions)
	local := make(chan *currentTransaction, 1)
	b.running.Go(func() { local <- b.watchLocalState(id, partitions, fits, read.done) })
	select {
	case current := <-local:
		if current != nil {
			return current, read, nil
		}
	case <-read.done:
	case <-ctx.Done():
	}
	current, err := read.wait(ctx)
	return current, nil, err
}

type (
	describeRequest  = ops.DescribeTransactionsRequest
	describeResponse = ops.DescribeTransactionsResponse
)

// readTransaction reads linearizably.
func (b *Broker) readTransaction(ctx context.Context, id string, partitions []ops.LogRef) (*currentTransaction, error) {
	return b.describeTransaction(id, partitions, func(r *describeRequest) (*describeResponse, error) {
		return retryTransaction(ctx, b, func(ctx context.Context) (*describeResponse, error) {
			return b.plane.DescribeTransactions(ctx, r)
		})
	})
}

// describeTransaction asks about an ID and some of its partitions, in as many calls of send as the limits require.
func (b *Broker) describeTransaction(
	id string, partitions []ops.LogRef, send func(*describeRequest) (*describeResponse, error),
) (*currentTransaction, error) {
	var current *currentTransaction
	read := func(_ int, some []ops.LogRef) error {
		response, err := send(&describeRequest{TransactionalIDs: []string{id}, Brief: true, Partitions: some})
		if err != nil {
			return err
		}
		described := &response.Transactions[0]
		if current == nil {
			current = &currentTransaction{
				info: described.Transaction, partitions: make(map[ops.LogRef]bool, len(partitions)), firstOffsets: map[ops.LogRef]int64{},
			}
		}
		for _, p := range described.Partitions {
			log := ops.LogRef{TopicID: p.TopicID, Partition: p.Partition}
			current.partitions[log] = true
			if p.FirstOffset >= 0 {
				current.firstOffsets[log] = p.FirstOffset
			}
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
