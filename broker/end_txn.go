package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// endTxnBumpsEpoch is the first version of EndTxn that belongs to transaction version 2 (KIP-890).
const endTxnBumpsEpoch = 5

// endTxn commits or aborts a transaction. When it responds, the markers are in all partitions.
func (b *Broker) endTxn(ctx context.Context, c *call, r *kmsg.EndTxnRequest) *kmsg.EndTxnResponse {
	response := &kmsg.EndTxnResponse{ErrorCode: b.admitTransaction(c, r.TransactionalID), ProducerID: -1, ProducerEpoch: -1}
	if response.ErrorCode == 0 {
		response.ErrorCode = c.transactionCode(checkProducer(r.ProducerID, r.ProducerEpoch))
	}
	if response.ErrorCode != 0 {
		return response
	}
	ended, err := b.transactions.EndTransaction(ctx, &ops.EndTransactionRequest{
		TransactionalID: r.TransactionalID, ProducerID: r.ProducerID, ProducerEpoch: r.ProducerEpoch,
		Commit: r.Commit, BumpEpoch: r.Version >= endTxnBumpsEpoch, Number: c.conn.transactions.of(r.ProducerID, r.ProducerEpoch),
	})
	if err != nil {
		response.ErrorCode = b.transactionFailure(c, err)
		return response
	}
	if ended.Error == ops.CoordinatorLoadInProgress { // only a live client retries
		c.conn.transactions.learn(r.ProducerID, r.ProducerEpoch, ended.Number)
	}
	if response.ErrorCode = c.transactionCode(ended.Error); response.ErrorCode == 0 {
		response.ProducerID, response.ProducerEpoch = ended.ProducerID, ended.ProducerEpoch
	}
	return response
}
