package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/jepsen/cluster"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/must"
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

// leaders writes to one topic after the other while leaders move, and to each again when nobody
// remembers its producers. They keep their ids and their epochs all the time.
func (r *running) leaders(ctx context.Context) {
	writers := r.startWriters()
	ids := r.brokerIDs(ctx)
	known := producers{}
	for round := 0; round == 0 || r.more(); round++ {
		topic := fmt.Sprint("orders-", round)
		r.createTopic(ctx, history.Topic{Name: topic, Partitions: writtenPartitions})
		for range 2 {
			for _, w := range writers {
				w.Turn(topic)
			}
			r.awaitProducers(ctx, topic, len(writers))
			r.moveLeaders(ctx, ids)
			for _, w := range writers {
				w.Turn("")
			}
			for _, w := range writers {
				must.Do(patiently(ctx, w.Flush))
			}
			r.checkProducers(ctx, topic, known, len(writers))
			r.forgetProducers(ctx, topic)
		}
	}
	var err error
	for _, w := range writers {
		err = errors.Join(err, patiently(ctx, w.Stop))
	}
	must.Do(err)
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

// moveLeaders fences a broker whose puts are slow, which comes back by itself with its connections
// alive, and kills the raft leader.
func (r *running) moveLeaders(ctx context.Context, ids map[string]int32) {
	slow := r.any()
	r.slowWhile(ctx, "puts take 2 s", slow, cluster.Delays{Put: slowPut}, func() {
		for range 2 {
			must.Sleep(ctx, r.between(time.Second, 3*time.Second))
			r.fault(ctx, "fenced", slow, func() {
				must.Get(r.control.FenceBroker(ctx, &ops.FenceBrokerRequest{BrokerID: ids[slow.ID]}))
			})
		}
		leader := must.Get(r.cluster.Leader(ctx))
		r.killFor(ctx, "leader killed", leader, r.between(0, 2*time.Second))
		must.Sleep(ctx, time.Second)
	})
}
