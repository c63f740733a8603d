package brokers

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// writer writes numbered records, idempotently.
type writer interface {
	Turn(topic string)           // which it writes to from now on; empty: it rests
	Flush(context.Context) error // waits until all that was sent has an answer
	Stop(context.Context) error
}

const (
	writtenPartitions = 6
	franzGoInterval   = 5 * time.Millisecond // between records
	slowPut           = 2 * time.Second
)

// writing is the target of the workload leaders. Its producers keep their ids and their epochs all the time.
type writing struct {
	*running
	writers []writer
	known   producers
}

func (r *running) leaders(ctx context.Context) {
	w := &writing{running: r, writers: r.startWriters(), known: producers{}}
	r.brokerIDs(ctx) // waits for all brokers
	r.InjectAll(ctx, w)
	var err error
	for _, each := range w.writers {
		err = errors.Join(err, patiently(ctx, each.Stop))
	}
	must.Do(err)
}

// twice injects a fault while a new topic is written, and again when nobody remembers that topic's producers.
func (w *writing) twice(ctx context.Context, inject func()) {
	topic := fmt.Sprint("orders-", len(w.topics))
	w.createTopic(ctx, history.Topic{Name: topic, Partitions: writtenPartitions})
	for range 2 {
		for _, each := range w.writers {
			each.Turn(topic)
		}
		w.awaitProducers(ctx, topic, len(w.writers))
		inject()
		for _, each := range w.writers {
			each.Turn("")
		}
		for _, each := range w.writers {
			must.Do(patiently(ctx, each.Flush))
		}
		w.checkProducers(ctx, topic, w.known, len(w.writers))
		w.forgetProducers(ctx, topic)
	}
}

// Meet implements runner.Target.
func (w *writing) Meet(ctx context.Context, fault string) {
	w.twice(ctx, func() { w.Inject(ctx, fault) })
}

func (w *writing) moveLeaders(ctx context.Context) {
	ids := w.brokerIDs(ctx)
	w.twice(ctx, func() { w.fenceAndKill(ctx, ids) })
}

// startWriters starts one of each client that is installed.
func (r *running) startWriters() (writers []writer) {
	writers = append(writers, must.Get(r.clients.Write(kafka.Writing{Name: "franz-go", Every: franzGoInterval})))
	args := func(name string) []string { return []string{r.bootstrapList(), name, fmt.Sprint(writtenPartitions)} }
	if r.runtimes.HasJava() {
		writers = append(writers, r.startForeign("java", r.runtimes.Java("Writer", args("java")...)))
	}
	if r.runtimes.HasLibrdkafka() {
		writers = append(writers, r.startForeign("librdkafka", r.runtimes.Librdkafka("writer.py", args("librdkafka")...)))
	}
	return writers
}

// fenceAndKill fences a broker whose puts are slow, which comes back by itself with its connections
// alive, and kills the raft leader.
func (r *running) fenceAndKill(ctx context.Context, ids map[string]int32) {
	slow := r.any()
	r.slowWhile(ctx, "puts take 2 s", slow, cluster.Delays{Put: slowPut}, func() {
		for range 2 {
			must.Sleep(ctx, r.between(time.Second, 3*time.Second))
			r.fault(ctx, "fenced", slow, func() {
				must.Get(r.Control.FenceBroker(ctx, &ops.FenceBrokerRequest{BrokerID: ids[slow.ID]}))
			})
		}
		leader := must.Get(r.Cluster.Leader(ctx))
		r.killFor(ctx, "leader killed", leader, r.between(0, 2*time.Second))
		must.Sleep(ctx, time.Second)
	})
}
