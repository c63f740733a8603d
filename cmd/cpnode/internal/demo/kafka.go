package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

const (
	paymentsTopic = "payments"
	// The producer sends so many records in each interval, which is 1 MB/s: enough to go through the bucket.
	paymentsPerSend, sendInterval = 100, 100 * time.Millisecond
)

// kafkaHints are the commands to try on the running brokers. See [runner.serveOn] for its arguments.
const kafkaHints = `  %[1]s cluster status
  %[1]s topic list
  echo hello | %[1]s topic produce greetings
  kcat -b %[3]s -t greetings -C -e
`

func payment(n int) []byte { return fmt.Appendf(nil, "payment %-1000d", n) }

// kafkaDemo uses the cluster as an application does, through a Kafka client with default settings.
type kafkaDemo struct {
	*runner
	sent         int
	restoredAt   int // the number of the first record after the restore; 0 before the restore
	acknowledged atomic.Int64
}

func (s *runner) showKafka(ctx context.Context) error {
	d := &kafkaDemo{runner: s}
	if err := d.configureBrokers(); err != nil {
		return err
	}
	return inOrder(ctx, d.start, d.loseLeader, d.loseAllDisks)
}

func (d *kafkaDemo) configureBrokers() error {
	bucket := filepath.Join(filepath.Dir(d.cluster.nodes[0].Dir), "bucket")
	if err := os.Mkdir(bucket, 0o700); err != nil {
		return err
	}
	d.storeFlags = []string{"--object.store.type", "directory", "--object.store.directory", bucket}
	d.cluster.Flags = slices.Concat(d.storeFlags, []string{"--auto.create.topics.enable"})
	if err := d.cluster.OpenKafkaPorts(); err != nil {
		return err
	}
	d.brokers = d.cluster.KafkaAddrs()
	d.logf("each is a Kafka broker, and a directory stands in for their bucket")
	return nil
}

// loseLeader kills the leader while a producer writes, and then reads every record.
func (d *kafkaDemo) loseLeader(ctx context.Context) error {
	d.logf("a Kafka producer writes 1 MB/s to the topic %s", paymentsTopic)
	loading, endLoad := context.WithCancel(ctx)
	produced := make(chan error, 1)
	go func() {
		produced <- d.produce(ctx, func() bool { return sleep.For(loading, sendInterval) == nil })
	}()
	err := d.killLeader(ctx, func() string { return fmt.Sprintf("%d records", d.acknowledged.Load()) })
	endLoad()
	if err := errors.Join(err, <-produced); err != nil {
		return err
	}
	if err := d.verify(ctx); err != nil {
		return err
	}
	d.logf("the producer saw no error, and a consumer has read all its %d records, once and in order", d.sent)
	return nil
}

// loseAllDisks deletes the three data directories, restores the cluster from the bucket, and reads every record again.
func (d *kafkaDemo) loseAllDisks(ctx context.Context) error {
	d.logf("waiting until the metadata is archived in the bucket, which happens every 5 s")
	if err := d.awaitArchive(ctx); err != nil {
		return err
	}
	for _, n := range d.cluster.nodes {
		n.Kill()
		if err := n.Wipe(); err != nil {
			return err
		}
	}
	d.logf("now all three nodes are killed with kill -9, and their disks are deleted: only the bucket is left")
	if err := d.restore(ctx); err != nil {
		return err
	}
	d.restoredAt = d.sent
	if err := d.produce(ctx, func() bool { return false }); err != nil {
		return err
	}
	if err := d.verify(ctx); err != nil {
		return err
	}
	d.logf("all %d records are back at their offsets, followed by %d new ones", d.restoredAt, d.sent-d.restoredAt)
	return nil
}

// produce sends numbered records, and again for as long as more is true. It returns when all are acknowledged.
func (d *kafkaDemo) produce(ctx context.Context, more func() bool) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(d.brokers...), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic(paymentsTopic),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer c.Close()
	var failure atomic.Pointer[error]
	count := func(_ *kgo.Record, err error) {
		if err != nil {
			failure.CompareAndSwap(nil, &err)
			return
		}
		d.acknowledged.Add(1)
	}
	for again := true; again; again = more() {
		for range paymentsPerSend {
			c.Produce(ctx, kgo.SliceRecord(payment(d.sent)), count)
			d.sent++
		}
	}
	ctx, cancel := context.WithTimeout(ctx, retryFor)
	defer cancel()
	if err := c.Flush(ctx); err != nil {
		return fmt.Errorf("producing to %s: %w", paymentsTopic, err)
	}
	if err := failure.Load(); err != nil {
		return fmt.Errorf("producing to %s: %w", paymentsTopic, *err)
	}
	return nil
}

// verify reads the topic, in which each record must be at the offset of its number, plus the offset gap after the restore.
func (d *kafkaDemo) verify(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, retryFor)
	defer cancel()
	c, err := kgo.NewClient(kgo.SeedBrokers(d.brokers...),
		kgo.ConsumeTopics(paymentsTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return err
	}
	defer c.Close()
	var gap int64
	for n := 0; n < d.sent; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("reading record %d of %s: %w", n, paymentsTopic, err)
		}
		for _, r := range fetches.Records() {
			if n > 0 && n == d.restoredAt {
				gap = r.Offset - int64(n)
			}
			if r.Offset != int64(n)+gap || !bytes.Equal(r.Value, payment(n)) {
				return fmt.Errorf("record %d of %s is at offset %d and reads %.20q", n, paymentsTopic, r.Offset, r.Value)
			}
			n++
		}
	}
	return nil
}
