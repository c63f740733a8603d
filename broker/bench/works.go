package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// work is one thing that is measured.
type work struct {
	name, says string
	measure    measure
}

type measure func(ctx context.Context, p *peer, length time.Duration, note note) error

// soon has cpnode commit every 5 ms: with the usual 250 ms a producer with small batches waits for
// answers most of the time.
func soon(m measure) measure { return restarted(m, "--produce.commit.interval.ms", "5") }

// fresh is for what memory that was used before would hide.
func fresh(m measure) measure { return restarted(m) }

// restarted measures cpnode after a restart with these flags.
func restarted(m measure, flags ...string) measure {
	return func(ctx context.Context, p *peer, length time.Duration, note note) (err error) {
		if p.cluster == nil {
			return m(ctx, p, length, note)
		}
		if err := p.restart(ctx, flags...); err != nil {
			return err
		}
		return errors.Join(m(ctx, p, length, note), p.dropTopics(ctx), p.restart(ctx))
	}
}

// ours is for what Apache Kafka has nothing like.
func ours(m measure) measure {
	return func(ctx context.Context, p *peer, length time.Duration, note note) error {
		if p.cluster == nil {
			return nil
		}
		return m(ctx, p, length, note)
	}
}

// afar measures cpnode on a new cluster with these flags, whose object store is slow.
func afar(m measure, flags ...string) measure {
	return func(ctx context.Context, p *peer, length time.Duration, note note) error {
		if p.cluster == nil {
			return m(ctx, p, length, note)
		}
		far, err := startFar(ctx, filepath.Dir(p.cluster.Nodes[0].Dir), flags...)
		if far != nil {
			defer far.stop()
		}
		if err != nil {
			return err
		}
		return m(ctx, far, length, note)
	}
}

// long is what the names of works begin with that are measured only when they are named.
const long = "long-"

// works are all, in the order of the table. Latency comes first: what deletes the records of the others works beside it.
var works = []work{
	{"latency", "100 records a second", soon(latency)},
	{"produce", "produce, the Java client's defaults", soon(written{partitions: 10, recordBytes: 1 << 10, like: javaDefaults}.measure)},
	{"produce-large", "produce, large batches", written{partitions: 10, recordBytes: 1 << 10, like: largeBatches}.measure},
	{"produce-small", "produce, large batches, 100 bytes a record", written{partitions: 10, recordBytes: 100, like: largeBatches}.measure},
	{"produce-wide", "produce, large batches, 1,000 partitions", written{partitions: 1000, recordBytes: 1 << 10, like: largeBatches}.measure},
	{"consume", "consume from the beginning", consume},
	{"delivery", "from produce to consume, 100 records a second, puts of 100 ms, gets of 30 ms", ours(afar(delivery))},
	{"commits", "1,000 consumers commit 10 partitions each 5 s", commitOffsets},
	{"idle", "10,000 idle connections", fresh(idleConnections)},
	{"metadata", "metadata of 100,000 partitions", ours(describeMany)},
	{long + "merge", "300,000 commits of 1 KiB to one partition", restarted(ours(merge), "--produce.commit.interval.ms", "0", "--produce.inline.max.bytes", "0")},
	{long + "small", "100 records of 1 KiB a second, puts of 100 ms", afar(small)},
	{long + "small-beside-large", "the same while others write records of 1 MB", afar(besideLarge(small))},
	{long + "ramp", "from 10 KB/s to 50 MB/s and back, puts of 100 ms", ours(afar(ramp))},
	{long + "outage", "the bucket is away until the bound of inline bytes is reached", ours(outage)},
	{long + "traffic", "latency, puts and disk against traffic, puts of 100 ms", ours(traffic)},
}

// producer is how a client gathers records.
type producer struct {
	batchBytes, bufferBytes int
	linger                  time.Duration
}

var (
	// javaDefaults are batch.size, buffer.memory and linger.ms of Kafka's own client.
	javaDefaults = producer{batchBytes: 16 << 10, bufferBytes: 32 << 20, linger: 5 * time.Millisecond}
	// largeBatches are what docs/kafka.md recommends for much data.
	largeBatches = producer{batchBytes: 1 << 20, bufferBytes: 256 << 20, linger: 100 * time.Millisecond}
)

func (p producer) options() []kgo.Opt {
	return []kgo.Opt{
		kgo.ProducerBatchMaxBytes(int32(p.batchBytes)), kgo.MaxBufferedBytes(p.bufferBytes), kgo.MaxBufferedRecords(1 << 30), kgo.ProducerLinger(p.linger),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.UniformBytesPartitioner(p.batchBytes, true, true, nil)),
	}
}

// client waits for new topics: not every broker of Apache Kafka knows them at once.
func (p *peer) client(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(p.addrs...), kgo.UnknownTopicRetries(-1))...)
}

// topic makes a topic for one measurement.
func (p *peer) topic(ctx context.Context, name string, partitions int) (topic string, err error) {
	c, err := p.client()
	if err != nil {
		return "", err
	}
	defer c.Close()
	topic = fmt.Sprintf("%s-%d", name, time.Now().UnixNano())
	p.topics = append(p.topics, topic)
	_, err = kadm.NewClient(c).CreateTopic(ctx, int32(partitions), -1, nil, topic)
	return topic, err
}

// dropTopics ends a measurement, so that its records take no room beside later ones.
func (p *peer) dropTopics(ctx context.Context) error {
	c, err := p.client()
	if err != nil {
		return err
	}
	defer c.Close()
	deleted, err := kadm.NewClient(c).DeleteTopics(ctx, p.topics...)
	p.topics = nil
	return errors.Join(err, deleted.Error())
}

// value is a record's content, for producers that do not compress.
func value(size int) []byte { return []byte(strings.Repeat("0123456789abcdef", size/16+1)[:size]) }
