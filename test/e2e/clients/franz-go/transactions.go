package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ledger is the topic of the transactions, and their group.
var ledger = topic + "-ledger"

// This client puts offsets into a transaction only for records that it has read in a group.
func commitAndAbort() {
	_, err := admin.CreateTopic(ctx, 2, -1, nil, ledger)
	must(err)
	session, err := kgo.NewGroupTransactSession(append(producerOptions("a", time.Minute), seed, kgo.ConsumerGroup(ledger), kgo.ConsumeTopics(topic))...)
	must(err)
	for _, value := range []string{"first", "aborted", "second", "aborted"} {
		must(session.PollRecords(ctx, 1).Err())
		must(session.Begin())
		send(session.Client(), value)
		committed, err := session.End(ctx, value != "aborted")
		must(err)
		check(committed == (value != "aborted"), "committed is %t for %q", committed, value)
	}
	session.Close()
	offsets, err := admin.FetchOffsets(ctx, ledger)
	must(errors.Join(err, offsets.Error()))
	var read int64
	offsets.Each(func(o kadm.OffsetResponse) { read += max(o.At, 0) })
	check(read == 2, "the group has committed %d records, not 2", read)
	expect(kgo.ReadCommitted(), "first", "second")
	expect(kgo.ReadUncommitted(), "first", "aborted", "second", "aborted")
}

func timeOut() {
	slow := begin("slow", 2*time.Second, "timed out")
	commit(begin("b", time.Minute, "third"))
	expect(kgo.ReadCommitted(), "first", "second", "third") // which waits for the time-out
	cannotCommit(slow)
}

func fence() {
	zombie := begin("c", time.Minute, "fenced")
	successor := begin("c", time.Minute, "fourth")
	cannotCommit(zombie)
	commit(successor)
	expect(kgo.ReadCommitted(), "first", "second", "third", "fourth")
}

func producerOptions(name string, timeout time.Duration) []kgo.Opt {
	return []kgo.Opt{kgo.TransactionalID(topic + "-" + name), kgo.TransactionTimeout(timeout),
		kgo.DefaultProduceTopic(ledger), kgo.RecordPartitioner(kgo.ManualPartitioner())}
}

// begin returns a new producer with an open transaction.
func begin(name string, timeout time.Duration, value string) *kgo.Client {
	c := client(producerOptions(name, timeout)...)
	must(c.BeginTransaction())
	send(c, value)
	return c
}

// send writes a record to both partitions of the ledger.
func send(c *kgo.Client, value string) {
	must(c.ProduceSync(ctx, &kgo.Record{Partition: 0, Value: []byte(value)}, &kgo.Record{Partition: 1, Value: []byte(value)}).FirstErr())
}

func commit(c *kgo.Client) {
	defer c.Close()
	must(c.EndTransaction(ctx, kgo.TryCommit))
}

func cannotCommit(c *kgo.Client) {
	defer c.Close()
	err := c.EndTransaction(ctx, kgo.TryCommit)
	check(errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidTxnState), "the commit: %v", err)
}

// expect checks that both partitions of the ledger begin with these values.
func expect(isolation kgo.IsolationLevel, values ...string) {
	c := client(kgo.ConsumeTopics(ledger), kgo.FetchIsolationLevel(isolation))
	defer c.Close()
	limited, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	var read [2][]string
	for min(len(read[0]), len(read[1])) < len(values) {
		f := c.PollFetches(limited)
		check(f.Err() == nil, "%v, after %q of %q", f.Err(), read, values)
		f.EachRecord(func(r *kgo.Record) { read[r.Partition] = append(read[r.Partition], string(r.Value)) })
	}
	check(slices.Equal(read[0], values) && slices.Equal(read[1], values), "isolation level %v reads %q, not %q", isolation, read, values)
}
