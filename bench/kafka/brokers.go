package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/server/localcluster"
)

// brokersWithoutDisks compares three nodes and three brokers with three nodes that are brokers too, and then shows what
// brokers and consumers cost the leader.
func brokersWithoutDisks(ctx context.Context, r *run) error {
	var together, apart layoutResult
	r.describe("three nodes that are brokers too")
	if err := r.onCpnode(ctx, together.measure); err != nil {
		return err
	}
	r.describe("three nodes, and three stateless brokers")
	err := r.onNodes(ctx, withoutKafkaPorts, func(ctx context.Context, p *peer) error {
		if err := p.growTo(ctx, len(zones)); err != nil {
			return err
		}
		return apart.measure(ctx, p)
	})
	if err != nil {
		return err
	}
	r.describe("stateless brokers against those of nodes")
	r.atLeast("produced for the same CPU", ratio(apart.produce, together.produce), 0.8, " times")
	r.atLeast("fetched for the same CPU", ratio(apart.fetch, together.fetch), 0.8, " times")
	r.atLeast("produced and fetched through the log for the same CPU", ratio(apart.throughLog, together.throughLog), 0.8, " times")
	r.atMost("delivery p50, more by", apart.deliveryP50-together.deliveryP50, 5, " ms")
	return r.onNodes(ctx, withoutKafkaPorts, leaderCost)
}

func withoutKafkaPorts(p *peer) {
	for _, n := range p.cluster.Nodes {
		n.KafkaAddr = ""
	}
	p.addrs = nil
}

// brokerZones continues zones: each of so many brokers has its own, so that a client can choose it.
func brokerZones(brokers int) (all []string) {
	for i := range brokers {
		all = append(all, string(rune('a'+i)))
	}
	return all
}

// growTo starts stateless brokers, all at once, until there are so many.
func (p *peer) growTo(ctx context.Context, brokers int) error {
	return p.addBrokers(ctx, brokerZones(brokers)[len(p.brokers):])
}

// addBrokers starts a stateless broker in each of these zones, all at once.
func (p *peer) addBrokers(ctx context.Context, in []string) error {
	for _, zone := range in {
		p.brokersAdded++
		b, err := p.cluster.AddBroker(fmt.Sprint("broker-", zone, p.brokersAdded))
		if err != nil {
			return err
		}
		if p.adjustBroker != nil {
			p.adjustBroker(b, zone)
		}
		if err := errors.Join(p.equip(b, zone), b.Start()); err != nil {
			return err
		}
		p.brokers, p.addrs = append(p.brokers, b), append(p.addrs, b.KafkaAddr)
	}
	for _, b := range p.brokers {
		if err := b.AwaitReady(ctx); err != nil {
			return err
		}
	}
	p.watchNodes()
	return p.awaitMetadata(ctx)
}

// layoutResult is what is compared between brokers with and without a node.
type layoutResult struct {
	produce, fetch, throughLog float64 // MB for a second of the CPU of all processes
	deliveryP50                float64 // ms
}

func (result *layoutResult) measure(ctx context.Context, p *peer) error {
	for _, step := range []measure{reportReady, result.measureDelivery, result.measureBucket, result.measureLog, growPartitions, reportReady} {
		if err := step(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// phaseName tells the profiles of the layouts apart.
func (p *peer) phaseName(name string) string { return fmt.Sprint(name, "-", len(p.brokers)) }

func (result *layoutResult) measureDelivery(ctx context.Context, p *peer) error {
	r := p.run
	l, err := p.live(ctx, everyZone(), zones...)
	if err != nil {
		return err
	}
	defer l.close()
	f, err := l.warmFlow(ctx, p.phaseName("small"), smallRate, time.Second, r.length(6*time.Second, time.Second))
	if err != nil {
		return err
	}
	result.deliveryP50 = f.delivery.quantile(0.5)
	r.withRequests(f.phase).noteLatency(fmt.Sprintf("%d records a second, delivery", smallRate), f.delivery)
	r.reportArrivals(f.flow)
	return nil
}

// measureBucket writes at every broker, and then reads all of it at each.
func (result *layoutResult) measureBucket(ctx context.Context, p *peer) error {
	r := p.run
	l, err := p.live(ctx, streamConfig{partitions: 100, route: viaBucket, producers: zones, settings: []clientSetting{linger(100 * time.Millisecond)}})
	if err != nil {
		return err
	}
	defer l.close()
	written, err := l.warmFlow(ctx, p.phaseName("produce"), recordsIn(size(r, 60.0, 5)), time.Second, r.length(7*time.Second, time.Second))
	if err != nil {
		return err
	}
	read, err := p.measure(ctx, p.phaseName("fetch"), func() (err error) {
		for _, zone := range zones {
			err = errors.Join(err, l.verify(ctx, zone, l.partitions))
		}
		return err
	})
	if err != nil {
		return err
	}
	result.produce, result.fetch = written.efficiency(int64(len(written.produce))), read.efficiency(l.sent*int64(len(zones)))
	r.withRequests(written.phase).note("produced for a second of CPU", result.produce, " MB")
	r.withRequests(read).note("fetched for a second of CPU", result.fetch, " MB")
	return nil
}

// measureLog reads at the tail, where the records are still inline.
func (result *layoutResult) measureLog(ctx context.Context, p *peer) error {
	r := p.run
	l, err := p.live(ctx, streamConfig{partitions: 10, route: viaLog, producers: zones}, "b")
	if err != nil {
		return err
	}
	defer l.close()
	f, err := l.warmFlow(ctx, p.phaseName("low"), recordsIn(size(r, lowRate, 1.0)), time.Second, r.length(6*time.Second, time.Second))
	if err != nil {
		return err
	}
	result.throughLog = f.efficiency(int64(len(f.delivery)))
	r.withRequests(f.phase).note("produced and fetched for a second of CPU, "+viaLog.String(), result.throughLog, " MB")
	r.reportLogShare(f.counters)
	r.reportArrivals(f.flow)
	return nil
}

// growPartitions adds a large topic, with a record in each partition.
func growPartitions(ctx context.Context, p *peer) error {
	s, err := p.stream(ctx, streamConfig{partitions: size(p.run, 10_000, 100), route: viaBucket, producers: zones[:1]})
	if err != nil {
		return err
	}
	defer s.closeProducers()
	return s.warmUp(ctx)
}

// reportReady times a broker from the start of its process: one without disks, or else a follower.
func reportReady(ctx context.Context, p *peer) error {
	const starts = 3
	leader, err := p.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	candidates := p.brokers
	if len(candidates) == 0 {
		candidates = p.cluster.Others(leader)
	}
	var longest time.Duration
	for range starts {
		took, err := timeRestart(ctx, candidates[0])
		if err != nil {
			return err
		}
		longest = max(longest, took)
	}
	figure := fmt.Sprintf("ready with %s partitions, the longest of %d starts", number(p.partitions), starts)
	if len(p.brokers) > 0 {
		p.run.atMost(figure, longest.Seconds(), 1, " s")
	} else {
		p.run.note(figure, longest.Seconds(), " s")
	}
	p.watchNodes()
	return p.awaitMetadata(ctx)
}

func timeRestart(ctx context.Context, n *localcluster.Node) (time.Duration, error) {
	if err := n.Stop(); err != nil {
		return 0, err
	}
	return timed(time.Now(), func() error { return errors.Join(n.Start(), n.AwaitReady(ctx)) })
}
