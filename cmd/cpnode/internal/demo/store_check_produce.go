package demo

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/server/localcluster"
)

const (
	checkRecordBytes = 1000
	// producerBuffer holds a producer back if the store takes less than it sends.
	producerBuffer = 8 << 20
	paceInterval   = 5 * time.Millisecond
)

var errUnacknowledged = errors.New("records were not acknowledged within " + localcluster.Patience.String())

// position is where a record is in its topic.
type position struct {
	partition int32
	offset    int64
}

// ledger has the number of the record at each position.
type ledger map[position]uint64

// checkTopic is a topic whose records follow from their numbers, so that every byte can be verified.
type checkTopic struct {
	name       string
	partitions int32
	keys       uint64 // how many different ones there are; 0 gives each record its own
	brokers    []string

	mu        sync.Mutex
	acked     ledger
	latencies []time.Duration
}

// record has a random value, so that no compression spares the store.
func (t *checkTopic) record(number uint64) *kgo.Record {
	key := t.keyOf(number)
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], number)
	value := make([]byte, checkRecordBytes)
	_, _ = rand.NewChaCha8(seed).Read(value) // it never fails
	binary.BigEndian.PutUint64(value, number)
	return &kgo.Record{Topic: t.name, Partition: int32(key % uint64(t.partitions)), Key: strconv.AppendUint(nil, key, 10), Value: value}
}

func (t *checkTopic) keyOf(number uint64) uint64 {
	if t.keys == 0 {
		return number
	}
	return number % t.keys
}

// rate is the bytes per second of all acknowledged records in this time.
func (t *checkTopic) rate(took time.Duration) int64 {
	return int64(float64(len(t.acked)*checkRecordBytes) / took.Seconds())
}

func (t *checkTopic) client(zone int, options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options,
		kgo.SeedBrokers(t.brokers[zone]), kgo.ClientID("diskless_az="+checkZones[zone]), kgo.MetadataMinAge(100*time.Millisecond))...)
}

func (t *checkTopic) create(ctx context.Context, configs map[string]*string) error {
	c, err := t.client(0)
	if err != nil {
		return err
	}
	defer c.Close()
	t.acked = ledger{}
	_, err = kadm.NewClient(c).CreateTopic(ctx, t.partitions, -1, configs, t.name)
	return err
}

// produceFor has a producer in each zone write its share of a rate, and returns the latency of every record.
func (t *checkTopic) produceFor(ctx context.Context, duration time.Duration, bytesPerSecond float64) ([]time.Duration, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, duration+localcluster.Patience, errUnacknowledged)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	began := time.Now()
	for zone := range checkZones {
		group.Go(func() error {
			return t.produce(ctx, zone, func(send func(uint64)) {
				for number := uint64(zone); ctx.Err() == nil && time.Since(began) < duration; {
					if float64(number*checkRecordBytes) > time.Since(began).Seconds()*bytesPerSecond {
						sleep.For(ctx, paceInterval)
						continue
					}
					send(number)
					number += uint64(len(checkZones))
				}
			})
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	if len(t.latencies) == 0 {
		return nil, errors.New("no record was produced")
	}
	return t.latencies, nil
}

// produceAll writes the records up to count in order.
func (t *checkTopic) produceAll(ctx context.Context, count uint64) error {
	ctx, cancel := context.WithTimeoutCause(ctx, localcluster.Patience, errUnacknowledged)
	defer cancel()
	return t.produce(ctx, 0, func(send func(uint64)) {
		for number := range count {
			send(number)
		}
	})
}

// produce sends the records that write names, and waits until all are acknowledged.
func (t *checkTopic) produce(ctx context.Context, zone int, write func(send func(number uint64))) error {
	c, err := t.client(zone, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxBufferedBytes(producerBuffer), kgo.UnknownTopicRetries(-1))
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	write(func(number uint64) {
		record, sent := t.record(number), time.Now()
		c.Produce(ctx, record, func(r *kgo.Record, err error) {
			if err == nil {
				err = t.acknowledge(position{r.Partition, r.Offset}, number, time.Since(sent))
			}
			if err != nil {
				fail(err)
			}
		})
	})
	err = c.Flush(ctx)
	return cmp.Or(context.Cause(ctx), err)
}

func (t *checkTopic) acknowledge(at position, number uint64, latency time.Duration) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, taken := t.acked[at]; taken {
		return fmt.Errorf("offset %d of partition %d was given to two records", at.offset, at.partition)
	}
	t.acked[at] = number
	t.latencies = append(t.latencies, latency)
	return nil
}

// lastVersions is what compaction must leave of the records of produceAll.
func (t *checkTopic) lastVersions() ledger {
	kept := ledger{}
	for at, number := range t.acked {
		if number+t.keys >= uint64(len(t.acked)) {
			kept[at] = number
		}
	}
	return kept
}
