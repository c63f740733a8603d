package kafka

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// heartbeatInterval is the default of both peers.
const heartbeatInterval = 5 * time.Second

// groupFigures are those of one peer.
type groupFigures struct {
	unownedMs, cpuPercent, stableSeconds float64
	writes                               float64 // of groups, while members are steady
}

// groupBench is one peer's turn.
type groupBench struct {
	*peer
	admin *kadm.Client
	groupFigures
}

// consumerGroups measures groups of the consumer protocol (KIP-848).
func consumerGroups(ctx context.Context, r *run) error {
	steady, together := size(r, 10_000, 200), size(r, 1000, 20)
	var all []groupFigures
	err := r.onBoth(ctx, func(ctx context.Context, p *peer) error {
		client, err := p.client(anyZone)
		if err != nil {
			return err
		}
		b := &groupBench{peer: p, admin: kadm.NewClient(client)}
		if err := errors.Join(b.oneJoins(ctx), b.steady(ctx, steady)); err != nil {
			return err
		}
		if b.stableSeconds, _, err = b.startTogether(ctx, together, 10*together); err == nil && p.cluster != nil {
			err = b.largeAssignment(ctx, together, 100*together)
		}
		all = append(all, b.groupFigures)
		return err
	})
	if err != nil {
		return err
	}
	compare := func(figure, unit string, limit float64, of func(groupFigures) float64) {
		r.note("cpnode, "+figure, of(all[0]), unit)
		if len(all) > 1 {
			r.note("Apache Kafka, "+figure, of(all[1]), unit)
			r.atMost("cpnode over Apache Kafka", ratio(of(all[0]), of(all[1])), limit, "")
		}
	}
	r.describe("one joins 10 members")
	compare("median time without an owner", " ms", 0.25, func(f groupFigures) float64 { return f.unownedMs })
	r.describe("%s members over %s partitions start together", number(together), number(10*together))
	compare("until stable", " s", 1, func(f groupFigures) float64 { return f.stableSeconds })
	r.describe("%s steady members", number(steady))
	compare("brokers' CPU", " % of a core", 0.5, func(f groupFigures) float64 { return f.cpuPercent })
	r.atMost("log entries of groups", all[0].writes, 0, "")
	return nil
}

// wideTopics have one replica each, because three brokers of Apache Kafka share one machine.
func (b *groupBench) wideTopics(ctx context.Context, partitions int) (names []string, _ error) {
	const most = 1000
	for ; partitions > 0; partitions -= most {
		b.topics++
		names = append(names, fmt.Sprint("topic-", b.topics))
		if _, err := b.admin.CreateTopic(ctx, int32(min(partitions, most)), 1, nil, names[len(names)-1]); err != nil {
			return nil, err
		}
		if err := b.awaitMetadata(ctx, names[len(names)-1]); err != nil {
			return nil, err
		}
	}
	return names, nil
}

// stableGroups starts groups on one topic, with their members' heartbeats spread over the interval.
func (b *groupBench) stableGroups(ctx context.Context, count, members int) (groups []*consumerGroup, _ error) {
	const partitions = 110
	topics, err := b.wideTopics(ctx, partitions)
	for i := 0; i < count && err == nil; i++ {
		var g *consumerGroup
		g, err = b.newGroup(ctx, b.admin, topics, partitions)
		groups = append(groups, g)
	}
	if err != nil {
		return nil, err
	}
	for _, g := range groups {
		for range members {
			g.join(rand.N(heartbeatInterval))
		}
	}
	return groups, eachGroup(groups, (*consumerGroup).awaitStable)
}

func eachGroup(groups []*consumerGroup, do func(*consumerGroup) error) (err error) {
	for i := 0; i < len(groups) && err == nil; i++ {
		err = do(groups[i])
	}
	return err
}

func (b *groupBench) oneJoins(ctx context.Context) error {
	groups, err := b.stableGroups(ctx, size(b.run, 20, 2), 10)
	if err != nil {
		return err
	}
	for _, g := range groups {
		g.drain()
		g.join(rand.N(heartbeatInterval))
	}
	var all latencies
	err = eachGroup(groups, func(g *consumerGroup) error {
		err := g.awaitStable()
		unowned, _ := g.drain()
		all = append(all, unowned...)
		return errors.Join(err, g.close())
	})
	b.unownedMs = all.quantile(0.5)
	return err
}

func (b *groupBench) steady(ctx context.Context, members int) error {
	const perGroup, written = 100, `cpnode_requests_total{operation="put-group",outcome="OK"}`
	groups, err := b.stableGroups(ctx, members/perGroup, perGroup)
	if err != nil {
		return err
	}
	writes := func() (n float64) {
		if b.cluster != nil && err == nil {
			n, err = scrape(ctx, b.cluster.Nodes, written)
		}
		return n
	}
	sleep.For(ctx, size(b.run, 45*time.Second, time.Second)) // a JVM compiles, and the members of oneJoins time out
	before := writes()
	measured, failed := b.measure(ctx, "steady", func() error { return sleep.For(ctx, b.run.length(20*time.Second, time.Second)) })
	b.cpuPercent, b.writes = measured.cpuPercent(), writes()-before
	return errors.Join(err, failed, eachGroup(groups, (*consumerGroup).close))
}

// startTogether also returns how long the heartbeats of another group of the same coordinator took meanwhile.
func (b *groupBench) startTogether(ctx context.Context, members, partitions int) (seconds float64, beside latencies, _ error) {
	topics, err := b.wideTopics(ctx, partitions)
	if err != nil {
		return 0, nil, err
	}
	g, err := b.newGroup(ctx, b.admin, topics, partitions)
	var other *consumerGroup
	for err == nil && (other == nil || other.addr != g.addr) {
		other, err = b.newGroup(ctx, b.admin, topics[:1], min(partitions, 1000))
	}
	if err != nil {
		return 0, nil, err
	}
	other.interval = 100 * time.Millisecond // for enough samples in a short time
	for range 10 {
		other.join(rand.N(other.interval))
	}
	if err := other.awaitStable(); err != nil {
		return 0, nil, err
	}
	other.drain()
	measured, err := b.measure(ctx, fmt.Sprint("start-", partitions), func() error {
		for range members {
			g.join(0)
		}
		return g.awaitStable()
	})
	_, beside = other.drain()
	return measured.took.Seconds(), beside, errors.Join(err, g.close(), other.close())
}

// largeAssignment has more partitions than three brokers of Apache Kafka hold on one machine.
func (b *groupBench) largeAssignment(ctx context.Context, members, partitions int) error {
	seconds, beside, err := b.startTogether(ctx, members, partitions)
	if err == nil {
		b.run.describe("%s members over %s partitions start together", number(members), number(partitions))
		b.run.note("until stable", seconds, " s")
		b.run.noteLatency("heartbeats of another group meanwhile", beside)
	}
	return err
}
