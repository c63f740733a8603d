package groups

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/groups/verify"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

// startReaders has a producer write, and franz-go clients of both protocols read as a group of their own, each for
// some seconds. finish waits until they have read everything.
func (r *round) startReaders(ctx context.Context) (finish func()) {
	topic := r.name + recorded
	writing, stop := context.WithCancel(ctx)
	var writer sync.WaitGroup
	writer.Go(func() {
		client := r.connect(kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		defer client.Close()
		for sleep.For(writing, 30*time.Millisecond) == nil {
			client.Produce(ctx, &kgo.Record{}, nil)
		}
		_ = client.Flush(ctx) // what counts is the end of each log
	})
	for range 3 {
		r.clients.Go(func() {
			for ctx.Err() == nil {
				r.read(ctx, topic)
			}
		})
	}
	return func() {
		stop()
		writer.Wait()
		r.awaitReaders(ctx, topic)
	}
}

func (r *round) read(ctx context.Context, topic string) {
	options := []kgo.Opt{kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.AutoCommitInterval(interval), kgo.FetchMaxWait(interval),
		kgo.SessionTimeout(session), kgo.RebalanceTimeout(session), kgo.HeartbeatInterval(interval)}
	if rand.N(3) > 0 {
		options = append(options, kgo.ServerSideBalancer())
	}
	client := r.connect(options...)
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, session+rand.N(4*session))
	defer cancel()
	for ctx.Err() == nil {
		fetched := client.PollFetches(ctx).Records()
		r.locked(func() {
			for _, record := range fetched {
				key := fmt.Sprint(record.Partition)
				r.history.Read[key] = append(r.history.Read[key], record.Offset)
			}
			r.counts[records] += len(fetched)
		})
	}
}

func (r *round) awaitReaders(ctx context.Context, topic string) {
	must.Retry(ctx, "the ends of "+topic, func() {
		client := r.connect()
		defer client.Close()
		ends := must.Get(kadm.NewClient(client).ListEndOffsets(ctx, topic))
		must.Do(ends.Error())
		r.locked(func() { ends.Each(func(o kadm.ListedOffset) { r.history.Ends[fmt.Sprint(o.Partition)] = o.Offset }) })
	})
	_ = localcluster.Within(ctx, settlePatience, "the readers", func() (done bool, _ error) { // the checker reports it
		must.Sleep(ctx, interval)
		r.locked(func() { done = len(verify.Check(&verify.History{Read: r.history.Read, Ends: r.history.Ends})) == 0 })
		return done, nil
	})
}
