package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/ops"
)

// addOffsetsToTxn adds a consumer group to a producer's transaction, so that TxnOffsetCommit may follow.
func (b *Broker) addOffsetsToTxn(ctx context.Context, c *call, r *kmsg.AddOffsetsToTxnRequest) *kmsg.AddOffsetsToTxnResponse {
	code := b.admitOffsets(c, r.TransactionalID, r.Group)
	if code == 0 {
		code, _ = b.addToTransaction(ctx, c, &ops.AddToTransactionRequest{
			TransactionalID: r.TransactionalID, ProducerID: r.ProducerID, ProducerEpoch: r.ProducerEpoch, GroupIDs: []string{r.Group}})
	}
	if code == 0 {
		c.conn.expectOffsets(r.ProducerID)
	}
	return &kmsg.AddOffsetsToTxnResponse{ErrorCode: code}
}

// admitOffsets is admitTransaction for a request that also names a group.
func (b *Broker) admitOffsets(c *call, transactionalID, groupID string) int16 {
	switch code := b.admitTransaction(c, transactionalID); {
	case code != 0:
		return code
	case !c.mayGroup(groupID):
		return groupDenied
	case !group.ValidID(groupID):
		return kerr.InvalidGroupID.Code
	}
	return 0
}
