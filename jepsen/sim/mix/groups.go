package mix

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/jepsen/groups"
	"github.com/cpnode/cpnode/jepsen/shares"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/must"
)

// memberLife is how long a member stays on average, while the faults come.
const memberLife = 5 * time.Second

func (a *actor) consumeInClassicGroup(ctx context.Context) {
	balancer := oneOf(a.random, kgo.RangeBalancer, kgo.CooperativeStickyBalancer)
	a.consumeInGroup(ctx, "classic", func(m *actor) []kgo.Opt { return []kgo.Opt{kgo.Balancers(balancer()), m.release()} })
}

func (a *actor) consumeInConsumerGroup(ctx context.Context) {
	a.consumeInGroup(ctx, "consumer", func(m *actor) []kgo.Opt {
		return []kgo.Opt{kgo.ServerSideBalancer(), kgo.Balancers(oneOf(m.random, kgo.RangeBalancer, kgo.StickyBalancer)())}
	})
}

// consumeInGroup has members come and go. Each commits what it has got, so a wrong offset of the group leaves records undelivered.
func (a *actor) consumeInGroup(ctx context.Context, group string, protocol func(*actor) []kgo.Opt) {
	group += a.suffix
	au := newAudience()
	a.serve(ctx, au, a.plan.GroupSize, func(m *actor, ctx context.Context) {
		isStatic := m.chance(30)
		for ctx.Err() == nil {
			options := append(m.consumerOptions(true), protocol(m)...)
			options = append(options, m.library(), kgo.ConsumerGroup(group), kgo.DisableAutoCommit(),
				kgo.SessionTimeout(groups.Timing.SessionTimeout), kgo.RebalanceTimeout(groups.Timing.SessionTimeout),
				kgo.HeartbeatInterval(groups.Timing.HeartbeatInterval))
			if isStatic {
				options = append(options, kgo.InstanceID(m.name), kgo.MaxVersions(kversion.Stable()))
			}
			m.liveAsMember(ctx, options, func(ctx context.Context, client *kgo.Client) { m.pollAndCommit(ctx, client, au) })
		}
	})
	insist(ctx, "the offsets of group "+group, func(ctx context.Context) {
		must.Get(a.admin.FetchOffsets(ctx, group)).Each(func(committed kadm.OffsetResponse) {
			must.Hold(committed.Topic != "", "the library has no name for the topic of %+v", committed)
			p := a.sharedPartition(committed.Topic, committed.Partition)
			if end := a.listEnd(ctx, p, false); committed.At > end {
				a.observer.Fail("a group is ahead of its log: %s is at %d of %s, which ends at %d", group, committed.At, p, end)
			}
		})
	})
}

// liveAsMember polls with a new client for some seconds.
func (a *actor) liveAsMember(ctx context.Context, options []kgo.Opt, poll func(context.Context, *kgo.Client)) {
	client, closeClient := a.connect(options...)
	defer closeClient()
	if a.busy.Err() == nil {
		var leave func()
		ctx, leave = context.WithTimeout(ctx, time.Second+a.upTo(2*memberLife))
		defer leave()
	}
	for ctx.Err() == nil {
		poll(ctx, client)
		time.Sleep(a.upTo(300 * time.Millisecond))
	}
}

func (a *actor) pollAndCommit(ctx context.Context, client *kgo.Client, au *audience) {
	fetches := client.PollFetches(ctx)
	fetches.EachPartition(func(fetched kgo.FetchTopicPartition) {
		if len(fetched.Records) > 0 {
			p := a.sharedPartition(fetched.Topic, fetched.Partition)
			a.takePoll(au, p, a.newRead(p, fetched.Records[0].Offset, true), &fetched.FetchPartition)
		}
	})
	_ = client.CommitRecords(ctx, fetches.Records()...) // or else the records come again
}

// consumeInShareGroup has members of franz-go accept most records, and release some.
func (a *actor) consumeInShareGroup(ctx context.Context) {
	group := "share" + a.suffix
	insist(ctx, "the config of a share group", func(ctx context.Context) {
		config := map[string]string{ops.ShareAutoOffsetReset: "earliest", ops.ShareIsolationLevel: "read_committed"}
		must.Get(a.control.PutGroupConfig(ctx, &ops.PutGroupConfigRequest{GroupID: group, Config: config}))
	})
	au := newAudience()
	a.serve(ctx, au, a.plan.GroupSize, func(m *actor, ctx context.Context) {
		for ctx.Err() == nil {
			options := []kgo.Opt{
				kgo.ShareGroup(group), kgo.ConsumeTopics(m.sharedNames()...), kgo.FetchMaxWait(300 * time.Millisecond),
				kgo.ShareMaxRecords(oneOf[int32](m.random, 20, 500)),
			}
			if m.chance(50) {
				options = append(options, kgo.ShareMaxRecordsStrict())
			}
			m.liveAsMember(ctx, options, func(ctx context.Context, client *kgo.Client) { m.pollAndAcknowledge(ctx, client, au) })
		}
	})
}

// pollAndAcknowledge gives up some records in their first delivery, after it has finished those around them. They must come again,
// also if their broker fails meanwhile.
func (a *actor) pollAndAcknowledge(ctx context.Context, client *kgo.Client, au *audience) {
	var unfinished []*kgo.Record
	for r := range client.PollFetches(ctx).RecordsAll() {
		w := a.ledger.see(a.name, a.sharedPartition(r.Topic, r.Partition), r, true)
		isFirst := r.DeliveryCount() == 1
		if !isFirst {
			a.observer.Reach(redelivered)
		}
		if w == nil || (isFirst && a.chance(10)) {
			unfinished = append(unfinished, r)
			continue
		}
		au.add(w.id)
		r.Ack(kgo.AckAccept)
	}
	if len(unfinished) > 0 {
		_ = client.FlushAcks(ctx) // or else those records come again
		sleep.For(a.busy, a.upTo(shares.Limits.LockDuration))
		client.MarkAcks(kgo.AckRelease, unfinished...)
	}
}
