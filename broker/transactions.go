package broker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// A broker keeps no transaction state: every broker in service accepts the requests of any transactional ID, and the
// control plane decides.

// admitTransaction is 0 if the request for a transactional ID may go to the control plane.
func (b *Broker) admitTransaction(c *call, id string) int16 {
	switch {
	case !c.mayTransaction(id):
		return transactionDenied
	case !ops.ValidTransactionalID(id):
		return kerr.InvalidRequest.Code
	case b.keepsTransactions(c):
	case !b.brokers.InService() && c.Key() != int16(kmsg.EndTxn): // a broker that is leaving can still end a transaction
		return kerr.CoordinatorNotAvailable.Code
	}
	return 0
}

// transactionFailure is the error code for a request that the control plane did not answer. Clients retry
// COORDINATOR_NOT_AVAILABLE, whereas the Java client treats most other codes as fatal.
func (b *Broker) transactionFailure(c *call, err error) int16 {
	b.logTransactionFailure(c, err)
	if ops.HasCode(err, ops.ClusterReadOnly, ops.RequestTooLarge) { // no retry helps
		return kerr.PolicyViolation.Code
	}
	return kerr.CoordinatorNotAvailable.Code
}

func (b *Broker) logTransactionFailure(c *call, err error) {
	b.produceErrors.Say("transaction failure", func() {
		b.logger.Warn("kafka: a transaction request failed", "request", kmsg.NameForKey(c.Key()), "error", err)
	})
}

const (
	// transactionRetryFor outlasts an election, and ends well before the 30 s after which clients give up on a request.
	transactionRetryFor   = 15 * time.Second
	transactionRetryPause = 50 * time.Millisecond
)

// retryTransaction repeats an idempotent call while the control plane changes its leader, because kafkajs retries
// neither EndTxn nor AddOffsetsToTxn. A broker that is out of service tries only once: its client is better off elsewhere.
func retryTransaction[T any](ctx context.Context, b *Broker, attempt func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, transactionRetryFor)
	defer cancel()
	for {
		result, err := attempt(ctx)
		retriable := ops.HasCode(err, ops.OutcomeUnknown, ops.NoLeader, ops.Overloaded, ops.ShuttingDown, ops.NotCaughtUp)
		if !retriable || !b.brokers.InService() || sleep.For(ctx, transactionRetryPause) != nil {
			return result, err
		}
	}
}

// transactionCode translates an outcome for the version of the request.
func (c *call) transactionCode(code ops.Code) int16 {
	if code == ops.ProducerFenced && c.GetVersion() < c.api.fencedSince {
		return kerr.InvalidProducerEpoch.Code
	}
	return errcode.Of(code)
}

// checkProducer refuses a producer ID or epoch that no transactional ID has. The control plane would refuse the whole
// request for it, which other clients may share.
func checkProducer(id int64, epoch int16) ops.Code {
	switch {
	case id < 0:
		return ops.InvalidProducerIDMapping
	case epoch < 0:
		return ops.ProducerFenced
	}
	return ops.None
}

// addToTransaction adds partitions or a group, and opens the transaction if necessary. each has a code for each
// partition if one of them is unknown.
func (b *Broker) addToTransaction(ctx context.Context, c *call, r *ops.AddToTransactionRequest) (code int16, each []ops.Code) {
	if code := checkProducer(r.ProducerID, r.ProducerEpoch); code != ops.None {
		return c.transactionCode(code), nil
	}
	if b.readOnly() != nil || len(r.Partitions) > min(ops.MaxTransactionPartitions, b.planeLimits().Items) {
		return kerr.PolicyViolation.Code, nil
	}
	if err := c.conn.reads.await(ctx); err != nil {
		return b.transactionFailure(c, err), nil
	}
	added, err := retryTransaction(ctx, b, func(ctx context.Context) (*ops.AddToTransactionResponse, error) {
		return b.plane.AddToTransaction(ctx, r)
	})
	if err != nil {
		return b.transactionFailure(c, err), nil
	}
	if added.Error == ops.None {
		c.conn.transactions.learn(r.ProducerID, r.ProducerEpoch, added.Number)
	}
	return c.transactionCode(added.Error), added.Errors
}

// keepsTransactions reports whether a draining broker still coordinates a client's transactions, as any broker can.
// A library that is not redirected may not retry AddOffsetsToTxn.
func (b *Broker) keepsTransactions(c *call) bool {
	return b.isDraining() && (b.behindBalancer(c) || !c.needs(clientlib.Redirect))
}
