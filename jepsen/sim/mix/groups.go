package mix

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/jepsen/groups"
	"github.com/cpnode/cpnode/jepsen/shares"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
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
	isClassic := group == "classic"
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
			if isStatic && isClassic {
				options = append(options, m.rebalanceAfterAddedPartitions())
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

// rebalanceAfterAddedPartitions makes a static member of a classic group request one rebalance after the last write, if partitions were
// added. A static leader that restarts before it has noticed a new partition keeps the old assignment (KIP-814), also on Apache Kafka 4.4.
// No member then reads the new partition until the next rebalance.
func (a *actor) rebalanceAfterAddedPartitions() kgo.Opt {
	hasGrown := func(t *topic) bool { return t.partitions.Load() > t.Partitions }
	var once sync.Once
	return kgo.OnPartitionsAssigned(func(_ context.Context, client *kgo.Client, _ map[string][]int32) {
		once.Do(func() {
			context.AfterFunc(a.settled, func() {
				if slices.ContainsFunc(a.shared, hasGrown) {
					client.ForceRebalance()
				}
			})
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

// consumeInShareGroup has members of franz-go accept most records, and release some. Most groups have a dead-letter topic, and their
// members also give records up.
func (a *actor) consumeInShareGroup(ctx context.Context) {
	group := "share" + a.suffix
	config := map[string]string{groupconfig.ShareAutoOffsetReset.Name: "earliest", groupconfig.ShareIsolationLevel.Name: "read_committed"}
	au := newAudience()
	var letters *deadLetters
	if a.chance(70) {
		letters = a.newDeadLetters(group, au)
		letters.configure(config)
	}
	insist(ctx, "the config of a share group", func(ctx context.Context) {
		must.Get(a.control.PutGroupConfig(ctx, &ops.PutGroupConfigRequest{GroupID: group, Config: config}))
	})
	if letters != nil {
		watching, stop := context.WithCancel(ctx)
		var watcher sync.WaitGroup
		defer watcher.Wait()
		defer stop()
		a.fork("dead letters").run(&watcher, func(w *actor, _ context.Context) { w.watchDeadLetters(watching, letters) })
	}
	a.serve(ctx, au, a.plan.GroupSize, func(m *actor, ctx context.Context) {
		for ctx.Err() == nil {
			options := []kgo.Opt{
				kgo.ShareGroup(group), kgo.ConsumeTopics(m.sharedNames()...), kgo.FetchMaxWait(300 * time.Millisecond),
				kgo.ShareMaxRecords(oneOf[int32](m.random, 20, 500)),
			}
			if m.chance(50) {
				options = append(options, kgo.ShareMaxRecordsStrict())
			}
			m.liveAsMember(ctx, options, func(ctx context.Context, client *kgo.Client) { m.pollAndAcknowledge(ctx, client, au, letters) })
		}
	})
}

// pollAndAcknowledge releases some records after it has finished those around them. They must come again, also if their broker fails
// meanwhile. letters is nil for a group without a dead-letter topic.
func (a *actor) pollAndAcknowledge(ctx context.Context, client *kgo.Client, au *audience, letters *deadLetters) {
	var unfinished []*kgo.Record
	for r := range client.PollFetches(ctx).RecordsAll() {
		p := a.sharedPartition(r.Topic, r.Partition)
		w := a.ledger.see(a.name, p, r, true)
		if r.DeliveryCount() > 1 {
			a.observer.Reach(redelivered)
		}
		status := a.chooseAcknowledgement(w, r, letters != nil)
		if letters != nil {
			letters.note(position{p, r.Offset}, r, status)
		}
		if status == kgo.AckRelease {
			unfinished = append(unfinished, r)
			continue
		}
		if status == kgo.AckAccept {
			au.add(w.id)
		}
		r.Ack(status)
	}
	if len(unfinished) > 0 {
		_ = client.FlushAcks(ctx) // or else those records come again
		sleep.For(a.busy, a.upTo(shares.Limits.LockDuration))
		client.MarkAcks(kgo.AckRelease, unfinished...)
	}
}

// chooseAcknowledgement releases a tenth of the first deliveries. Where records may be given up, it rejects another tenth, and releases
// a few records each time while the faults come.
func (a *actor) chooseAcknowledgement(w *write, r *kgo.Record, mayGiveUp bool) kgo.AckStatus {
	const onePoisonIn = 40
	switch {
	case w == nil || (r.DeliveryCount() == 1 && a.chance(10)):
		return kgo.AckRelease
	case mayGiveUp && w.id%onePoisonIn == 0 && a.busy.Err() == nil:
		return kgo.AckRelease
	case mayGiveUp && a.chance(10):
		return kgo.AckReject
	}
	return kgo.AckAccept
}
