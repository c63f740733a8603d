package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// Share groups follow scripts. Whether a fetch must wait depends on all earlier requests, so these cannot come in any order.

// shareKeys are the requests that the scripts cover.
var shareKeys = []kmsg.Key{
	kmsg.ShareGroupHeartbeat, kmsg.ShareGroupDescribe, kmsg.ShareFetch, kmsg.ShareAcknowledge,
	kmsg.DescribeShareGroupOffsets, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets,
}

var shareScripts = map[string]func(*queue){
	"walk": (*queue).walk, "failing": (*queue).failRepeatedly, "window": (*queue).fillWindow, "sessions": (*queue).endSessions,
	"added": (*queue).addPartition, "markers": (*queue).readTransactions, "trimmed": (*queue).trimLog, "renewal": (*queue).renewLocks,
	"fetches": (*queue).badFetches, "acks": (*queue).badAcknowledgements, "members": (*queue).badHeartbeats, "admin": (*queue).administer,
	"letters": (*queue).writeDeadLetters, "letterconfigs": (*queue).configureDeadLetters,
}

// compareShareGroups is the last part of a sequence. Few scripts depend on the seed, so consecutive seeds take the versions in turn.
func compareShareGroups(r *report, cpnode, kafka *side, seed uint64) error {
	versions := cpnode.versions[kmsg.ShareFetch]
	version := versions.MinVersion + int16(seed%uint64(versions.MaxVersion-versions.MinVersion+1))
	for _, name := range slices.Sorted(maps.Keys(shareScripts)) {
		var got, want []exchange
		var both errgroup.Group
		both.Go(func() (err error) { got, err = cpnode.runScript(name, version, seed); return err })
		both.Go(func() (err error) { want, err = kafka.runScript(name, version, seed); return err })
		if err := both.Wait(); err != nil {
			return fmt.Errorf("script %s: %w", name, err)
		}
		for i := range min(len(got), len(want)) {
			where := fmt.Sprintf("seed %d, script %s, step %d", seed, name, i)
			if !r.compare(where, got[i].request, got[i].labelled(), want[i].labelled()) && name == "walk" {
				break // all later records may differ
			}
		}
	}
	return nil
}

// labelled has the facts under the name of their step, so that meant can allow a difference for that step alone.
func (e exchange) labelled() facts {
	f := facts{}
	for path, value := range e.facts {
		f["("+e.what+")"+path] = value
	}
	return f
}

func (s *side) runScript(name string, version int16, seed uint64) ([]exchange, error) {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, uint64(version))), side: s, version: version}
	q := &queue{generator: g, name: fmt.Sprint(s.prefix, name, version)}
	prepare[kmsg.Response](q, &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{q.name}}, nil)
	shareScripts[name](q)
	for _, m := range q.sharers {
		m.line.disconnect()
	}
	return q.exchanges, q.err
}

// walk has two members fetch and acknowledge at random. Records never run out, and none fails often enough to be set apart.
func (q *queue) walk() {
	const steps = 20
	q.create(slices.Repeat([]int32{3, 7, 1, 9}, steps/2)...)
	q.configure("share.delivery.count.limit", "10")
	members, mode, releases := []*sharer{q.join(), q.join()}, pick(q.generator, batchOptimized, recordLimit), map[int64]int{}
	for range steps {
		m := pick(q.generator, members...)
		if q.version >= 2 {
			m.mode = mode
		}
		var batches []ackBatch
		m.has = slices.DeleteFunc(m.has, func(offset int64) bool {
			kind := pick(q.generator, accept, accept, reject, gap, release, release, renew)
			if releases[offset]++; kind == renew || kind == release && releases[offset] > 3 {
				return false
			}
			if last := len(batches) - 1; last >= 0 && batches[last].LastOffset == offset-1 {
				batches[last] = acks(batches[last].FirstOffset, offset, append(batches[last].AcknowledgeTypes, kind)...)
			} else {
				batches = append(batches, acks(offset, offset, kind))
			}
			return true
		})
		if len(batches) > 0 {
			m.ack("acknowledging", batches...)
		}
		m.fetch("fetching", 1+q.Int32N(3))
	}
}

// failRepeatedly releases all that it gets, up to the delivery limit.
func (q *queue) failRepeatedly() {
	const records, limit = 8, 5
	q.create(records)
	m := q.join()
	for deliveries := 0; deliveries < records*limit && q.err == nil; {
		m.has = nil
		m.fetch("fetching", 100)
		if len(m.has) == 0 {
			break
		}
		deliveries += len(m.has)
		m.ack("releasing", acks(m.has[0], m.has[len(m.has)-1], release))
	}
	m.poll("after the limit")
	q.offsets("after the limit")
}

func (q *queue) fillWindow() {
	q.create(60, 60, 60, 60)
	q.configure("share.partition.max.record.locks", "100")
	m := q.join()
	m.fetch("up to the limit", 500)
	m.poll("with a full window")
	m.ack("all but the first", acks(1, 119, accept))
	m.poll("behind the first")
	q.offsets("behind the first")
	m.ack("the first", acks(0, 0, reject))
	small := m.fetchRequest(500)
	small.MaxBytes, small.MinBytes, small.BatchSize = 1, 0, 500
	m.send("one byte", small)
	m.send("acknowledging in a fetch", m.fetchRequest(500, acks(120, 179, accept)))
}

func (q *queue) endSessions() {
	q.create(4)
	first, second, third := q.join(), q.join(), q.join()
	first.fetch("first", 10)
	second.poll("while they are locked") // without another session, Kafka may drop the partition before it has stored the release
	third.poll("while they are locked")
	first.line.disconnect()
	second.awaitReleased("after a connection's end")
	first.poll("on a new connection")

	second.sessionEpoch = 0
	second.poll("replacing the session")
	second.ack("a lock of the replaced session", acks(0, 0, accept))
	second.sessionEpoch = -1
	second.ack("closing by ShareAcknowledge", acks(1, 1, accept))
	third.awaitReleased("after a session's end")
	second.sessionEpoch = -1
	second.ack("closing again")

	forget := third.fetchRequest(10)
	forget.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: q.id(q.name), Partitions: []int32{0}}}
	forget.Topics, forget.MaxWaitMillis = nil, 0
	third.send("forgetting the partition", forget)
	third.ack("a forgotten partition", acks(2, 2, accept))
	third.sessionEpoch = -1
	third.send("closing by ShareFetch", third.fetchRequest(10, acks(3, 3, accept)))
	q.offsets("at the end")
}

// addPartition has a group that starts at the latest offset.
func (q *queue) addPartition() {
	q.create(2)
	q.configure("share.auto.offset.reset", "latest")
	m := q.join()
	q.offsets("before the first fetch")
	started := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: q.name}}}
	m.poll("at the end of the log")
	prepare(q, started, func(a *kmsg.DescribeShareGroupOffsetsResponse) bool {
		return q.lags || a.Groups[0].Topics[0].Partitions[0].StartOffset >= 0 // Kafka stores that with the first acknowledgement
	})
	q.change(&kmsg.CreatePartitionsRequest{TimeoutMillis: 30_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: q.name, Count: 2}}})
	q.write(1, 3)
	m.awaitAssignment(2)
	r := m.fetchRequest(10)
	r.Topics[0].Partitions[0].Partition = 1
	m.send("the added partition", r)
}

// readTransactions has an aborted and a committed transaction, and reads them at an isolation level for each version.
func (q *queue) readTransactions() {
	q.create(2)
	q.configure("share.isolation.level", []string{"read_committed", "read_uncommitted"}[q.version%2])
	if q.err == nil {
		q.err = q.transact(kgo.TryAbort, kgo.TryCommit)
	}
	m := q.join()
	m.fetch("records and markers", 100)
	for _, offset := range m.has {
		m.ack("a record or marker", acks(offset, offset, gap))
	}
	m.poll("at the end")
}

func (q *queue) transact(ends ...kgo.TransactionEndTry) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	l := &compactedLog{side: q.side, ctx: ctx, topic: q.name}
	c, err := l.client(kgo.TransactionalID(q.name))
	if err != nil {
		return err
	}
	defer c.Close()
	if q.lags {
		verification.Lock()
		defer verification.Unlock()
	}
	for _, end := range ends {
		err = errors.Join(err, c.BeginTransaction(), c.ProduceSync(ctx, &kgo.Record{}).FirstErr(), c.EndTransaction(ctx, end),
			q.settleTransactions())
	}
	return err
}

func (q *queue) trimLog() {
	q.create(3, 3, 3)
	m := q.join()
	m.fetch("before DeleteRecords", 1)
	prepare[kmsg.Response](q, &kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000,
		Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: q.name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 7}}}}}, nil)
	m.ack("deleted records", acks(0, 2, accept))
}

func (q *queue) renewLocks() {
	q.create(4)
	m := q.join()
	m.fetch("fetching", 10)
	renewal := func(what string) {
		r := m.ackRequest(acks(0, 1, renew))
		r.IsRenewAck = true
		m.send(what, r)
	}
	renewal("by ShareAcknowledge")
	m.ack("without IsRenewAck", acks(0, 1, renew))
	r := m.fetchRequest(0, acks(0, 2, renew, renew, release))
	r.IsRenewAck, r.MaxWaitMillis, r.MinBytes, r.MaxBytes = true, 0, 0, 0
	m.send("by ShareFetch", r)
	q.configure("share.renew.acknowledge.enable", "false")
	q.join().poll("opening a session reads the settings")
	renewal("forbidden")
}
