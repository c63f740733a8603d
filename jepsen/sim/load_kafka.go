package sim

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/jepsen/transactions"
	"github.com/cpnode/cpnode/test/framework/must"
)

// clientsIP is the machine of all Kafka clients. It has no faults.
var clientsIP = netip.MustParseAddr("127.0.1.1")

const (
	// ownPartitions are in each topic that the simulator adds to those of the fault runner.
	ownPartitions = 3
	// heavyBytes every heavyEvery exceed the bandwidth of a narrow bucket.
	heavyBytes = 96 << 10
	heavyEvery = 100 * time.Millisecond
	// warmUp lets the groups form before the first fault.
	warmUp = 10 * time.Second
	// finishWithin bounds the wait for the last records of the clients.
	finishWithin = 2 * time.Minute
)

// kafkaLoad is the Kafka clients of one of the fault runner's workloads general and transactions, and some of the simulator's own.
type kafkaLoad struct {
	*run
	clients      *kafka.Clients
	admin        *kafka.Admin
	general      *kafka.Load
	transactions *transactions.Load
	topics       []string // of the simulator's own clients
	writers      []*kafka.Writer
	sampler      *sampler // nil unless the scenario judges health
}

func (l *kafkaLoad) brokers() (all []kafka.Broker) {
	for _, n := range l.nodes {
		all = append(all, kafka.Broker{Node: n.name, Addr: n.addr(kafkaPort), Zone: n.zone})
	}
	return all
}

func (l *kafkaLoad) start(ctx context.Context) {
	l.upgrade(ctx)
	var bootstrap []string
	for _, b := range l.brokers() {
		bootstrap = append(bootstrap, b.Addr)
	}
	network := l.network.Start(clientsIP)
	l.clients = kafka.New(l.recorder, bootstrap).Over(network)
	l.admin = must.Get(l.clients.Admin())
	if l.scenario.Transactions {
		l.transactions = transactions.StartLoad(ctx, l.brokers(), kafka.DialOver(network), l.dir)
	} else {
		l.general = must.Get(l.clients.Start(ctx, l.brokers()))
	}
	l.startSteady(ctx)
	l.startWithoutAcks(ctx)
	if l.scenario.Heavy {
		l.write(ctx, kafka.Writing{Name: "heavy", Every: heavyEvery, Large: true, Bytes: heavyBytes})
	}
	must.Sleep(ctx, warmUp)
	if l.scenario.JudgesHealth {
		l.startSampler(ctx)
	}
}

// write starts a writer on a new topic of its name.
func (l *kafkaLoad) write(ctx context.Context, w kafka.Writing, configs ...kadm.AlterConfig) {
	w.Topic = w.Name
	must.Do(l.admin.EnsureTopic(ctx, history.Topic{Name: w.Topic, Partitions: ownPartitions}))
	for _, config := range configs {
		must.Do(l.admin.SetConfig(ctx, w.Topic, config))
	}
	l.topics = append(l.topics, w.Topic)
	l.writers = append(l.writers, must.Get(l.clients.Write(w)))
}

// startSteady starts the producers and consumers whose pauses are judged. They have their library's defaults.
func (l *kafkaLoad) startSteady(ctx context.Context) {
	for _, route := range steadyRoutes {
		var configs []kadm.AlterConfig
		if route == verify.Bucket {
			configs = append(configs, kadm.AlterConfig{Name: "diskless.latency", Value: new("bucket")})
		}
		topic := steadyTopic(route)
		l.write(ctx, kafka.Writing{Name: topic, Every: 200 * time.Millisecond}, configs...)
		must.Get(l.clients.Join(kafka.Membership{Group: topic, Name: topic, Topic: topic}))
	}
}

// startWithoutAcks starts the producers with acks=0. In a calm cluster their small records must all be stored, and their large ones
// too while the bucket is healthy. Those that go inline must also stay in order.
func (l *kafkaLoad) startWithoutAcks(ctx context.Context) {
	s := l.scenario
	w := kafka.Writing{Name: "no-acks-small", Every: 150 * time.Millisecond, NoAcks: true, Trusting: s.isCalm()}
	w.MayOvertake = s.SmallInline
	l.write(ctx, w)
	w.Name = "no-acks-mixed"
	w.Mixed = true
	w.MayOvertake = true
	w.Trusting = s.isCalm() && !s.disturbsBucket()
	if !s.SmallInline {
		w.Bytes = heavyBytes
	}
	l.write(ctx, w)
}

func (l *kafkaLoad) abandon() {
	if l.clients == nil {
		return
	}
	if l.transactions != nil {
		l.transactions.Stop()
	}
	if l.general != nil {
		over, cancel := context.WithCancel(context.Background())
		cancel()
		_ = l.general.Stop(over) // it cannot finish
	}
	l.clients.Abandon()
	l.admin.Close()
}

func (l *kafkaLoad) finish(ctx context.Context) {
	l.checkPauses(ctx)
	must.Do(l.finishOwn(ctx))
	if l.scenario.Transactions {
		l.finishTransactions(ctx)
	} else {
		l.finishGeneral(ctx)
	}
	for _, topic := range l.topics {
		for _, b := range l.brokers() {
			must.Do(l.clients.ReadAll(ctx, b.Node, b.Addr, topic))
		}
	}
	l.abandon()
	l.checkObjects(ctx, l.bucket.WasDeleted)
	l.checkBucket(ctx)
}

func (l *kafkaLoad) finishTransactions(ctx context.Context) {
	violations, counted := l.transactions.Finish(ctx)
	for _, violation := range violations {
		l.fail("%s", violation)
	}
	l.countOperations(counted)
}

func (l *kafkaLoad) finishGeneral(ctx context.Context) {
	general := l.general
	l.general = nil // it must be stopped only once
	must.Do(general.Stop(ctx))
	must.Do(general.ReadAll(ctx))
}

// finishOwn ends the simulator's own writers, and waits until the groups have read all.
func (l *kafkaLoad) finishOwn(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, finishWithin)
	defer cancel()
	for _, w := range l.writers {
		err = errors.Join(err, w.Stop(ctx))
	}
	for _, route := range steadyRoutes {
		err = errors.Join(err, l.admin.AwaitCommitted(ctx, steadyTopic(route), steadyTopic(route)))
	}
	return err
}

// checkBucket requires that the archive can be restored, and that no read came too late for its object unless a fault has delayed it.
func (l *kafkaLoad) checkBucket(ctx context.Context) {
	if missed := l.bucket.Missed(); len(missed) > 0 && l.scenario.isCalm() && !l.scenario.disturbsBucket() {
		l.fail("%d objects were deleted while a read needed them, such as %s", len(missed), missed[0])
	}
	source := archive.Source{Objects: l.bucket.NewPath().NewClient(nil)}
	// The leader deletes old bases meanwhile.
	within(ctx, settleWithin, "the archive cannot be restored", func() {
		path := filepath.Join(l.dir, "restored.db")
		must.Do(os.RemoveAll(path))
		must.Get(archive.Replay(ctx, source, path))
	})
}

func (*kafkaLoad) judge(records []*history.Record) (*checker.Verdict, error) {
	return checker.CheckKafka(records)
}
