package broker

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// listOffsets finds offsets by time, or the ends of a log. It asks the whole cluster always:
// a client whose position is above the end that it hears would take that for lost records.
func (b *Broker) listOffsets(ctx context.Context, c *call, r *kmsg.ListOffsetsRequest) *kmsg.ListOffsetsResponse {
	response := kmsg.NewPtrListOffsetsResponse()
	for i := range r.Topics {
		asked := &r.Topics[i]
		topic := kmsg.ListOffsetsResponseTopic{Topic: asked.Topic}
		for _, p := range asked.Partitions {
			answer := kmsg.NewListOffsetsResponseTopicPartition()
			answer.Partition, answer.Offset, answer.Timestamp, answer.LeaderEpoch = p.Partition, -1, -1, 0
			var info *ops.TopicInfo
			if info, answer.ErrorCode = b.partition(ctx, c, asked.Topic, store.TopicID{}, p.Partition); info != nil {
				answer.Offset, answer.Timestamp, answer.ErrorCode = b.offsetAt(ctx, ops.LogRef{TopicID: info.TopicID, Partition: p.Partition}, p.Timestamp)
			}
			topic.Partitions = append(topic.Partitions, answer)
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}

// maxTimestamp asks for the record with the largest time.
const maxTimestamp = -3

func (b *Broker) offsetAt(ctx context.Context, log ops.LogRef, timestamp int64) (offset, at int64, code int16) {
	listed, err := b.plane.ListOffsets(ctx, &ops.ListOffsetsRequest{Requests: []ops.ListOffset{{TopicID: log.TopicID, Partition: log.Partition, Timestamp: timestamp}}})
	if err != nil {
		return -1, -1, kerr.NotLeaderForPartition.Code
	}
	found := &listed.Responses[0]
	if found.Error != ops.None || timestamp < 0 && timestamp != maxTimestamp || found.Offset < 0 {
		return found.Offset, found.Timestamp, errcode.Of(found.Error)
	}
	largest := timestamp == maxTimestamp
	if largest {
		timestamp = found.Timestamp
	}
	offset, at, err = b.recordAt(ctx, log, found.Offset, timestamp, largest)
	if err != nil {
		b.logger.Warn("kafka: the record of a time cannot be looked up", "topic", log.TopicID.String(), "partition", log.Partition, "error", err)
		return -1, -1, kerr.KafkaStorageError.Code
	}
	return offset, at, 0
}

// recordAt is the first record from an offset on that is not before a time, or the first in the
// whole batch of that offset. The control plane knows the batches' largest times; which record it
// is, the batch itself says.
func (b *Broker) recordAt(ctx context.Context, log ops.LogRef, from, timestamp int64, whole bool) (offset, at int64, err error) {
	found, err := b.plane.FindBatches(ctx, &ops.FindBatchesRequest{FetchMaxBytes: math.MaxInt32, MaxBatchesPerPartition: 1, Inline: b.readsInline(),
		Requests: []ops.FindBatches{{TopicID: log.TopicID, Partition: log.Partition, StartingOffset: from, MaxPartitionFetchBytes: math.MaxInt32}}})
	if err != nil {
		return -1, -1, err
	}
	if len(found.Responses[0].Batches) == 0 {
		return -1, -1, fmt.Errorf("offset %d: %s", from, found.Responses[0].Error)
	}
	row := &found.Responses[0].Batches[0]
	if whole {
		from = max(row.BaseOffset, found.Responses[0].LogStartOffset)
	}
	if row.TimestampType == 1 { // all of its records have that time
		return max(from, row.BaseOffset), row.LogAppendTimestamp, nil
	}
	content, err := b.reader.row(ctx, row)
	if err != nil {
		return -1, -1, err
	}
	offset, at = -1, -1
	for base := row.BaseOffset; len(content) > 0 && offset < 0; {
		batch, rest, ok := recordbatch.Cut(content)
		if !ok {
			return -1, -1, recordbatch.ErrUnreadable
		}
		content = rest
		if batch.MaxTimestamp() >= timestamp {
			stored := batch.BaseOffset()
			err := batch.EachRecord(func(o, t int64) bool {
				if o = base + o - stored; t >= timestamp && o >= from {
					offset, at = o, t
				}
				return offset < 0
			})
			if err != nil {
				return -1, -1, err
			}
		}
		base += int64(batch.LastDelta()) + 1
	}
	return offset, at, nil
}

// initProducerID gives an idempotent producer its id. Ids are drawn from 62 bits: no two
// producers that write to one partition will ever have the same, and nothing need be kept.
func (b *Broker) initProducerID(_ context.Context, c *call, r *kmsg.InitProducerIDRequest) *kmsg.InitProducerIDResponse {
	response := kmsg.NewPtrInitProducerIDResponse()
	if r.TransactionalID != nil {
		b.logger.Warn("kafka: transactions are not served", "transactional_id", *r.TransactionalID)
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
