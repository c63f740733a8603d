package recovery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/test/framework/must"
)

// These topics have one partition and the retention of keptTopic. So they share its objects, and leave dead bytes in them.
const (
	// emptiedTopic loses all its records every few seconds. They are not checked.
	emptiedTopic = "emptied"
	// transactionalTopic has committed and aborted batches, and a log start that moves to the middle of one.
	transactionalTopic = "transactional"
)

const (
	transactionRecords = 4
	// keptOffsets of transactionalTopic outlast the time after which their rows are moved.
	keptOffsets = 400
	abortedKey  = "aborted-"
)

func deleteBelow(ctx context.Context, admin *kadm.Client, topic string, offset int64) {
	offsets := kadm.Offsets{}
	offsets.AddOffset(topic, 0, offset, -1)
	_, _ = admin.DeleteRecords(ctx, offsets) // the next call makes up for it
}

func (l *load) leaveDeadBytes(acks *ledger) {
	l.produce(acks, 100*time.Millisecond, func(int64) *kgo.Record {
		return &kgo.Record{Topic: emptiedTopic, Value: kafka.Ballast(4 * largeBytes)}
	})
	admin := kadm.NewClient(l.client())
	l.every(6*time.Second, func() {
		deleteBelow(l.ctx, admin, emptiedTopic, -1)
		// Seldom, so that a row often stays cut for long enough to be rewritten.
		if ends, err := admin.ListCommittedOffsets(l.ctx, transactionalTopic); err == nil && rand.N(3) == 0 {
			deleteBelow(l.ctx, admin, transactionalTopic, max(ends[transactionalTopic][0].Offset-keptOffsets, 2))
		}
	})
}

// transact starts a new producer after any error. That aborts what the last one has left open.
func (l *load) transact(acks *ledger, clusterID string) {
	l.every(200*time.Millisecond, func() {
		client := newKafkaClient(l.brokers, kgo.TransactionalID("only"), kgo.DefaultProduceTopic(transactionalTopic))
		ctx, cancel := context.WithCancel(l.ctx)
		defer cancel()
		l.running.Go(func() {
			<-ctx.Done()
			client.Close()
		})
		for oneTransaction(ctx, client, acks, clusterID) == nil {
		}
	})
}

func oneTransaction(ctx context.Context, client *kgo.Client, acks *ledger, clusterID string) error {
	commit, sent, name := rand.N(3) > 0, time.Now(), abortedKey
	if commit {
		name = clusterID + "-"
	}
	records := make([]*kgo.Record, transactionRecords)
	for i := range records {
		records[i] = &kgo.Record{Key: fmt.Append(nil, name, acks.number()), Value: kafka.Ballast(largeBytes / 4)}
	}
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return err
	}
	if err := client.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil || !commit {
		return err
	}
	for _, r := range records {
		acks.add(recordItem(r), sent)
	}
	return nil
}

// readCommitted adds to held the committed records that a cluster has or was told to delete. There is one producer, so
// all of them lie below the last stable offset.
func readCommitted(ctx context.Context, g *generation, acks *ledger, held map[item]bool) {
	client := newKafkaClient(g.KafkaAddrs(), kgo.ConsumeTopics(transactionalTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords())
	defer client.Close()
	admin := kadm.NewClient(client)
	end := kafka.RecordEnds(ctx, client, transactionalTopic, admin.ListCommittedOffsets)[0]
	var start int64
	must.Retry(ctx, "the offsets of "+transactionalTopic, func() {
		starts := must.Get(admin.ListStartOffsets(ctx, transactionalTopic))
		must.Do(starts.Error())
		start = starts[transactionalTopic][0].Offset
	})
	for next := start; next < end; {
		fetches := client.PollFetches(ctx)
		must.Hold(ctx.Err() == nil, "topic %s can be read up to offset %d of %d: %w", transactionalTopic, next, end, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			must.Hold(!strings.HasPrefix(string(r.Key), abortedKey), "%s: %s", abortedRead, recordItem(r))
			held[recordItem(r)], next = true, r.Offset+1
		})
	}
	for i := range acks.all() {
		if i.kind == kindCommitted && i.offset < start {
			held[i] = true
		}
	}
}

// awaitReclaiming fails a run in which a cluster reclaims nothing.
func (s *scenario) awaitReclaiming(ctx context.Context) {
	const moved = "cpnode_merger_batches_moved_total"
	err := must.Try(func() { must.Await(ctx, "a row to be moved", func() bool { return s.current.metric(ctx, moved) > 0 }) })
	must.Hold(err == nil, "%s: %w", notReclaimed, err)
	s.moved += s.current.metric(ctx, moved)
}
