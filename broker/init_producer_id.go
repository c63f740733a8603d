package broker

import (
	"context"
	"crypto/rand"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// initProducerID gives an idempotent producer its id. Ids are drawn from 62 bits: no two
// producers that write to one partition will ever have the same, and nothing need be kept.
//
// As in Kafka, the id and epoch of the request are ignored. Some clients fill them with zeros, and producers that shared
// an id would have their batches dropped as each other's duplicates.
func (b *Broker) initProducerID(ctx context.Context, c *call, r *kmsg.InitProducerIDRequest) *kmsg.InitProducerIDResponse {
	if r.TransactionalID != nil {
		return b.initTransactionalProducer(ctx, c, r)
	}
	response := kmsg.NewPtrInitProducerIDResponse()
	if !c.maySomeTopic() && !c.mayCluster() {
		response.ErrorCode = clusterDenied
		response.ProducerID = -1
		response.ProducerEpoch = -1
		return response
	}
	if (r.ProducerID == -1) != (r.ProducerEpoch == -1) {
		response.ErrorCode = kerr.InvalidRequest.Code
		response.ProducerID = -1
		response.ProducerEpoch = -1
		return response
	}
	var id [8]byte
	_, _ = rand.Read(id[:]) // it never fails
	response.ProducerID = ops.MinProducerID + int64(binary.BigEndian.Uint64(id[:])>>2)
	response.ProducerEpoch = 0
	return response
}

// initTransactionalProducer aborts the open transaction of a transactional ID, and fences its earlier producers.
func (b *Broker) initTransactionalProducer(ctx context.Context, c *call, r *kmsg.InitProducerIDRequest) *kmsg.InitProducerIDResponse {
	reject := func(code int16) *kmsg.InitProducerIDResponse {
		return &kmsg.InitProducerIDResponse{ErrorCode: code, ProducerID: -1, ProducerEpoch: -1}
	}
	switch code := b.admitTransaction(c, *r.TransactionalID); {
	case code != 0:
		return reject(code)
	case (r.ProducerID == -1) != (r.ProducerEpoch == -1) || r.ProducerID < -1 || r.ProducerEpoch < -1:
		return reject(kerr.InvalidRequest.Code)
	case r.TransactionTimeoutMillis < 1 || int64(r.TransactionTimeoutMillis) > b.config.maxTransactionTimeout().Milliseconds():
		b.produceErrors.Say("transaction timeout", func() {
			b.logger.Warn("kafka: a producer's transaction.timeout.ms is not between 1 and transaction.max.timeout.ms",
				"transactional_id", *r.TransactionalID,
				"requested_ms", r.TransactionTimeoutMillis, "max_ms", b.config.maxTransactionTimeout().Milliseconds())
		})
		return reject(kerr.InvalidTransactionTimeout.Code)
	}
	producer, err := b.plane.InitProducer(ctx, &ops.InitProducerRequest{
		TransactionalID: *r.TransactionalID,
		TimeoutMs:       r.TransactionTimeoutMillis,
		ProducerID:      r.ProducerID,
		ProducerEpoch:   r.ProducerEpoch,
	})
	switch {
	case err != nil:
		return reject(b.transactionFailure(c, err))
	case producer.Error != ops.None:
		return reject(c.transactionCode(producer.Error))
	}
	return &kmsg.InitProducerIDResponse{ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch}
}
