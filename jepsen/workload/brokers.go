package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	brokers      = 3
	firstBroker  = 2000 // its client id
	switchedLogs = 2    // of each topic
	brokerDiesOf = 0.01 // chance at each look
	cleanChance  = 0.7  // that a broker which comes back has kept its disks
	leaderSeals  = 0.4  // chance at each look: an operator may come first
	flagChance   = 0.5  // a flag that is due is asked for at this look
	earlyChance  = 0.5  // a flag is asked for too early
)

// ensemble is brokers and an operator, who share topics that become diskless one after
// the other. Requests are sent once: what is left undone is seen at the next look.
type ensemble struct {
	operator client
	brokers  [brokers]*broker
	alone    atomic.Int32 // the broker that works while the others are away, or everybody
	tiers    *tiers       // of an ensemble that knows remote storage, else nil

	// Of the latest topic; for the operator alone.
	name    string
	unclean bool // it allows unclean elections

	mu     sync.Mutex
	made   int // topics
	topics []store.TopicID
}

// broker is one broker, as far as the control plane sees it.
type broker struct {
	client
	ensemble    *ensemble
	broker      int32 // its id
	incarnation int

	mu    sync.Mutex
	epoch int64 // -1 while it is not registered
	lives bool  // its last heartbeat was answered, and it is not fenced
}

// newEnsemble makes brokers, whose ids begin with a number, and their operator.
func newEnsemble(w *Workload, first int32) *ensemble {
	e := &ensemble{operator: w.client(firstBroker+int(first), history.GroupSwitch)}
	e.alone.Store(everybody)
	for i := range e.brokers {
		id := first + int32(i)
		e.brokers[i] = &broker{client: w.client(firstBroker+1+int(id), history.GroupSwitch), ensemble: e, broker: id, epoch: -1}
	}
	return e
}

// expect says whether something is so. Where it must be, as nobody else does anything, it is
// written down that it is not.
func (e *ensemble) expect(ok bool, format string, args ...any) bool {
	if !ok && e.tiers != nil {
		e.operator.fail("%s: %s", e.name, fmt.Sprintf(format, args...))
	}
	return ok
}

// start lets all of them work at the same time.
func (e *ensemble) start(ctx context.Context) {
	for _, b := range e.brokers {
		e.operator.load.clients.Go(func() { b.run(ctx) })
	}
	e.operator.load.clients.Go(func() {
		for e.operator.rests(ctx) {
			e.operate(ctx)
		}
	})
}

// describe reads the partitions of the latest topic, nil when there is none.
func (e *ensemble) describe(ctx context.Context, c *client) *ops.DescribePartitionsResponse {
	topic, ok := e.latest()
	if !ok {
		return nil
	}
	if c.insists || !c.chance(staleChance) {
		return send(ctx, c, api.ControlPlane.DescribePartitions, describing(topic))
	}
	ctx, end := c.begin(ctx, writeTimeout)
	defer end()
	return ask(ctx, c, c.anyNode(), &history.Record{Stale: true}, api.ControlPlane.DescribePartitions, describing(topic))
}

func describing(topic store.TopicID) *ops.DescribePartitionsRequest {
	return &ops.DescribePartitionsRequest{Requests: refs(topic, switchedLogs)}
}

func (e *ensemble) latest() (topic store.TopicID, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.topics) == 0 {
		return topic, false
	}
	return e.topics[len(e.topics)-1], true
}

// readAll records what a node holds at the end of all topics.
func (e *ensemble) readAll(ctx context.Context, node target, index uint64) {
	for _, topic := range e.topics {
		must.Hold(ask(ctx, &e.operator, node, final(index), api.ControlPlane.DescribePartitions, describing(topic)) != nil,
			"node %s does not describe topic %s", node.ID, topic)
	}
}

// run works until the run ends.
func (b *broker) run(ctx context.Context) {
	for b.rests(ctx) {
		if alone := b.ensemble.alone.Load(); alone == everybody || alone == b.broker {
			b.step(ctx)
		}
	}
}

// step lets the broker register, say that it lives, do what its partitions need, and now
// and then die.
func (b *broker) step(ctx context.Context) {
	switch epoch, _ := b.state(); {
	case epoch < 0:
		b.register(ctx)
	case b.chance(brokerDiesOf):
		b.set(-1, false)
		b.wait(ctx, time.Duration(b.random.Int64N(int64(time.Second))))
	default:
		b.heartbeat(ctx, epoch)
		b.work(ctx)
	}
}

// state is the epoch of the registration, -1 without one, and whether the broker may serve.
func (b *broker) state() (epoch int64, lives bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.epoch, b.lives
}

func (b *broker) set(epoch int64, lives bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.epoch, b.lives = epoch, lives
}

// register takes the broker's place. An operator fences what was there, who knows that
// it is gone.
func (b *broker) register(ctx context.Context) {
	send(ctx, &b.client, api.ControlPlane.FenceBroker, &ops.FenceBrokerRequest{BrokerID: b.broker})
	b.incarnation++
	answer := send(ctx, &b.client, api.ControlPlane.RegisterBroker, &ops.RegisterBrokerRequest{
		BrokerID: b.broker, IncarnationID: fmt.Sprintf("%d-%d", b.broker, b.incarnation),
		Endpoints: []string{}, CleanShutdown: b.ensemble.tiers != nil || b.chance(cleanChance),
	})
	if answer != nil && answer.Error == ops.None {
		b.set(answer.BrokerEpoch, false)
	}
}

func (b *broker) heartbeat(ctx context.Context, epoch int64) {
	answer := send(ctx, &b.client, api.ControlPlane.BrokerHeartbeat, &ops.BrokerHeartbeatRequest{BrokerID: b.broker, BrokerEpoch: epoch})
	switch {
	case answer == nil:
	case answer.Error == ops.StaleBrokerEpoch:
		b.set(-1, false)
	default:
		known := b.ensemble.expect(answer.Error == ops.None, "heartbeat of broker %d: %s", b.broker, answer.Error)
		b.set(epoch, known && !answer.Fenced)
	}
}

// work does what is due at the partitions that the broker leads.
func (b *broker) work(ctx context.Context) {
	answer := b.ensemble.describe(ctx, &b.client)
	if answer == nil {
		return
	}
	for i := range answer.Responses {
		p := &answer.Responses[i]
		if p.Leader != b.broker {
			continue
		}
		switch p.State {
		case ops.StateSwitchPending:
			if b.chance(leaderSeals) {
				b.seal(ctx, p)
			}
		case ops.StatePrefixWaitingForUpload:
			if b.chance(flagChance) {
				b.flag(ctx, p)
			}
		}
		if !p.State.Diskless() && len(p.ISR) < len(p.Replicas) {
			b.widen(ctx, p)
		}
	}
}

// seal ends the classic log somewhere.
func (b *broker) seal(ctx context.Context, p *ops.DescribedPartition) {
	send(ctx, &b.client, api.ControlPlane.CommitSeal, &ops.CommitSealRequest{Requests: []ops.CommitSeal{{
		TopicID: p.TopicID, Partition: p.Partition, BrokerID: b.broker, LeaderEpoch: p.LeaderEpoch,
		DisklessStartOffset: between(b.random, lowestSeal, highestSeal), ProducerStates: []ops.ProducerState{},
	}}})
}

// between is one of the numbers from one to the other.
func between(r *rand.Rand, from, to int64) int64 { return from + r.Int64N(to-from+1) }

// flag says what remote storage lists of the prefix: all, or now and then all but its last
// record, which must be refused.
func (b *broker) flag(ctx context.Context, p *ops.DescribedPartition) {
	highest := p.ClassicToDisklessStartOffset - 1
	if t := b.ensemble.tiers; t != nil {
		highest = t.upload(p)
	} else if b.chance(earlyChance) {
		highest--
	}
	send(ctx, &b.client, api.ControlPlane.CommitPrefixInRemoteStorage,
		&ops.CommitPrefixInRemoteStorageRequest{Requests: []ops.CommitPrefix{{
			TopicID: p.TopicID, Partition: p.Partition, BrokerID: b.broker, LeaderEpoch: p.LeaderEpoch, HighestRemoteOffset: highest,
		}}})
}

// widen takes all replicas that live into the ISR.
func (b *broker) widen(ctx context.Context, p *ops.DescribedPartition) {
	q := &ops.AlterPartitionRequest{
		TopicID: p.TopicID, Partition: p.Partition, BrokerID: b.broker, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
	}
	for _, other := range b.ensemble.brokers {
		if epoch, lives := other.state(); lives {
			q.NewISR = append(q.NewISR, ops.ISRMember{BrokerID: other.broker, BrokerEpoch: epoch})
		}
	}
	send(ctx, &b.client, api.ControlPlane.AlterPartition, q)
}
