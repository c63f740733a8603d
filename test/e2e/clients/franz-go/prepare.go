package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// prepareCompacted makes the topics of ../compacted, and leaves the files reads and expected in a directory. What is
// expected comes from the records as they were read before compaction.
func prepareCompacted(dir string) {
	var plan readPlan
	for _, topic := range []string{"created", "appended", "open"} {
		step = "prepare " + topic
		before := fill(topic)
		left := lastOfEachKey(before)
		compact(topic, left)
		all := readable{topic, "read_committed", left}
		starts := map[string]int64{"start": 0, "gap": wholeRecords + longGap/2, "empty-batch": wholeRecords + longGap + mixedRecords + 5}
		if topic == "open" {
			starts = map[string]int64{"start": 0, "last-gap": left[len(left)-1].Offset + 2}
		}
		for name, offset := range starts {
			plan.add(all, name, "offset", offset)
		}
		plan.add(all, "time", "time", before[wholeRecords+longGap/2].Timestamp.UnixMilli()) // of a removed record
	}
	plan.save(dir)
}

// readable is the records of a topic at an isolation level.
type readable struct {
	topic, isolation string
	records          []*kgo.Record
}

// readPlan is what each client is to read, and to print.
type readPlan struct{ reads, expected strings.Builder }

func (p *readPlan) add(of readable, name, by string, from int64) {
	name = strings.Join([]string{of.topic, of.isolation, name}, "-")
	count, reached := 0, map[int32]bool{}
	for _, r := range of.records {
		if by == "offset" && r.Offset >= from || by == "time" && r.Timestamp.UnixMilli() >= from {
			reached[r.Partition] = true
		}
		if reached[r.Partition] {
			fmt.Fprintln(&p.expected, name, describe(r))
			count++
		}
	}
	fmt.Fprintln(&p.reads, name, of.topic, by, from, count, of.isolation)
}

func (p *readPlan) save(dir string) {
	must(os.WriteFile(filepath.Join(dir, "reads"), []byte(p.reads.String()), 0o600))
	must(os.WriteFile(filepath.Join(dir, "expected"), []byte(p.expected.String()), 0o600))
}

// The records of the first parts of a partition.
const wholeRecords, longGap, mixedRecords = 200, 10_000, 300

// fill gives each codec a partition with the same records, and returns the committed ones.
func fill(topic string) []*kgo.Record {
	config := map[string]*string{"segment.ms": new("100"), "min.cleanable.dirty.ratio": new("0")}
	if topic == "appended" {
		config["message.timestamp.type"] = new("LogAppendTime")
	}
	_, err := admin.CreateTopic(ctx, int32(len(codecs)), -1, config, topic)
	must(err)
	var last int64
	for partition := range int32(len(codecs)) {
		plain, inTransaction := newWriters(topic, partition)
		last = writeParts(plain, inTransaction)
		if topic == "open" { // its readers end in a gap, at the last stable offset
			inTransaction.transact(kgo.TryAbort, 5, "whole", 5)
			must(inTransaction.BeginTransaction())
			inTransaction.send(1, "open", 1)
		}
	}
	return readUpTo(topic, last, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
}

// writeParts returns the last offset.
func writeParts(plain, inTransaction *writer) int64 {
	plain.send(wholeRecords, "whole", wholeRecords) // large, and loses nothing: it is copied as it is
	for range 4 {
		plain.send(longGap/4, "hot", 1)
	}
	for i := range 3 { // these are rebuilt and joined
		plain.send(mixedRecords/3, fmt.Sprint("mixed", i), 30)
	}
	plain.send(1000, "hot", 1) // an empty batch, since a copied one follows
	inTransaction.transact(kgo.TryCommit, wholeRecords, "committed", wholeRecords)
	inTransaction.transact(kgo.TryAbort, 10, "whole", 10)
	inTransaction.transact(kgo.TryCommit, 10, "hot", 2)
	return plain.send(3, "", 1)
}

type writer struct {
	*kgo.Client
	partition int32
	written   *int
}

// newWriters returns an idempotent and a transactional producer with the partition's codec, which number their records together.
func newWriters(topic string, partition int32) (plain, inTransaction *writer) {
	options := []kgo.Opt{
		kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(codecs[partition]), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ManualFlushing(),
	}
	plain = &writer{client(options...), partition, new(0)}
	options = append(options, kgo.TransactionalID(fmt.Sprint(topic, partition)), kgo.TransactionTimeout(15*time.Minute))
	return plain, &writer{client(options...), partition, plain.written}
}

// send writes a batch over so many keys, and returns its last offset. A single key is the prefix itself.
func (w *writer) send(records int, prefix string, keys int) (last int64) {
	for i := range records {
		n := *w.written + i
		r := &kgo.Record{Partition: w.partition, Key: []byte(prefix), Value: fmt.Append(nil, n), Timestamp: began.Add(time.Duration(n) * time.Millisecond)}
		if keys > 1 {
			r.Key, r.Value = fmt.Append(r.Key, "-", i%keys), append(r.Value, strings.Repeat(".", 120)...)
		}
		switch n % 7 {
		case 0:
			r.Value = nil
		case 1:
			r.Value = []byte{}
		case 2, 3:
			r.Headers = []kgo.RecordHeader{{Key: "number", Value: fmt.Append(nil, n)}, {Key: "empty", Value: []byte{}}}
		}
		w.Produce(ctx, r, func(r *kgo.Record, err error) { must(err); last = r.Offset })
	}
	*w.written += records
	must(w.Flush(ctx))
	return last
}

func (w *writer) transact(end kgo.TransactionEndTry, records int, prefix string, keys int) {
	must(w.BeginTransaction())
	w.send(records, prefix, keys)
	must(w.EndTransaction(ctx, end))
}

// readUpTo returns the records of all partitions, each from its start until one has an offset.
func readUpTo(topic string, last int64, options ...kgo.Opt) (records []*kgo.Record) {
	c := client(append(options, kgo.ConsumeTopics(topic))...)
	defer c.Close()
	for finished := map[int32]bool{}; len(finished) < len(codecs); {
		fetches := c.PollFetches(ctx)
		must(fetches.Err())
		for _, r := range fetches.Records() {
			if records = append(records, r); r.Offset >= last {
				finished[r.Partition] = true
			}
		}
	}
	slices.SortStableFunc(records, func(a, b *kgo.Record) int { return cmp.Compare(a.Partition, b.Partition) })
	return records
}

func lastOfEachKey(records []*kgo.Record) []*kgo.Record {
	key := func(r *kgo.Record) string { return fmt.Sprint(r.Partition, r.Key) }
	last := map[string]*kgo.Record{}
	for _, r := range records {
		last[key(r)] = r
	}
	return slices.DeleteFunc(slices.Clone(records), func(r *kgo.Record) bool { return last[key(r)] != r })
}

// compact returns when a topic has only the records that are to be left and those of open transactions, and no marker.
func compact(topic string, left []*kgo.Record) {
	_, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, topic)
	must(err)
	ends, err := admin.ListEndOffsets(ctx, topic)
	must(err)
	until("the topic is compacted", func() bool {
		now := readUpTo(topic, ends[topic][0].Offset-1, kgo.KeepControlRecords())
		return len(slices.DeleteFunc(now, func(r *kgo.Record) bool { return string(r.Key) == "open" })) == len(left)
	})
}
