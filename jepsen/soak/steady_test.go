//go:build long

package soak

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// configs are those of a topic.
type configs map[string]string

var (
	expiryMs  = fmt.Sprint(expiry.Milliseconds())
	expiring  = configs{"retention.ms": expiryMs}
	compacted = configs{"cleanup.policy": "compact", "delete.retention.ms": fmt.Sprint(gracePeriod.Milliseconds()), "segment.ms": "600000"}
	table     = configs{"table.enable": "true", "table.format": "json", "table.max.lag.ms": "300000"}
)

func (c *cluster) createTopic(ctx context.Context, name string, partitions int32, parts ...configs) {
	all := map[string]*string{}
	for _, part := range parts {
		for key, value := range maps.All(part) {
			all[key] = &value
		}
	}
	must.Get(c.admin.CreateTopic(ctx, partitions, -1, all, name))
}

func record(topic string, key int) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: fmt.Append(nil, "key-", key), Value: fmt.Appendf(nil, `{"number":%d}`, key)}
}

func tombstone(topic string, key int) *kgo.Record {
	r := record(topic, key)
	r.Value = nil
	return r
}

func transact(ctx context.Context, client *kgo.Client, commit bool, records ...*kgo.Record) {
	must.Do(client.BeginTransaction())
	must.Do(client.ProduceSync(ctx, records...).FirstErr())
	must.Do(client.EndTransaction(ctx, kgo.TransactionEndTry(commit)))
}

// startSteadyLoad creates the topics and starts the clients that last as long as the test.
func (c *cluster) startSteadyLoad() {
	c.createTopic(c.ctx, "__consumer_offsets", 1, configs{"delete.retention.ms": compacted["delete.retention.ms"], "segment.ms": "600000"})
	c.createTopic(c.ctx, "events", 2, expiring)
	c.createTopic(c.ctx, "uploads", 1, expiring, configs{"diskless.latency": "bucket"})
	c.createTopic(c.ctx, "compacted", 1, compacted)
	c.createTopic(c.ctx, "rows", 1, expiring, table)
	c.createTopic(c.ctx, "upserts", 1, compacted, table, configs{"table.mode": "upsert"})
	c.createTopic(c.ctx, "dlq.queue", 1, expiring, configs{"errors.deadletterqueue.group.enable": "true"})

	producer := c.Kafka(c.node.Addresses().Kafka.Advertised, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	c.repeat("the producer", time.Minute, func(ctx context.Context, n int) {
		const liveKeys = 10
		must.Do(producer.ProduceSync(ctx, record("events", n), record("uploads", n), record("rows", n),
			record("compacted", n), tombstone("compacted", n-liveKeys), record("upserts", n), tombstone("upserts", n-liveKeys)).FirstErr())
	})
	transactional := c.Kafka(c.node.Addresses().Kafka.Advertised, kgo.TransactionalID("steady"))
	c.repeat("the transactional producer", 2*time.Minute, func(ctx context.Context, n int) {
		transact(ctx, transactional, n%3 > 0, record("events", n), record("compacted", -100-n%5))
	})
	c.start("the consumer group", c.consumeSteadily)
	c.start("the share group", c.shareSteadily)
}

func (c *cluster) consumeSteadily() {
	client := c.connect("steady", kgo.ConsumerGroup("steady"), kgo.ConsumeTopics("events", "uploads"), kgo.DisableAutoCommit(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.HeartbeatInterval(14*time.Second))
	defer client.Close()
	for {
		fetches := client.PollFetches(c.ctx)
		_ = client.CommitRecords(c.ctx, fetches.Records()...) // it fails while the group moves to another broker
		must.Sleep(c.ctx, time.Second)
	}
}

// shareSteadily rejects every fifth record, which goes to the dead-letter topic.
func (c *cluster) shareSteadily() {
	config := map[string]string{
		groupconfig.DeadLetterTopic.Name: "dlq.queue", groupconfig.DeadLetterCopy.Name: "true", "share.heartbeat.interval.ms": "15000",
	}
	must.Get(c.node.Plane().PutGroupConfig(c.ctx, &ops.PutGroupConfigRequest{GroupID: "queue", Config: config}))
	client := c.connect("queue", kgo.ShareGroup("queue"), kgo.ConsumeTopics("uploads"))
	defer client.Close()
	for {
		for r := range client.PollFetches(c.ctx).RecordsAll() {
			status := kgo.AckAccept
			if r.Offset%5 == 0 {
				status = kgo.AckReject
			}
			r.Ack(status)
		}
		must.Sleep(c.ctx, time.Second)
	}
}
