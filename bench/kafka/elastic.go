package kafka

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/server/localcluster"
)

const (
	elasticPartitions = 300
	// elasticRate, in MB/s, leaves two cores enough for twelve brokers.
	elasticRate = 3
	// defaultDrainTime is that of broker.drain.ms, which a local cluster would otherwise turn off.
	defaultDrainTime = 7 * time.Second
)

// inTurn returns the zones of so many brokers, the same number in each.
func inTurn(brokers int) []string { return slices.Repeat(zones, brokers/len(zones)) }

// onBrokers measures so many brokers without disks, and a stream that is written in every zone.
func (r *run) onBrokers(ctx context.Context, brokers int, m func(context.Context, *live) error) error {
	adjust := func(p *peer) {
		withoutKafkaPorts(p)
		p.cluster.DrainTime = defaultDrainTime
	}
	return r.onNodes(ctx, adjust, func(ctx context.Context, p *peer) error {
		if err := p.addBrokers(ctx, inTurn(brokers)); err != nil {
			return err
		}
		p.bootstrap = &bootstrap{}
		p.bootstrap.pointTo(p.addrs[0])
		l, err := p.live(ctx, streamConfig{partitions: elasticPartitions, route: viaBucket, producers: zones})
		if err != nil {
			return err
		}
		return m(ctx, l)
	})
}

// scaleReads reads each partition in one zone, as a group does whose members are in all of them.
func scaleReads(ctx context.Context, r *run) error {
	for _, brokers := range size(r, []int{3, 6, 12}, []int{6}) {
		r.describe("%d brokers, %d partitions written and read in three zones", brokers, elasticPartitions)
		if err := r.onBrokers(ctx, brokers, measureDownloads); err != nil {
			return err
		}
	}
	return nil
}

func measureDownloads(ctx context.Context, l *live) error {
	p, r := l.peer, l.peer.run
	for i, zone := range zones {
		var own []int32
		for partition := i; partition < l.partitions; partition += len(zones) {
			own = append(own, int32(partition))
		}
		c, err := l.consumeOnly(ctx, zone, own)
		if err != nil {
			return err
		}
		l.consumers = append(l.consumers, c)
	}
	f, err := l.flow(ctx, "tail", recordsIn(elasticRate), r.length(8*time.Second, time.Second))
	if err != nil {
		return err
	}
	var downloads []float64
	for _, b := range p.brokers {
		bytes, err := scrape(ctx, []*localcluster.Node{b}, "cpnode_kafka_object_get_bytes_total")
		if err != nil {
			return err
		}
		downloads = append(downloads, bytes)
	}
	downloaded, downloadedErr := scrape(ctx, p.brokers, "cpnode_kafka_object_get_bytes_total")
	served, servedErr := scrape(ctx, p.brokers, "cpnode_kafka_fetched_bytes_total")
	written, writtenErr := scrape(ctx, p.brokers, producedSeries)
	r.withRequests(f.phase).atMost("bytes downloaded for a byte served", ratio(downloaded, served), 2.2, "")
	r.atMost("the busiest broker's downloads, of all writes", ratio(slices.Max(downloads), written), 3/float64(len(p.brokers)), "")
	r.reportArrivals(f)
	return errors.Join(downloadedErr, servedErr, writtenErr)
}

const producedSeries = "cpnode_kafka_produced_bytes_total"

// underLoad writes to the stream while do runs, and returns what its consumers saw.
func (l *live) underLoad(ctx context.Context, do func() error) (f flow, err error) {
	var doing errgroup.Group
	done := make(chan struct{})
	doing.Go(func() error {
		defer close(done)
		return do()
	})
	for running := true; running && ctx.Err() == nil; {
		l.write(ctx, recordsIn(elasticRate), 250*time.Millisecond)
		select {
		case <-done:
			running = false
		default:
		}
	}
	if err := doing.Wait(); err != nil {
		return f, err
	}
	if f.produce, err = l.flush(ctx); err != nil {
		return f, err
	}
	f.delivery, f.missing, err = l.drain(ctx)
	return f, err
}

// joinGroup adds a consumer that is the one member of a group.
func (l *live) joinGroup(ctx context.Context, zone string) error {
	c, err := l.startConsumer(ctx, zone, firstPartitions(l.partitions), kgo.ConsumeTopics(l.topic), kgo.ConsumerGroup("group-"+zone))
	if err != nil {
		return err
	}
	l.consumers = append(l.consumers, c)
	defer c.takeAges()
	return c.awaitAll(ctx)
}

// scaleOut times from the start of the new brokers' processes.
func scaleOut(ctx context.Context, r *run) error {
	const share, limit = 0.8 / 2, time.Minute
	r.describe("from 3 brokers to 6 under idempotent producers")
	return r.onBrokers(ctx, len(zones), func(ctx context.Context, l *live) error {
		var took time.Duration
		_, err := l.underLoad(ctx, func() error {
			sleep.For(ctx, time.Second)
			began := time.Now()
			if err := l.peer.addBrokers(ctx, zones); err != nil {
				return err
			}
			for ; took < limit; took = time.Since(began) {
				if taken, err := l.peer.shareOf(ctx, l.peer.brokers[len(zones):]); err != nil || taken >= share {
					took = time.Since(began)
					return err
				}
			}
			return nil
		})
		r.atMost("until the new ones have had 80 % of their share for a second", took.Seconds(), 10, " s")
		return err
	})
}

// shareOf is what some brokers take of all writes in the next second.
func (p *peer) shareOf(ctx context.Context, some []*localcluster.Node) (float64, error) {
	ownBefore, err1 := scrape(ctx, some, producedSeries)
	allBefore, err2 := scrape(ctx, p.brokers, producedSeries)
	err3 := sleep.For(ctx, time.Second)
	own, err4 := scrape(ctx, some, producedSeries)
	all, err5 := scrape(ctx, p.brokers, producedSeries)
	return ratio(own-ownBefore, all-allBefore), errors.Join(err1, err2, err3, err4, err5)
}

// rollout replaces one broker after the other by one at a new address. A client's error fails the work.
func rollout(ctx context.Context, r *run) error {
	r.describe("a rollout of all 3 brokers to new addresses, under producers and a group in each zone")
	return r.onBrokers(ctx, len(zones), func(ctx context.Context, l *live) error {
		for _, zone := range zones {
			if err := l.joinGroup(ctx, zone); err != nil {
				return err
			}
		}
		f, err := l.underLoad(ctx, func() (err error) {
			for _, zone := range zones {
				err = errors.Join(err, l.peer.replaceOldestBroker(ctx, zone))
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("during the rollout: %w", err)
		}
		var pause time.Duration
		for _, c := range l.consumers {
			pause = max(pause, c.longestPause())
		}
		r.atMost("longest pause of a producer", l.longest.Seconds(), 2, " s")
		r.atMost("longest pause of a consumer", pause.Seconds(), 2, " s")
		r.note("longest delivery of a record", f.delivery.quantile(1), " ms")
		r.reportArrivals(f)
		return nil
	})
}

// replaceOldestBroker adds a broker in a zone, points the bootstrap address to the new broker, and then stops the oldest broker.
func (p *peer) replaceOldestBroker(ctx context.Context, zone string) error {
	if err := p.addBrokers(ctx, []string{zone}); err != nil {
		return err
	}
	p.bootstrap.pointTo(p.addrs[len(p.addrs)-1])
	return p.stopOldestBroker()
}

func (p *peer) stopOldestBroker() error {
	oldest := p.brokers[0]
	p.brokers, p.addrs = p.brokers[1:], p.addrs[1:]
	p.pprofAddrs = slices.Delete(p.pprofAddrs, len(p.cluster.Nodes), len(p.cluster.Nodes)+1)
	p.watchNodes()
	return oldest.Stop()
}
