package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/procstat"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// small is the latency of few records, written and read at every broker, beside that of commits without bytes.
func small(ctx context.Context, p *peer, length time.Duration, note note) error {
	s, err := p.stream(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	var others errgroup.Group
	var plain []time.Duration
	ages, records := make([][]time.Duration, len(zones)), s.sent+int(length/pace)
	for i, zone := range zones {
		others.Go(func() (err error) { ages[i], err = s.read(ctx, zone, records); return err })
	}
	if p.cluster != nil {
		others.Go(func() (err error) { plain, err = p.plainCommits(ctx, length); return err })
	}
	s.write(ctx, int(time.Second/pace), length)
	took, err := s.flush(ctx)
	if err = errors.Join(err, others.Wait()); err != nil {
		return err
	}
	note.quantiles("produce", took)
	for i, zone := range zones {
		note("to consumer "+zone+", p99, ms", quantile(ages[i], 0.99))
	}
	if p.cluster == nil {
		return nil
	}
	note.quantiles("plain commit", plain)
	puts, err := p.puts(ctx)
	note("puts a minute", puts/length.Minutes())
	return err
}

func (n note) quantiles(what string, took []time.Duration) {
	n(what+", p50, ms", quantile(took, 0.5))
	n(what+", p99, ms", quantile(took, 0.99))
}

const plainPace = 50 * time.Millisecond

// plainCommits commits files over HTTP, at each node in turn. Like records, they do not wait for each other.
func (p *peer) plainCommits(ctx context.Context, length time.Duration) (took []time.Duration, err error) {
	var clients []*api.Client
	for _, url := range p.cluster.URLs() {
		c, err := api.NewClient(api.DefaultClientConfig(url))
		if err != nil {
			return nil, err
		}
		defer c.Close()
		clients = append(clients, c)
	}
	id := store.TopicID{0xbe, 15: 1}
	_, err = clients[0].CreateTopics(ctx, &ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: id, TopicName: "plain", NumPartitions: 1}}})
	if err != nil {
		return nil, err
	}
	var commits errgroup.Group
	began := time.Now()
	took = make([]time.Duration, length/plainPace)
	for i := range took {
		sleep.For(ctx, time.Duration(i)*plainPace+rand.N(plainPace)-time.Since(began))
		commits.Go(func() error {
			sent := time.Now()
			_, err := clients[i%len(clients)].CommitFile(ctx, &ops.CommitFileRequest{ObjectKey: fmt.Sprint("plain/", i), FileSize: streamRecord,
				Batches: []ops.CommitBatch{ops.PlainBatch(id, 0, 1).At(0, streamRecord)}})
			took[i] = time.Since(sent)
			return err
		})
	}
	return took, commits.Wait()
}

// besideLarge measures while each broker takes a record of 1 MB a second for another topic.
func besideLarge(m measure) measure {
	return func(ctx context.Context, p *peer, length time.Duration, note note) error {
		if err := p.awaitBrokers(ctx); err != nil {
			return err
		}
		topic, err := p.topic(ctx, "large", len(zones))
		if err != nil {
			return err
		}
		writing, stop := context.WithCancel(ctx)
		var writers errgroup.Group
		for _, zone := range zones {
			writers.Go(func() error {
				c, err := p.client(inZone(zone), kgo.DefaultProduceTopic(topic), kgo.ProducerBatchMaxBytes(1<<20), kgo.ProducerBatchCompression(kgo.NoCompression()))
				if err != nil {
					return err
				}
				defer c.Close()
				for content, ticks := value(1e6), time.Tick(time.Second); err == nil && writing.Err() == nil; <-ticks {
					err = c.ProduceSync(ctx, &kgo.Record{Value: content}).FirstErr()
				}
				return err
			})
		}
		err = m(ctx, p, length, note)
		stop()
		return errors.Join(err, writers.Wait())
	}
}

// traffic measures each rate on a new cluster, with inline writes and without.
func traffic(ctx context.Context, p *peer, length time.Duration, note note) (err error) {
	for _, rate := range []int{10, 100, 1000, 3000} {
		err = errors.Join(err, afar(atRate(rate, "inline"))(ctx, p, length, note),
			afar(atRate(rate, "bucket"), "--produce.inline.max.bytes", "0")(ctx, p, length, note))
	}
	return err
}

func atRate(rate int, way string) measure {
	return func(ctx context.Context, p *peer, length time.Duration, note note) error {
		s, err := p.stream(ctx)
		if err != nil {
			return err
		}
		defer s.close()
		// What is written into the directory that stands for the bucket is not the nodes' own.
		disk := func() (float64, error) {
			used, err := procstat.Of(p.pids...)
			objects, unread := scrape(ctx, p.cluster.Nodes, "cpnode_kafka_object_size_bytes_sum", "cpnode_gatherer_bytes_total", "cpnode_merger_bytes_total")
			return float64(used.Written) - objects, errors.Join(err, unread)
		}
		before, err := disk()
		if err != nil {
			return err
		}
		s.write(ctx, rate, length)
		took, err := s.flush(ctx)
		after, unmeasured := disk()
		puts, uncounted := p.puts(ctx)
		what := fmt.Sprintf("%d KiB/s, %s", rate, way)
		note.quantiles(what, took)
		note(what+", puts a minute", puts/length.Minutes())
		note(what+", disk of a node, KB/s", (after-before)/1e3/length.Seconds()/float64(len(p.pids)))
		return errors.Join(err, unmeasured, uncounted)
	}
}
