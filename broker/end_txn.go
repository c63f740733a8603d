package broker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/ops"
)

// endTxnBumpsEpoch is the first version of EndTxn that belongs to transaction version 2 (KIP-890).
const endTxnBumpsEpoch = 5

func bumpsEpoch(r *kmsg.EndTxnRequest) bool { return r.Version >= endTxnBumpsEpoch }

// promptRead is the longest wait for a transaction's number after which an EndTxn goes ahead. After a longer one, as during an
// election, its producer may have repeated it at another broker and opened the next transaction. So it is told to retry, which only
// a producer that still waits will do.
const promptRead = 250 * time.Millisecond

// endTxn commits or aborts a transaction. When it responds, the markers are in all partitions.
func (b *Broker) endTxn(ctx context.Context, c *call, r *kmsg.EndTxnRequest) *kmsg.EndTxnResponse {
	response := &kmsg.EndTxnResponse{ErrorCode: b.admitTransaction(c, r.TransactionalID), ProducerID: -1, ProducerEpoch: -1}
	if response.ErrorCode == 0 {
		response.ErrorCode = c.transactionCode(checkProducer(r.ProducerID, r.ProducerEpoch))
	}
	if response.ErrorCode != 0 {
		return response
	}
	ended, err := b.endTransaction(ctx, c, r)
	if err != nil {
		response.ErrorCode = b.transactionFailure(c, err)
		return response
	}
	abortsNothing := ended.Error == ops.InvalidTxnState && !r.Commit && !bumpsEpoch(r)
	if abortsNothing && c.needs(clientlib.AcceptEmptyAbort) {
		return response
	}
	response.ErrorCode = c.transactionCode(ended.Error)
	switch ended.Error {
	case ops.None:
		c.conn.transactions.forget(r.ProducerID)
		b.offsetSenders.end(r.ProducerID, r.Commit)
		response.ProducerID = ended.ProducerID
		response.ProducerEpoch = ended.ProducerEpoch
	case ops.CoordinatorLoadInProgress: // only a live client retries
		c.conn.transactions.learn(r.ProducerID, r.ProducerEpoch, ended.Number)
	}
	return response
}

// endTransaction makes every attempt with the same number, so that none of them can end a later transaction.
func (b *Broker) endTransaction(ctx context.Context, c *call, r *kmsg.EndTxnRequest) (*ops.EndTransactionResponse, error) {
	arrived := time.Now()
	ctx, cancel := context.WithTimeout(ctx, transactionRetryFor)
	defer cancel()
	if err := c.conn.reads.await(ctx); err != nil {
		return nil, err
	}
	request := &ops.EndTransactionRequest{TransactionalID: r.TransactionalID, ProducerID: r.ProducerID, ProducerEpoch: r.ProducerEpoch,
		Commit: r.Commit, BumpEpoch: bumpsEpoch(r)}
	if number, ok := c.conn.transactions.of(r.ProducerID, r.ProducerEpoch); ok {
		request.Number = number
	} else if !request.BumpEpoch { // in version 2 each epoch has one transaction, number 0
		current, err := b.readTransaction(ctx, r.TransactionalID, nil)
		if err != nil {
			return nil, err
		}
		request.Number = current.numberFor(r.ProducerID, r.ProducerEpoch)
		if request.Number != noTransaction && time.Since(arrived) > promptRead {
			return &ops.EndTransactionResponse{Error: ops.CoordinatorLoadInProgress, Number: request.Number}, nil
		}
	}
	return retryTransaction(ctx, b, func(ctx context.Context) (*ops.EndTransactionResponse, error) {
		return b.plane.EndTransaction(ctx, request)
	})
}
