package kafka

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// everyZone is a stream with a producer at each broker, which sends each record at once.
func everyZone(settings ...clientSetting) streamConfig {
	return streamConfig{partitions: len(zones), producers: zones, settings: append(settings, linger(0))}
}

func smallWrites(ctx context.Context, r *run) error {
	r.describe("%d records a second, written and read at every broker", smallRate)
	return r.onBoth(ctx, small)
}

func smallBesideLarge(ctx context.Context, r *run) error {
	r.describe("%d records a second, beside three of 1 MB a second for another topic", smallRate)
	return r.onBoth(ctx, func(ctx context.Context, p *peer) error {
		topic, err := p.createTopic(ctx, len(zones), byDefault)
		if err != nil {
			return err
		}
		writing, stop := context.WithCancel(ctx)
		defer stop()
		var writers errgroup.Group
		for _, zone := range zones {
			c, err := p.client(zone, kgo.DefaultProduceTopic(topic.Topic), kgo.ProducerBatchMaxBytes(1<<20), kgo.ProducerBatchCompression(kgo.NoCompression()))
			if err != nil {
				return err
			}
			writers.Go(func() (err error) {
				for value, ticks := make([]byte, mega), time.Tick(time.Second); err == nil && writing.Err() == nil; <-ticks {
					err = c.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr()
				}
				return err
			})
		}
		err = small(ctx, p)
		stop()
		return errors.Join(err, writers.Wait())
	})
}

// small is the latency of few records, beside that of commits without bytes.
func small(ctx context.Context, p *peer) error {
	r, length := p.run, p.run.length(90*time.Second, 2*time.Second)
	l, err := p.live(ctx, everyZone(), zones...)
	if err != nil {
		return err
	}
	var committer errgroup.Group
	var plain latencies
	if p.cluster != nil {
		committer.Go(func() (err error) { plain, err = p.plainCommits(ctx, length); return err })
	}
	f, err := l.flow(ctx, "live", smallRate, length)
	if err = errors.Join(err, committer.Wait()); err != nil {
		return err
	}
	if p.cluster != nil {
		r.withRequests(f.phase).note("PUTs a minute", float64(f.Puts)/f.took.Minutes(), "")
		r.noteLatency("commit without bytes", plain)
	}
	r.noteLatency(p.name+", produce", f.produce)
	r.noteLatency(p.name+", delivery", f.delivery)
	r.reportArrivals(f)
	return nil
}

// plainCommits commits files over HTTP, at each node in turn. Like records, they do not wait for each other.
func (p *peer) plainCommits(ctx context.Context, length time.Duration) (took latencies, err error) {
	const interval = 50 * time.Millisecond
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
	took = make(latencies, length/interval)
	for i := range took {
		sleep.For(ctx, time.Duration(i)*interval+rand.N(interval)-time.Since(began))
		commits.Go(func() error {
			sent := time.Now()
			_, err := clients[i%len(clients)].CommitFile(ctx, &ops.CommitFileRequest{ObjectKey: fmt.Sprint("plain/", i), FileSize: recordBytes,
				Batches: []ops.CommitBatch{ops.PlainBatch(id, 0, 1).At(0, recordBytes)}})
			took[i] = time.Since(sent)
			return err
		})
	}
	return took, commits.Wait()
}

// traffic measures each rate on a new cluster, with inline writes and without.
func traffic(ctx context.Context, r *run) error {
	for _, rate := range size(r, []int64{10, 100, 1000, 3000}, []int64{100}) {
		for _, route := range []route{byDefault, viaBucket} {
			r.describe("%s KiB/s, %s", number(rate), route)
			err := r.onCpnode(ctx, func(ctx context.Context, p *peer) error { return trafficAt(ctx, p, rate, route) })
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func trafficAt(ctx context.Context, p *peer, rate int64, route route) error {
	r, config := p.run, everyZone()
	config.route = route
	l, err := p.live(ctx, config)
	if err != nil {
		return err
	}
	f, err := l.flow(ctx, fmt.Sprint(string(route), "-", rate), rate, r.length(70*time.Second, time.Second))
	if err != nil {
		return err
	}
	r.withRequests(f.phase).noteLatency("produce", f.produce)
	r.note("PUTs a minute", float64(f.Puts)/f.took.Minutes(), "")
	r.note("disk of a node", float64(f.diskBytes())/1e3/f.took.Seconds()/float64(len(p.pids)), " KB/s")
	return l.verify(ctx, "b", l.partitions)
}
