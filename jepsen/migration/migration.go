package migration

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/report"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// longTimeout lets a switch or a transaction outlast any fault.
const longTimeout = 10 * time.Minute

// migration is that of one topic, and of the group of the same name. Its methods are the steps of the scenarios.
type migration struct {
	*running
	topic   string
	history *history

	writers, forgotten, member, sourceMember clients
	names                                    []string // of the running writers
	generation                               int      // of the writers
	transactor                               *kgo.Client
	transacted                               int64
	endTransaction                           func() // the one that the switch must wait for
	seals                                    [partitions]int64
}

func (r *running) migrate(ctx context.Context, steps func(*migration, context.Context)) {
	r.topics++
	m := &migration{running: r, topic: fmt.Sprint("topic-", r.topics), history: newHistory()}
	m.transactor = connect(r.source.addrs(), kgo.TransactionalID(m.topic), kgo.TransactionTimeout(longTimeout),
		kgo.RequestRetries(1000), kgo.RetryTimeout(patience))
	defer m.transactor.Close()
	ctx, cancel := context.WithCancel(ctx)
	failure := must.Try(func() { steps(m, ctx) })
	cancel()
	for _, c := range []*clients{&m.writers, &m.forgotten, &m.member, &m.sourceMember} {
		c.stop()
	}
	r.Conclude(m.history, m.history.Violations, failure)
	r.counts.Add(report.Counts{"topics": 1, "records acknowledged": len(m.history.Acknowledged)})
}

func (m *migration) createTopic(ctx context.Context, replicas int16, config map[string]*string) {
	config["max.message.bytes"] = new(ownBytes)
	must.Get(m.source.admin.CreateTopic(ctx, partitions, replicas, config, m.topic))
}

func (m *migration) startCopy(ctx context.Context) {
	must.Retry(ctx, "start", func() {
		must.Get(m.Control.StartMigration(ctx, &api.StartMigrationRequest{Patterns: []string{m.topic}}))
	})
}

// begin returns when writes are forwarded, and the group has a member on each side.
func (m *migration) begin(ctx context.Context) {
	m.createTopic(ctx, -1, map[string]*string{"message.timestamp.type": new([]string{"CreateTime", "LogAppendTime"}[m.topics%2])})
	m.transact(ctx, abortedWriter)()
	m.transact(ctx, committedWriter)()
	m.forgotten.start(ctx, m.history, func(stopped context.Context) {
		m.write(ctx, stopped, forgottenWriter, connect(m.source.addrs(), kgo.DisableIdempotentWrite()))
	})
	m.join(ctx, &m.sourceMember, m.source.addrs())
	m.committed(ctx, m.source.addrs())
	m.startCopy(ctx)
	m.committed(ctx, m.KafkaAddrs()).Each(func(o kadm.OffsetResponse) {
		must.Hold(o.LeaderEpoch == -1, "%s: %+v", EpochKept, o)
	})
	m.startClients(ctx)
	m.awaitWrites(ctx)
	m.transact(ctx, abortedWriter)()
}

// committed waits for the group to have offsets on one side.
func (m *migration) committed(ctx context.Context, addrs []string) (offsets kadm.OffsetResponses) {
	admin := kadm.NewClient(connect(addrs))
	defer admin.Close()
	must.Retry(ctx, "the group's offsets", func() {
		offsets = must.Get(admin.FetchOffsets(ctx, m.topic))
		must.Hold(offsets.Ok() && len(offsets[m.topic]) == partitions, "it has %v", offsets)
	})
	return offsets
}

func (m *migration) join(ctx context.Context, member *clients, addrs []string) {
	member.start(ctx, m.history, func(stopped context.Context) { m.consume(ctx, stopped, addrs) })
}

// startClients starts those of cpnode.
func (m *migration) startClients(ctx context.Context) {
	m.generation++
	addrs, franz, java := m.KafkaAddrs(), fmt.Sprint("franz-go-", m.generation), fmt.Sprint("java-", m.generation)
	m.names = []string{franz}
	m.writers.start(ctx, m.history, func(stopped context.Context) {
		m.write(ctx, stopped, franz, connect(addrs, kgo.ProduceRequestTimeout(30*time.Second)))
	})
	if m.runtimes.HasJava() {
		m.names = append(m.names, java)
		m.writers.start(ctx, m.history, func(stopped context.Context) { m.writeWithJava(ctx, stopped, java, addrs) })
	}
	m.writers.start(ctx, m.history, func(stopped context.Context) { m.probeEnds(stopped, addrs) })
	m.join(ctx, &m.member, addrs)
}

// awaitWrites returns when each writer of cpnode has made progress, or something has gone wrong.
func (m *migration) awaitWrites(ctx context.Context) {
	for _, name := range m.names {
		least, violated := m.history.writesOf(name)+30, false
		must.RetryWithin(ctx, patience, "writes of "+name, func() {
			m.history.locked(func() { violated = len(m.history.Violations) > 0 })
			must.Hold(violated || m.history.writesOf(name) >= least, "too few are acknowledged")
		})
		must.Hold(!violated, "the migration ends early")
	}
}

func (m *migration) describe(ctx context.Context) (topic *ops.DescribeTopicResponse) {
	must.Retry(ctx, "the topic", func() { topic = must.Get(m.Control.DescribeTopic(ctx, &ops.DescribeTopicRequest{TopicName: m.topic})) })
	return topic
}

// awaitStatus passes the zero value once the migration has ended.
func (m *migration) awaitStatus(ctx context.Context, what string, reached func(*api.MigratingTopic) bool) {
	must.RetryWithin(ctx, patience, what, func() {
		must.Sleep(ctx, 50*time.Millisecond)
		status := must.Get(m.Control.MigrationStatus(ctx, &api.MigrationStatusRequest{}))
		topic := &api.MigratingTopic{}
		if i := slices.IndexFunc(status.Topics, func(t api.MigratingTopic) bool { return t.TopicName == m.topic }); i >= 0 {
			topic = &status.Topics[i]
		}
		must.Hold(reached(topic), "the status is %+v %s", *topic, status.Problem)
	})
}

// requestSwitch lets the group move, and leaves a transaction open, which holds the switch at the fence. Without a
// quiet time, the switch waits neither for that nor for the forgotten writer before it sets the fence.
func (m *migration) requestSwitch(ctx context.Context, timeout time.Duration) {
	m.sourceMember.stop()
	m.endTransaction = m.transact(ctx, []string{committedWriter, abortedWriter}[m.Random.IntN(2)])
	request := &api.SwitchMigrationRequest{Topics: []string{m.topic}, TimeoutMs: timeout.Milliseconds()}
	must.Retry(ctx, "switch", func() { must.Get(m.Control.SwitchMigration(ctx, request)) })
}

// completeSwitch passes a marker through the fence, and waits for the seal.
func (m *migration) completeSwitch(ctx context.Context) {
	m.source.awaitFence(ctx, m.topic)
	must.Hold(m.describe(ctx).Migration.Unsealed(), SealedOpen)
	m.endTransaction()
	m.awaitStatus(ctx, "the seal", (*api.MigratingTopic).Sealed)
	for i, l := range m.describe(ctx).Logs {
		m.seals[i] = l.Copy.Seal
	}
	m.forgotten.stop()
}

func (m *migration) belowSeal(r record) bool { return r.Offset < m.seals[r.Partition] }

func (m *migration) prefix(log []record) []record {
	return slices.DeleteFunc(slices.Clone(log), func(r record) bool { return !m.belowSeal(r) })
}

// check lets the group read the log to its end first.
func (m *migration) check(ctx context.Context, log []record, member *clients, keepsOffset func(record) bool) {
	last := map[int32]string{}
	for _, r := range log {
		last[r.Partition] = r.Value
	}
	must.Retry(ctx, "the group to reach the end", func() {
		for _, value := range last {
			m.history.locked(func() { must.Hold(m.history.Consumed[value], "%s: %s", Skipped, value) })
		}
	})
	member.stop()
	m.history.check(log, keepsOffset)
}

// settle stops the clients of a sealed copy, and checks it.
func (m *migration) settle(ctx context.Context) {
	m.awaitWrites(ctx)
	m.writers.stop()
	log := m.read(ctx, m.KafkaAddrs())
	m.history.compare(m.prefix(m.read(ctx, m.source.addrs())), m.prefix(log))
	m.check(ctx, log, &m.member, func(record) bool { return true })
}

// finish reads the source's offsets a last time. They are old by now, and must not replace those of the group.
func (m *migration) finish(ctx context.Context) { m.finishWith(ctx, false) }

func (m *migration) finishWith(ctx context.Context, force bool) {
	m.settle(ctx)
	before := m.committed(ctx, m.KafkaAddrs())
	must.Retry(ctx, "finish", func() {
		must.Get(m.Control.FinishMigration(ctx, &api.FinishMigrationRequest{Topics: []string{m.topic}, Force: force}))
	})
	m.committed(ctx, m.KafkaAddrs()).Each(func(o kadm.OffsetResponse) {
		if o.At < before[m.topic][o.Partition].At {
			m.history.violation(Overwritten, o)
		}
	})
}

// requestRevert leaves the group above the seal and below the end, so that its offsets must be translated.
func (m *migration) requestRevert(ctx context.Context) {
	must.Await(ctx, "the group to pass the seal", func() bool { return m.committed(ctx, m.KafkaAddrs())[m.topic][0].At > m.seals[0] })
	m.member.stop()
	m.awaitWrites(ctx)
	m.writers.stop()
	m.giveUp(ctx)
}

func (m *migration) giveUp(ctx context.Context) {
	request := &api.RevertMigrationRequest{Topic: m.topic, AcceptLoss: m.describe(ctx).Migration.StopCause == ops.StopTruncated}
	must.Retry(ctx, "revert", func() { must.Get(m.Control.RevertMigration(ctx, request)) })
}

func (m *migration) awaitEnd(ctx context.Context) {
	m.awaitStatus(ctx, "the end of the revert", func(t *api.MigratingTopic) bool { return t.TopicName == "" })
}

func (m *migration) completeRevert(ctx context.Context) {
	m.awaitEnd(ctx)
	m.source.awaitNoFence(ctx, m.topic)
	m.join(ctx, &m.sourceMember, m.source.addrs())
	m.check(ctx, m.read(ctx, m.source.addrs()), &m.sourceMember, m.belowSeal)
}
