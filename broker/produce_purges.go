package broker

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/clientlib"
	"github.com/cpnode/cpnode/store"
)

// A producer that needs clientlib.GuardPurges purges its queues when a transaction is aborted or fails, which leaves gaps in its
// sequences. It hangs if a batch gets a retriable error after that, so this file keeps such errors away from it. The writer responds
// to a gap before a batch that is first in line with UNKNOWN_PRODUCER_ID, which is not retried.

// noteSequence follows the validation of each batch. It reports whether the batch is first in line, which is so unless it continues
// the last one on this connection. Its producer will then send no earlier batch of the partition again.
//
// It must also see the batches that were rejected, of which it reads only the header. Otherwise the successor of one would be first
// in line, and could be committed ahead of that one's retry.
func (p *produceCall) noteSequence(topic *kmsg.ProduceRequestTopic, sent *kmsg.ProduceRequestTopicPartition) (firstInLine bool) {
	if !p.purges || len(topic.Topic) > maxLoggedName {
		return false
	}
	batch, problem := onlyBatch(sent.Records)
	if problem != nil {
		return false
	}
	p.producer = store.ProducerEpoch{ID: batch.ProducerID(), Epoch: batch.ProducerEpoch()}
	key := producerKey{topic: topic.Topic, topicID: topic.TopicID, partition: sent.Partition, producerID: batch.ProducerID()}
	return p.call.conn.producers.noteSent(key, batch)
}

// withholdRetries fails for good what follows a permanent error in the same epoch, such as a gap or an oversized batch. The
// client has purged its queues by the time it reads that.
func (p *produceCall) withholdRetries() {
	if !p.purges {
		return
	}
	conn := p.call.conn
	for i := range p.response.Topics {
		for j := range p.response.Topics[i].Partitions {
			code := &p.response.Topics[i].Partitions[j].ErrorCode
			switch {
			case *code == 0:
			case !clientlib.RetriesBatch(*code):
				conn.failedEpoch = new(p.producer)
			case conn.failedEpoch != nil && *conn.failedEpoch == p.producer:
				*code = kerr.UnknownProducerID.Code
			}
		}
	}
}
