package broker

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// waiting is a batch on its way into the log: taken from a producer, not committed yet.
type waiting struct {
	log     ops.LogRef
	records recordbatch.Batch
	// appendTime: the records get the time of their commit.
	appendTime bool
	// bucketOnly: the records must not enter the log.
	bucketOnly bool
	// until is when the producer has given up, and sends the batch again.
	until time.Time
	// ticket numbers the batches in the order in which they were taken.
	ticket uint64
	done   func(committed)
}

// committed is what became of a batch.
type committed struct {
	code                 int16
	baseOffset, logStart int64
	appended             int64 // where records have the time of their commit, else -1
}

func refused(e *kerr.Error) committed { return committed{e.Code, -1, -1, -1} }

// leastTimeout is for producers that do not wait, and mean their records to be kept.
const leastTimeout = 5 * time.Second

// produce takes the batches of a request, and answers when each of them is committed, or not.
func (b *Broker) produce(ctx context.Context, c *call, r *kmsg.ProduceRequest) func() kmsg.Response {
	response := kmsg.NewPtrProduceResponse()
	until := time.Now().Add(max(time.Duration(r.TimeoutMillis)*time.Millisecond, leastTimeout))
	var all []*waiting
	var pending sync.WaitGroup
	denied := false
	response.Topics = make([]kmsg.ProduceResponseTopic, len(r.Topics))
	for i := range r.Topics {
		asked, topic := &r.Topics[i], &response.Topics[i]
		topic.Topic, topic.TopicID = asked.Topic, asked.TopicID
		topic.Partitions = make([]kmsg.ProduceResponseTopicPartition, len(asked.Partitions))
		for j := range asked.Partitions {
			p := &topic.Partitions[j]
			*p = kmsg.NewProduceResponseTopicPartition()
			p.Partition = asked.Partitions[j].Partition
			w, problem := b.take(ctx, c, r, asked, &asked.Partitions[j])
			if problem != 0 {
				p.ErrorCode, p.BaseOffset = problem, -1
				denied = denied || problem == topicRefused
				continue
			}
			pending.Add(1)
			w.until = until
			w.done = func(c committed) {
				b.catalogue.refused(w.log.TopicID, c.code)
				p.ErrorCode, p.BaseOffset, p.LogStartOffset, p.LogAppendTime = c.code, c.baseOffset, c.logStart, c.appended
				pending.Done()
			}
			all = append(all, w)
		}
	}
	b.writer.add(all)
	return func() kmsg.Response {
		pending.Wait()
		if r.Acks == 0 {
			if denied { // the producer then asks for metadata, which is all that it can be told
				c.conn.close()
			}
			return nil
		}
		return response
	}
}

// take checks the batch of one partition.
func (b *Broker) take(ctx context.Context, c *call, r *kmsg.ProduceRequest, topic *kmsg.ProduceRequestTopic, p *kmsg.ProduceRequestTopicPartition) (*waiting, int16) {
	if r.TransactionID != nil {
		b.logger.Warn("kafka: transactions are not served", "transactional_id", *r.TransactionID)
		return nil, kerr.TransactionalIDAuthorizationFailed.Code
	}
	if !b.members.inService() {
		return nil, kerr.NotLeaderForPartition.Code
	}
	info, code := b.partition(ctx, c, topic.Topic, store.TopicID(topic.TopicID), p.Partition)
	if info == nil {
		return nil, code
	}
	accepted := b.config.accepted(info.Config)
	records, problem := accepted.checkBatch(p.Records, time.Now())
	if problem != nil {
		return nil, problem.Code
	}
	return &waiting{log: ops.LogRef{TopicID: info.TopicID, Partition: p.Partition}, records: records, appendTime: accepted.appendTime,
		bucketOnly: !ops.TakesInline(info.Config)}, 0
}
