package broker

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// leastTimeout is for producers that do not wait, and mean their records to be kept.
const leastTimeout = 5 * time.Second

// produce takes the batches of a request, and answers when each of them is committed, or not.
func (b *Broker) produce(ctx context.Context, c *call, r *kmsg.ProduceRequest) func() kmsg.Response {
	response := kmsg.NewPtrProduceResponse()
	until := time.Now().Add(max(time.Duration(r.TimeoutMillis)*time.Millisecond, leastTimeout))
	var all []*write.Batch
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
			w.Deadline = until
			w.Done = func(c write.Result) {
				b.topics.Invalidate(w.Log.TopicID, c.Code)
				p.ErrorCode, p.BaseOffset, p.LogStartOffset, p.LogAppendTime = c.Code, c.BaseOffset, c.LogStartOffset, c.LogAppendTime
				pending.Done()
			}
			all = append(all, w)
		}
	}
	b.writer.Add(all)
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
func (b *Broker) take(ctx context.Context, c *call, r *kmsg.ProduceRequest, topic *kmsg.ProduceRequestTopic, p *kmsg.ProduceRequestTopicPartition) (*write.Batch, int16) {
	if r.TransactionID != nil {
		b.logger.Warn("kafka: transactions are not served", "transactional_id", *r.TransactionID)
		return nil, kerr.TransactionalIDAuthorizationFailed.Code
	}
	if !b.brokers.InService() {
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
	return &write.Batch{Log: ops.LogRef{TopicID: info.TopicID, Partition: p.Partition}, Records: records, AppendTime: accepted.appendTime,
		BucketOnly: !ops.TakesInline(info.Config)}, 0
}
