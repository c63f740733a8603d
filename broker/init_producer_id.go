package broker

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// initProducerID gives an idempotent producer its id. Ids are drawn from 62 bits: no two
// producers that write to one partition will ever have the same, and nothing need be kept.
func (b *Broker) initProducerID(_ context.Context, c *call, r *kmsg.InitProducerIDRequest) *kmsg.InitProducerIDResponse {
	response := kmsg.NewPtrInitProducerIDResponse()
	if r.TransactionalID != nil {
		b.produceErrors.Say("transactions", func() {
			b.logger.Warn("kafka: transactions are not supported", "transactional_id", fmt.Sprintf("%.200s", *r.TransactionalID))
		})
		response.ErrorCode, response.ProducerID, response.ProducerEpoch = kerr.TransactionalIDAuthorizationFailed.Code, -1, -1
		return response
	}
	if !c.maySomeTopic() && !c.mayCluster() {
		response.ErrorCode, response.ProducerID, response.ProducerEpoch = clusterRefused, -1, -1
		return response
	}
	if r.ProducerID >= 0 && r.ProducerEpoch >= 0 && r.ProducerEpoch < math.MaxInt16 { // it goes on after an error
		response.ProducerID, response.ProducerEpoch = r.ProducerID, r.ProducerEpoch+1
		return response
	}
	var id [8]byte
	_, _ = rand.Read(id[:]) // it never fails
	response.ProducerID, response.ProducerEpoch = int64(binary.BigEndian.Uint64(id[:])>>2), 0
	return response
}
