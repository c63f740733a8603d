package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// clients are the Kafka applications of a small shop. They run until their context ends.
type clients struct {
	brokers  []string
	password string // of the user shop
	all      []*kgo.Client
	working  sync.WaitGroup
}

const beat = 100 * time.Millisecond

// topics are produced to with about this many records per tick.
var topics = map[string]float64{"clicks": 60, "orders": 20, "payments": 8, "stock-levels": 3}

var configs = map[string]map[string]*string{"stock-levels": {"cleanup.policy": new("compact"), "segment.ms": new("2000")}}

// readers are group members, each of which consumes at most this many records per tick.
var readers = []struct {
	group, topic string
	records      int
}{{"analytics", "clicks", 10_000}, {"shipping", "orders", 10_000}, {"shipping", "orders", 10_000}, {"billing", "orders", 2}}

func (c *clients) connect(options ...kgo.Opt) *kgo.Client {
	login := kgo.SASL(scram.Auth{User: "shop", Pass: c.password}.AsSha256Mechanism())
	client := must.Get(kgo.NewClient(append(options, login, kgo.SeedBrokers(c.brokers...), kgo.MetadataMinAge(beat))...))
	c.all = append(c.all, client)
	return client
}

func (c *clients) close() {
	for _, client := range c.all {
		c.working.Go(client.Close)
	}
	c.working.Wait()
}

func (c *clients) work(ctx context.Context) {
	producer := c.connect(kgo.WithContext(ctx), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	admin := kadm.NewClient(producer)
	for topic, records := range topics {
		must.Get(admin.CreateTopic(ctx, 6, -1, configs[topic], topic))
		c.working.Go(func() { produce(ctx, producer, topic, records) })
	}
	for i, r := range readers {
		options := []kgo.Opt{kgo.WithContext(ctx), kgo.ClientID(fmt.Sprintf("%s-%d", r.group, i)), kgo.ConsumerGroup(r.group), kgo.ConsumeTopics(r.topic), kgo.AutoCommitInterval(time.Second)}
		if r.group == "shipping" {
			options = append(options, kgo.ServerSideBalancer())
		}
		consumer := c.connect(options...)
		c.working.Go(func() {
			for sleep.For(ctx, beat) == nil {
				consumer.PollRecords(ctx, r.records)
			}
		})
	}
	must.Get(admin.CreateTopic(ctx, 2, -1, nil, "old-carts"))
	must.Do(producer.ProduceSync(ctx, &kgo.Record{Topic: "old-carts", Value: []byte("socks")}).FirstErr())
	must.Get(admin.DeleteTopic(ctx, "old-carts"))
}

// produce varies its rate, so that the charts are not flat.
func produce(ctx context.Context, producer *kgo.Client, topic string, records float64) {
	sold := 0
	for n := 0.0; sleep.For(ctx, beat) == nil; n++ {
		for i := range int(records * (1 + math.Sin(n/40)/3)) {
			sold++
			producer.TryProduce(ctx, &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "till-%d", i), Value: sale(sold)}, nil)
		}
	}
}

// abandon makes a group consume one record and leave.
func (c *clients) abandon(ctx context.Context, group string) {
	ctx, cancel := context.WithTimeout(ctx, localcluster.Patience)
	defer cancel()
	consumer := c.connect(kgo.ConsumerGroup(group), kgo.ConsumeTopics("payments"), kgo.DisableAutoCommit())
	must.Do(errors.Join(consumer.PollRecords(ctx, 1).Err(), consumer.CommitUncommittedOffsets(ctx), consumer.LeaveGroupContext(ctx)))
}

// stall makes a group that never commits.
func (c *clients) stall(ctx context.Context, group string) {
	consumer := c.connect(kgo.WithContext(ctx), kgo.ConsumerGroup(group), kgo.ConsumeTopics("samples"), kgo.DisableAutoCommit())
	must.Do(consumer.PollRecords(ctx, 1).Err())
}

// share starts two members of a share group, which acknowledge nothing.
func (c *clients) share(ctx context.Context, group string) {
	for i := range 2 {
		c.connect(kgo.WithContext(ctx), kgo.ClientID(fmt.Sprint("worker-", i)), kgo.ShareGroup(group), kgo.ConsumeTopics("shipments"))
	}
}

// leaveOpen begins a transaction, and does not end it.
func (c *clients) leaveOpen(ctx context.Context, id string) {
	producer := c.connect(kgo.TransactionalID(id), kgo.TransactionTimeout(5*time.Minute))
	must.Do(producer.BeginTransaction())
	must.Do(producer.ProduceSync(ctx, &kgo.Record{Topic: "payments", Value: []byte("refund")}).FirstErr())
}

// holdBack sends a burst in batches as small as those of Java's producer.
func (c *clients) holdBack(ctx context.Context, clientID string) {
	producer := c.connect(kgo.ClientID(clientID), kgo.ProducerBatchMaxBytes(16<<10), kgo.ProducerBatchCompression(kgo.NoCompression()))
	must.Get(kadm.NewClient(producer).CreateTopic(ctx, 1, -1, nil, "imports"))
	records := make([]*kgo.Record, 20_000)
	for i := range records {
		records[i] = &kgo.Record{Topic: "imports", Value: make([]byte, 1000)}
	}
	must.Do(producer.ProduceSync(ctx, records...).FirstErr())
}

// grow adds 100,000 partitions.
func (c *clients) grow(ctx context.Context) {
	admin := kadm.NewClient(c.connect())
	for i := range 100 {
		must.Get(admin.CreateTopic(ctx, 1000, -1, nil, fmt.Sprintf("tenant-%03d", i)))
	}
}
