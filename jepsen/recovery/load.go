package recovery

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	keptTopic  = "kept"
	agedTopic  = "aged" // its records expire, and are not checked
	partitions = 2
	// largeBytes send a record to the bucket; smaller ones go inline.
	largeBytes = 4096
)

// load is the clients of one generation, but for the consumer.
type load struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	brokers []string

	mu      sync.Mutex
	samples []sample
}

// sample is the cluster at one moment.
type sample struct {
	at    time.Time
	index uint64       // covers all that was acknowledged before at
	state store.Report // at index, or a little later
}

func newKafkaClient(brokers []string, options ...kgo.Opt) *kgo.Client {
	return must.Get(kgo.NewClient(kafkaOptions(brokers, options...)...))
}

func kafkaOptions(brokers []string, options ...kgo.Opt) []kgo.Opt {
	const pause = 100 * time.Millisecond
	return append(options, kgo.SeedBrokers(brokers...), kgo.MetadataMinAge(pause),
		kgo.RetryBackoffFn(func(int) time.Duration { return pause }))
}

func createTopics(ctx context.Context, g *generation) {
	client := newKafkaClient(g.KafkaAddrs())
	defer client.Close()
	admin := kadm.NewClient(client)
	must.Get(admin.CreateTopic(ctx, partitions, -1, nil, keptTopic))
	must.Get(admin.CreateTopic(ctx, partitions, -1, map[string]*string{"retention.ms": new("1000")}, agedTopic))
	must.Get(admin.CreateTopic(ctx, 1, -1, compactedConfig, compactedTopic))
	must.Get(admin.CreateTopic(ctx, 1, -1, nil, emptiedTopic))
	must.Get(admin.CreateTopic(ctx, 1, -1, nil, transactionalTopic))
}

func startLoad(ctx context.Context, g *generation, acks *ledger) *load {
	l := startWriters(ctx, g, acks)
	l.every(200*time.Millisecond, func() { l.sample(g.client) })
	return l
}

// startWriters returns a load that takes no samples.
func startWriters(ctx context.Context, g *generation, acks *ledger) *load {
	l := &load{brokers: g.KafkaAddrs()}
	l.ctx, l.cancel = context.WithCancel(ctx)
	l.produce(acks, 20*time.Millisecond, uniqueRecords(g.id, keptTopic, 0))
	l.produce(acks, 100*time.Millisecond, uniqueRecords(g.id, keptTopic, largeBytes))
	l.produce(acks, 100*time.Millisecond, uniqueRecords(g.id, agedTopic, largeBytes))
	l.produce(acks, 30*time.Millisecond, randomUpdate)
	l.leaveDeadBytes(acks)
	l.transact(acks, g.id)
	l.commitOffsets(acks)
	l.addUsers(acks, g.client)
	return l
}

func (l *load) stop() {
	l.cancel()
	l.running.Wait()
}

func (l *load) every(pause time.Duration, step func()) {
	l.running.Go(func() {
		for sleep.For(l.ctx, pause) == nil {
			step()
		}
	})
}

// client is closed when the load stops, which also ends the retries of an idempotent producer.
func (l *load) client(options ...kgo.Opt) *kgo.Client {
	client := newKafkaClient(l.brokers, options...)
	l.running.Go(func() {
		<-l.ctx.Done()
		client.Close()
	})
	return client
}

// uniqueRecords go to the partitions in turn.
func uniqueRecords(clusterID, topic string, size int) func(number int64) *kgo.Record {
	var partition int32
	return func(number int64) *kgo.Record {
		partition = (partition + 1) % partitions
		return &kgo.Record{
			Topic: topic, Partition: partition, Key: fmt.Appendf(nil, "%s-%d", clusterID, number), Value: kafka.Ballast(size),
		}
	}
}

func (l *load) produce(acks *ledger, pause time.Duration, next func(number int64) *kgo.Record) {
	client := l.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	l.every(pause, func() {
		r := next(acks.number())
		sent, done := time.Now(), make(chan error, 1)
		client.Produce(l.ctx, r, func(_ *kgo.Record, err error) { done <- err })
		select {
		case err := <-done:
			if err == nil && r.Topic != agedTopic && r.Topic != emptiedTopic {
				acks.add(recordItem(r), sent)
			}
		case <-l.ctx.Done():
		}
	})
}

// commitOffsets takes a new group each time, so that a commit which arrives late overwrites nothing.
func (l *load) commitOffsets(acks *ledger) {
	const aboveGaps = 1 << 50 // a restore moves an offset that is at the end of the log
	admin := kadm.NewClient(l.client())
	l.every(200*time.Millisecond, func() {
		n, sent, offsets := aboveGaps+acks.number(), time.Now(), kadm.Offsets{}
		group := fmt.Sprint("group-", n)
		offsets.AddOffset(keptTopic, 0, n, -1)
		if admin.CommitAllOffsets(l.ctx, group, offsets) == nil {
			acks.add(item{kind: kindOffset, name: group, offset: n}, sent)
		}
	})
}

func (l *load) addUsers(acks *ledger, client *api.Client) {
	credentials := must.Get(access.Credentials("the password of every user"))
	l.every(400*time.Millisecond, func() {
		name, sent := fmt.Sprint("user-", acks.number()), time.Now()
		if answer, err := client.PutUser(l.ctx,
			&ops.PutUserRequest{Name: name, Credentials: credentials}); err == nil && answer.Error == ops.None {
			acks.add(item{kind: kindUser, name: name}, sent)
		}
	})
}

func (l *load) sample(client *api.Client) {
	ctx, cancel := context.WithTimeout(l.ctx, 3*time.Second)
	defer cancel()
	at, info := time.Now(), api.Info{}
	if _, err := client.ListTopics(ctx, &ops.ListTopicsRequest{Limit: 1}, api.Observe(&info)); err != nil {
		return
	}
	if state, err := cluster.State(ctx, client, info.AppliedIndex); err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.samples = append(l.samples, sample{at, info.AppliedIndex, state})
	}
}

// sampled returns the samples so far, the oldest first.
func (l *load) sampled() []sample {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.samples
}

// index is that of the newest sample.
func (l *load) index() uint64 {
	if all := l.sampled(); len(all) > 0 {
		return all[len(all)-1].index
	}
	return 0
}

// advance waits until the log has grown by so many entries.
func (l *load) advance(ctx context.Context, entries uint64) {
	must.Await(ctx, "a sample", func() bool { return l.index() > 0 })
	from := l.index()
	must.Await(ctx, "the log to grow", func() bool { return l.index() >= from+entries })
}
