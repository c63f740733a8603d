package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// Both compact at full speed, with a table of 128 MiB, and begin at once.
var (
	unthrottled  = []string{"--compaction.max.bytes.per.second", "0", "--compaction.interval.ms", "200"}
	kafkaCleaner = []string{"PEER_HEAP=768", "PEER_CONF=log.cleaner.dedupe.buffer.size=134217728\nlog.cleaner.backoff.ms=200"}
)

// compactionMemory is the table and 128 MiB.
const compactionMemory = 128 + 128

// onBothCompacting is onBoth with those settings.
func (r *run) onBothCompacting(ctx context.Context, m measure) error {
	r.setting("records of 100 bytes; `compaction.max.bytes.per.second=0`; both look for work every 200 ms, and have a table of 128 MiB")
	if err := r.onCpnode(ctx, m, unthrottled...); err != nil || r.kafka == "" {
		return err
	}
	return r.onKafka(ctx, m, kafkaCleaner...)
}

func compaction(ctx context.Context, r *run) error {
	return r.compareCompaction(ctx, size(r, 10_000_000, 80_000))
}

func compactionLarge(ctx context.Context, r *run) error {
	return r.compareCompaction(ctx, size(r, 100_000_000, 160_000))
}

func (r *run) compareCompaction(ctx context.Context, records int) error {
	keys := records / 10
	r.describe("compacting %s records with %s keys", number(records), number(keys))
	var passes, reads []phase
	err := r.onBothCompacting(ctx, func(ctx context.Context, p *peer) error {
		topic, pass, err := p.fillAndCompact(ctx, records, keys)
		if err != nil {
			return err
		}
		read, err := p.measure(ctx, "read", func() error { return p.readKeyed(ctx, topic, keys) })
		p.withRequests(read).note(p.name+", reading it afterwards", float64(keys)*keyedBytes/mega/read.took.Seconds(), " MB/s")
		passes, reads = append(passes, pass), append(reads, read)
		return err
	})
	if err == nil && len(passes) == 2 {
		r.atMost("time against Apache Kafka's", ratio(passes[0].took, passes[1].took), 1, " times")
		r.atMost("CPU against Apache Kafka's", ratio(passes[0].cpu, passes[1].cpu), 0.5, " times")
		r.atLeast("rate of reading against Apache Kafka's", ratio(reads[1].took, reads[0].took), 1, " times")
	}
	return err
}

// compactionKeys has twenty times the keys that fit into the table.
func compactionKeys(ctx context.Context, r *run) error {
	keys := size(r, 100_000_000, 80_000)
	r.describe("compacting %s keys, a tenth of them written twice", number(keys))
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		topic, _, err := p.fillAndCompact(ctx, keys+keys/10, keys)
		if err != nil {
			return err
		}
		return p.readKeyed(ctx, topic, keys)
	}, unthrottled...)
}

// withRequests is that of the run for cpnode; Apache Kafka has no bucket.
func (p *peer) withRequests(measured phase) *run {
	if p.bucket == nil {
		return p.run
	}
	return p.run.withRequests(measured)
}

// fillAndCompact restarts cpnode in between, so that its memory is that of the pass.
func (p *peer) fillAndCompact(ctx context.Context, records, keys int) (topic string, pass phase, err error) {
	if topic, err = p.heldTopic(ctx, records, keys); err != nil {
		return topic, pass, err
	}
	r := p.run
	if p.cluster != nil {
		if err := p.restart(ctx, unthrottled...); err != nil {
			return topic, pass, err
		}
		r.peakMemory = 0
		p.watchNodes()
	}
	idle := r.peakMemory
	if pass, err = p.measure(ctx, "pass", func() error { return p.compact(ctx, topic, keys) }); err != nil {
		return topic, pass, err
	}
	p.withRequests(pass).note(p.name+", time", pass.took.Seconds(), " s")
	r.note(p.name+", CPU of all brokers", pass.cpu.Seconds(), " s")
	if p.cluster != nil {
		p.watchNodes()
		r.note("cpnode, peak memory of a broker", float64(r.peakMemory)/mebi, " MiB")
		r.atMost("of that, more than before the pass", float64(r.peakMemory-idle)/mebi, compactionMemory, " MiB")
		r.note("cpnode, bytes read for a byte of the log", float64(pass.GetBytes)/float64(records*keyedBytes), "")
	}
	return topic, pass, nil
}

const minLag = "min.compaction.lag.ms"

// heldTopic fills a partition whose minimum lag keeps it from being compacted. One more record makes Apache Kafka roll
// its active segment, which it would not compact.
func (p *peer) heldTopic(ctx context.Context, records, keys int) (string, error) {
	topic, err := p.createTopicWith(ctx, 1, map[string]*string{"cleanup.policy": new("compact"), minLag: new("86400000"), "min.cleanable.dirty.ratio": new("0")})
	if err != nil {
		return "", err
	}
	fill := func() error { return p.fillKeyed(ctx, topic.Topic, records, keys) }
	if p.bucket != nil {
		err = p.withoutLatency(fill)
	} else {
		err = fill()
	}
	if err = errors.Join(err, p.alter(ctx, topic.Topic, "segment.ms", "100"), sleep.For(ctx, time.Second)); err != nil {
		return "", err
	}
	return topic.Topic, p.sendBatches(ctx, topic.Topic, 1, func(int) ([]byte, error) {
		return keyedBatch(1, kgo.NoCompression(), func() uint64 { return uint64(keys) })
	})
}

func (p *peer) alter(ctx context.Context, topic, key, value string) error {
	c, err := p.client(anyZone)
	if err != nil {
		return err
	}
	defer c.Close()
	altered, err := kadm.NewClient(c).AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: key, Value: &value}}, topic)
	if err != nil {
		return err
	}
	return altered[0].Err
}

// compact releases a held topic, and waits until it is compacted.
func (p *peer) compact(ctx context.Context, topic string, keys int) error {
	c, err := p.client(anyZone)
	if err != nil {
		return err
	}
	defer c.Close()
	for err = p.alter(ctx, topic, minLag, "0"); err == nil; err = sleep.For(ctx, 100*time.Millisecond) {
		if done, err := p.isCompacted(ctx, kadm.NewClient(c), topic, keys); done || err != nil {
			return err
		}
	}
	return err
}

// isCompacted goes by the size of all three replicas in Apache Kafka, which may take several passes.
func (p *peer) isCompacted(ctx context.Context, admin *kadm.Client, topic string, keys int) (bool, error) {
	if p.cluster != nil {
		described, err := p.describeTopic(ctx, topic)
		return err == nil && described.Logs[0].CompactedAt != 0, err
	}
	const storedBytes = keyedBytes + 11 // a little above what a record takes in a batch
	dirs, err := admin.DescribeAllLogDirs(ctx, kadm.TopicsSet{topic: {0: {}}})
	largest := int64(0)
	dirs.Each(func(dir kadm.DescribedLogDir) { largest = max(largest, dir.Size()) })
	return largest > 0 && largest <= int64(keys)*storedBytes+1000, err
}

func (p *peer) describeTopic(ctx context.Context, topic string) (*ops.DescribeTopicResponse, error) {
	c, err := api.NewClient(api.DefaultClientConfig(p.cluster.URLs()[0]))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	described, err := c.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: topic}, api.Stale())
	if err == nil && len(described.Logs) == 0 {
		err = fmt.Errorf("describing %s: %s", topic, described.Error)
	}
	return described, err
}

// compactedProduce sends the same batch again and again, whose records the brokers must check for keys.
func compactedProduce(ctx context.Context, r *run) error {
	r.describe("producing lz4 batches of 1 MB to a compacted topic, %d partitions", javaPartitions)
	key := uint64(0)
	batch, err := keyedBatch(keyedPerBatch, kgo.Lz4Compression(), func() uint64 { key++; return key })
	if err != nil {
		return err
	}
	var rates []float64
	err = r.onBoth(ctx, func(ctx context.Context, p *peer) error {
		topic, err := p.createTopicWith(ctx, javaPartitions, map[string]*string{"cleanup.policy": new("compact")})
		send := func(batches int) error {
			return p.sendBatches(ctx, topic.Topic, batches, func(int) ([]byte, error) { return batch, nil })
		}
		if err != nil {
			return err
		}
		if err := send(size(r, 800, 5)); err != nil { // warms up
			return err
		}
		batches := size(r, 3000, 20)
		measured, err := p.measure(ctx, "produce", func() error { return send(batches) })
		rates = append(rates, float64(batches*len(batch))/mega/measured.took.Seconds())
		p.withRequests(measured).note(p.name+", compressed", rates[len(rates)-1], " MB/s")
		return err
	})
	if err == nil && len(rates) == 2 {
		r.atLeast("cpnode against Apache Kafka", rates[0]/rates[1], 1.5, " times")
	}
	return err
}

// smallBesideCompaction measures for less time than the pass takes.
func smallBesideCompaction(ctx context.Context, r *run) error {
	records, length := size(r, 30_000_000, 80_000), r.length(20*time.Second, time.Second)
	r.describe("%d records a second, beside a pass over %s records", smallRate, number(records))
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		topic, err := p.heldTopic(ctx, records, records/10)
		if err != nil {
			return err
		}
		l, err := p.live(ctx, everyZone(), zones...)
		if err != nil {
			return err
		}
		without, err := l.flow(ctx, "without", smallRate, length)
		if err != nil {
			return err
		}
		var pass errgroup.Group
		var took time.Duration
		pass.Go(func() (err error) {
			took, err = timed(time.Now(), func() error { return p.compact(ctx, topic, records/10) })
			return err
		})
		during, err := l.flow(ctx, "during", smallRate, length)
		err = errors.Join(err, pass.Wait())
		r.noteLatency("produce without a pass", without.produce)
		r.withRequests(during.phase).noteLatency(fmt.Sprintf("produce in the first %s of the pass's %s s", number(length.Seconds()), number(took.Seconds())), during.produce)
		r.atMost("p99 during the pass", during.produce.quantile(0.99), maxDisturbedP99, " ms")
		return err
	}, unthrottled...)
}
