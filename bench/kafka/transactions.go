package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// transactor is a transactional producer. It writes the partitions of a topic in turn.
type transactor struct {
	*kgo.Client
	partitions, next int
}

// transactor speaks version 1 or 2 of the transaction protocol (KIP-890). Each begins at the partition of its number.
func (p *peer) transactor(topic string, partitions, number, version int) (*transactor, error) {
	const retryAfter = 20 * time.Millisecond
	options := []kgo.Opt{kgo.TransactionalID(fmt.Sprint(topic, "-", number)), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		// By default a Produce that Apache Kafka answers with CONCURRENT_TRANSACTIONS costs seconds.
		kgo.MetadataMinAge(retryAfter), kgo.RetryBackoffFn(func(int) time.Duration { return retryAfter })}
	if version == 1 {
		versions := kversion.Stable()
		for key, last := range map[kmsg.Key]int16{kmsg.Produce: 11, kmsg.EndTxn: 4, kmsg.TxnOffsetCommit: 4} {
			versions.SetMaxKeyVersion(key.Int16(), last)
		}
		options = append(options, kgo.MaxVersions(versions))
	}
	p.run.setting("linger 0 ms, retries after 20 ms")
	c, err := p.client(anyZone, options...)
	return &transactor{c, partitions, number}, err
}

// write begins a transaction, and waits until its records are acknowledged.
func (t *transactor) write(ctx context.Context, n int) error {
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = recordPool.Get().(*kgo.Record)
		*records[i] = kgo.Record{Value: records[i].Value, Partition: int32(t.next % t.partitions)}
		t.next++
	}
	if err := t.BeginTransaction(); err != nil {
		return err
	}
	if err := t.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	for _, r := range records {
		recordPool.Put(r)
	}
	return nil
}

func (t *transactor) transact(ctx context.Context, records int, end kgo.TransactionEndTry) error {
	if err := t.write(ctx, records); err != nil {
		return err
	}
	return t.EndTransaction(ctx, end)
}

// readAll reads a topic from its beginning until it has exactly so many records.
func (p *peer) readAll(ctx context.Context, topic string, isolation kgo.IsolationLevel, records int64) (took time.Duration, _ error) {
	began := time.Now()
	c, err := p.client(anyZone, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(isolation))
	if err != nil {
		return 0, err
	}
	defer c.Close()
	return timed(began, func() error { return receive(ctx, c, records) })
}

func timed(began time.Time, do func() error) (time.Duration, error) {
	err := do()
	return time.Since(began), err
}

// receive polls for exactly so many records. One that is a minute late counts as lost.
func receive(ctx context.Context, c *kgo.Client, records int64) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var received int64
	for received < records {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("consuming, after %d of %d records: %w", received, records, err)
		}
		received += int64(fetches.NumRecords())
	}
	if received > records {
		return fmt.Errorf("consumed %d records, but expected %d", received, records)
	}
	return nil
}

// comparison is one figure, of cpnode and then of Apache Kafka.
type comparison struct {
	title, unit string
	// least is the target for cpnode's figure divided by Apache Kafka's; 0 asks for a ratio of at most 1.
	least   float64
	measure func(context.Context, *peer) (float64, error)
	figures []float64
}

// transactions makes all comparisons on one cluster of each kind, since Apache Kafka's takes long to start and to warm up.
func transactions(ctx context.Context, r *run) error {
	all := comparisons(r)
	return r.onBoth(ctx, func(ctx context.Context, p *peer) error {
		if p.cluster == nil { // the JVM compiles meanwhile
			if _, _, err := p.smallTransactions(ctx, 16, 2, r.length(10*time.Second, time.Second/2)); err != nil {
				return fmt.Errorf("warming up %s: %w", p.name, err)
			}
		}
		for _, c := range all {
			r.describe("%s", c.title)
			figure, err := c.measure(ctx, p)
			if err != nil {
				return fmt.Errorf("%s: %s: %w", p.name, c.title, err)
			}
			if c.figures = append(c.figures, figure); p.cluster == nil {
				c.report(r, figure)
			} else {
				r.note(p.name, figure, c.unit)
			}
		}
		return nil
	})
}

func (c *comparison) report(r *run, kafka float64) {
	r.note("Apache Kafka", kafka, c.unit)
	if against := ratio(c.figures[0], kafka); c.least > 0 {
		r.atLeast("cpnode against Apache Kafka", against, c.least, " times")
	} else {
		r.atMost("cpnode against Apache Kafka", against, 1, " times")
	}
}

func comparisons(r *run) []*comparison {
	all := []*comparison{{title: "from commit to a `read_committed` consumer, p99", unit: " ms", measure: commitToConsumer}}
	small := func(producers int) {
		for _, version := range []int{1, 2} {
			all = append(all, &comparison{title: fmt.Sprintf("one record a transaction, version %d, producers: %d", version, producers), unit: " a second", least: 2,
				measure: func(ctx context.Context, p *peer) (float64, error) { return p.transactionRate(ctx, producers, version) }})
		}
	}
	small(1)
	if r.kafka != "" { // which has the Java producer
		all = append(all, &comparison{title: "Java's producer with large batches, a commit each second", unit: " MB/s", least: 1.5, measure: largeTransactions})
	}
	partitions := size(r, 1000, 20)
	all = append(all, &comparison{title: fmt.Sprintf("EndTxn over %s partitions, p99", number(partitions)), unit: " ms",
		measure: func(ctx context.Context, p *peer) (float64, error) { return p.wideEnds(ctx, partitions) }})
	small(size(r, 64, 4))
	return all
}

// inlineWindow is the time over which a broker averages its rate of inline records.
const inlineWindow = 10 * time.Second

// transactionRate gives many producers a whole inlineWindow.
func (p *peer) transactionRate(ctx context.Context, producers, version int) (float64, error) {
	length := inlineWindow / 2
	if producers > 1 {
		length = inlineWindow
	}
	measured, committed, err := p.smallTransactions(ctx, producers, version, p.run.length(length, time.Second/2))
	if err == nil && p.cluster != nil {
		p.run.withRequests(measured).atMost("objects with records that were not inline", float64(measured.Matching(isProduced).Puts), 0, "")
	}
	return float64(committed) / measured.took.Seconds(), err
}

// smallTransactions has producers commit one record after the other, and then reads them all.
func (p *peer) smallTransactions(ctx context.Context, producers, version int, length time.Duration) (_ phase, committed int64, _ error) {
	const partitions = 6
	topic, err := p.createTopic(ctx, partitions, byDefault)
	if err != nil {
		return phase{}, 0, err
	}
	all := make([]*transactor, producers)
	for i := range all {
		if all[i], err = p.transactor(topic.Topic, partitions, i, version); err != nil {
			return phase{}, 0, err
		}
		defer all[i].Close()
	}
	// The first transaction finds the coordinator, and connects to every broker.
	if err := each(all, func(t *transactor) error { return t.transact(ctx, partitions, kgo.TryCommit) }); err != nil {
		return phase{}, 0, err
	}
	var count atomic.Int64
	measured, err := p.measure(ctx, fmt.Sprintf("version%d-%d", version, producers), func() error {
		until := time.Now().Add(length)
		return each(all, func(t *transactor) (err error) {
			for ; err == nil && time.Now().Before(until); count.Add(1) {
				err = t.transact(ctx, 1, kgo.TryCommit)
			}
			return err
		})
	})
	if err == nil {
		_, err = p.readAll(ctx, topic.Topic, kgo.ReadCommitted(), count.Load()+int64(producers*partitions))
	}
	return measured, count.Load(), err
}

func each[T any](all []T, do func(T) error) error {
	var group errgroup.Group
	for _, t := range all {
		group.Go(func() error { return do(t) })
	}
	return group.Wait()
}

// commitToConsumer times from the call that commits until a waiting consumer has the record.
func commitToConsumer(ctx context.Context, p *peer) (float64, error) {
	const partitions, pause = 3, 5 * time.Millisecond // so that the consumer's next fetch is parked
	topic, err := p.createTopic(ctx, partitions, byDefault)
	if err != nil {
		return 0, err
	}
	t, producerErr := p.transactor(topic.Topic, partitions, 0, 2)
	c, consumerErr := p.client(anyZone, kgo.ConsumeTopics(topic.Topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err := errors.Join(producerErr, consumerErr); err != nil {
		return 0, err
	}
	defer c.Close()
	defer t.Close()
	return p.p99(partitions, p.run.length(8*time.Second, time.Second), func() (time.Duration, error) {
		if err := errors.Join(t.write(ctx, 1), sleep.For(ctx, pause)); err != nil {
			return 0, err
		}
		var commit errgroup.Group
		began := time.Now()
		commit.Go(func() error { return t.EndTransaction(ctx, kgo.TryCommit) })
		took, err := timed(began, func() error { return receive(ctx, c, 1) })
		return took, errors.Join(err, commit.Wait())
	})
}

// wideEnds times EndTxn alone. Apache Kafka answers it before it has written the markers.
func (p *peer) wideEnds(ctx context.Context, partitions int) (float64, error) {
	topic, err := p.createTopic(ctx, partitions, byDefault)
	if err != nil {
		return 0, err
	}
	t, err := p.transactor(topic.Topic, partitions, 0, 2)
	if err != nil {
		return 0, err
	}
	defer t.Close()
	return p.p99(2, p.run.length(time.Minute, time.Second), func() (time.Duration, error) {
		if err := t.write(ctx, partitions); err != nil {
			return 0, err
		}
		return timed(time.Now(), func() error { return t.EndTransaction(ctx, kgo.TryCommit) })
	})
}

// p99 repeats a measurement for so long, after some that warm up.
func (p *peer) p99(warmUps int, length time.Duration, once func() (time.Duration, error)) (float64, error) {
	var all latencies
	for until := time.Now(); len(all) <= warmUps || time.Now().Before(until); {
		took, err := once()
		if err != nil {
			return 0, err
		}
		if all = append(all, took); len(all) == warmUps {
			until = time.Now().Add(length)
		}
	}
	all = all[warmUps:]
	p.run.note(fmt.Sprintf("%s, p50 of %s", p.name, number(len(all))), all.quantile(0.5), " ms")
	return all.quantile(0.99), nil
}

func largeTransactions(ctx context.Context, p *peer) (float64, error) {
	p.run.setting("Kafka's ProducerPerformance with `" + strings.Join(largeBatches, " ") + "`, after a run that warms up the brokers")
	if _, err := p.producerPerformance(ctx, "warm-up", size(p.run, 200.0, 5), largeBatches, time.Second); err != nil {
		return 0, err
	}
	result, err := p.producerPerformance(ctx, "large", size(p.run, 1000.0, 20), largeBatches, time.Second)
	if p.bucket != nil {
		p.run.withRequests(result.phase)
	}
	return result.rate, err
}
