package tables

import (
	"context"
	"errors"
	"fmt"
	random "math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	topic = "events"
	// The producers write to the first busyPartitions. The last one gets records only while a broker is stalled.
	busyPartitions = 3
	quietPartition = busyPartitions
	// largeBytes send a record to the bucket; smaller ones go inline.
	largeBytes = 2048
	// abortedPrefix begins the keys of transactions that are never committed.
	abortedPrefix = "aborted-"
	// clientPause is the time between two steps of a producer, and between its retries.
	clientPause = 100 * time.Millisecond
)

// clients are the producers and the consumer of one cluster.
type clients struct {
	ctx      context.Context
	stop     func()
	running  sync.WaitGroup
	brokers  []string
	values   *values
	producer *kgo.Client
	consumer *kgo.Client
	aborted  atomic.Int64 // records

	consumed map[position]content
	next     map[int32]int64 // the consumer's offsets
}

func newKafkaClient(brokers []string, options ...kgo.Opt) *kgo.Client {
	return must.Get(kgo.NewClient(append(options, kgo.SeedBrokers(brokers...), kgo.MetadataMinAge(clientPause),
		kgo.RetryBackoffFn(func(int) time.Duration { return clientPause }),
		kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()))...))
}

func createTopic(ctx context.Context, brokers []string, mode string) {
	client := newKafkaClient(brokers)
	defer client.Close()
	config := map[string]*string{
		"table.enable": new("true"), "table.format": new("json"), "table.max.lag.ms": new("1000"), "retention.ms": new("-1"),
		"table.mode": &mode,
	}
	must.Retry(ctx, "the topic", func() {
		_, err := kadm.NewClient(client).CreateTopic(ctx, quietPartition+1, -1, config, topic)
		if !errors.Is(err, kerr.TopicAlreadyExists) {
			must.Do(err)
		}
	})
}

func (c *clients) setMaxLag(ctx context.Context, lag time.Duration) {
	change := []kadm.AlterConfig{{Name: "table.max.lag.ms", Value: new(fmt.Sprint(lag.Milliseconds()))}}
	must.Retry(ctx, "the table's lag", func() {
		must.Do(must.Get(kadm.NewClient(c.producer).AlterTopicConfigs(ctx, change, topic))[0].Err)
	})
}

func startClients(ctx context.Context, brokers []string, v *values) *clients {
	c := openClients(ctx, brokers, v)
	c.repeat(func() { c.producer.ProduceSync(c.ctx, c.newRecords("plain-")...) })
	for i := range 2 {
		c.repeat(func() { c.transact(fmt.Sprint("producer-", i)) })
	}
	return c
}

// openClients returns clients that write nothing by themselves.
func openClients(ctx context.Context, brokers []string, v *values) *clients {
	ctx, cancel := context.WithCancel(ctx)
	c := &clients{ctx: ctx, brokers: brokers, values: v, consumed: map[position]content{}, next: map[int32]int64{}}
	c.stop = func() {
		cancel()
		c.running.Wait()
	}
	c.producer = c.open(ctx)
	c.consumer = c.open(ctx, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.FetchMaxWait(5*clientPause))
	return c
}

// open returns a client that is closed when ctx ends, which also ends the retries of an idempotent producer.
func (c *clients) open(ctx context.Context, options ...kgo.Opt) *kgo.Client {
	client := newKafkaClient(c.brokers, options...)
	c.running.Go(func() {
		<-ctx.Done()
		client.Close()
	})
	return client
}

func (c *clients) repeat(step func()) {
	c.running.Go(func() {
		for sleep.For(c.ctx, clientPause) == nil {
			step()
		}
	})
}

// newRecords returns a few records. Some are large, some are tombstones, and some are of past days.
func (c *clients) newRecords(prefix string) (records []*kgo.Record) {
	for range 1 + random.N(4) {
		r := &kgo.Record{Partition: random.Int32N(busyPartitions), Value: c.values.next(16)}
		r.Key = c.values.key(prefix, r.Partition)
		switch random.N(20) {
		case 0:
			r.Value = c.values.next(2 * largeBytes)
		case 1:
			r.Value = nil
		case 2, 3, 4:
			r.Timestamp = time.Now().AddDate(0, 0, -1-random.N(2))
		}
		records = append(records, r)
	}
	return records
}

// transact runs transactions until one fails. The next instance with that id fences this one.
func (c *clients) transact(id string) {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	client := c.open(ctx, kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Second))
	for c.oneTransaction(ctx, client) == nil {
	}
}

// oneTransaction stays open for a while, so that rounds end inside it.
func (c *clients) oneTransaction(ctx context.Context, client *kgo.Client) (err error) {
	defer must.Catch(&err)
	commit := random.N(3) > 0
	records := c.newRecords(abortedPrefix)
	if commit {
		records = c.newRecords("committed-")
	}
	must.Do(client.BeginTransaction())
	must.Do(client.ProduceSync(ctx, records...).FirstErr())
	must.Sleep(ctx, random.N(3*clientPause))
	must.Do(client.EndTransaction(ctx, kgo.TransactionEndTry(commit)))
	if !commit {
		c.aborted.Add(int64(len(records)))
	}
	return nil
}

// highWatermarks cover all that has been acknowledged.
func (c *clients) highWatermarks(ctx context.Context) map[int32]int64 {
	ends := map[int32]int64{}
	must.Retry(ctx, "the high watermarks", func() {
		listed := must.Get(kadm.NewClient(c.producer).ListEndOffsets(ctx, topic))
		must.Do(listed.Error())
		listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
	})
	return ends
}

// consumeTo reads the topic at least up to these offsets.
func (c *clients) consumeTo(ctx context.Context, ends map[int32]int64) {
	ctx, cancel := context.WithTimeout(ctx, localcluster.Patience)
	defer cancel()
	ends = kafka.BeforeGaps(ctx, c.producer, topic, ends)
	for !covers(c.next, ends) {
		fetches := c.consumer.PollFetches(ctx)
		must.Hold(ctx.Err() == nil, "the consumer is at %v, and does not reach %v", c.next, ends)
		for r := range fetches.RecordsAll() {
			c.next[r.Partition] = r.Offset + 1
			if !r.Attrs.IsControl() {
				c.consumed[position{r.Partition, r.Offset}] = content{string(r.Key), string(r.Value), r.Value == nil}
			}
		}
	}
}

func covers(offsets, ends map[int32]int64) bool {
	for partition, end := range ends {
		if offsets[partition] < end {
			return false
		}
	}
	return true
}
