package main

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Offsets in each partition of prepareSource.
const (
	logStart   = 7   // inside the first batch
	endOfBatch = 109 // compaction removes it, and leaves the rest of its batch
	inGap      = 250
	inAborted  = 415
)

// prepareSource makes the topics of ../copied on Apache Kafka, and leaves the files reads and expected in a directory.
func prepareSource(dir string) {
	var plan readPlan
	for topic, config := range map[string]map[string]*string{
		"plain":         nil,
		"transactional": nil,
		"appended":      {"message.timestamp.type": new("LogAppendTime")},
		"compacted":     {"cleanup.policy": new("compact,delete"), "segment.ms": new("400000"), "min.cleanable.dirty.ratio": new("0")},
	} {
		step = "prepare " + topic
		_, err := admin.CreateTopic(ctx, int32(len(codecs)), -1, config, topic)
		must(err)
		last := map[string]int64{}
		for partition := range int32(len(codecs)) {
			last["read_committed"], last["read_uncommitted"] = fillSource(topic, partition)
		}
		until("the topic is compacted", func() bool {
			return topic != "compacted" || !slices.ContainsFunc(readUpTo(topic, last["read_committed"]), isRemovable)
		})
		for isolation, level := range isolationLevels {
			all := readable{topic, isolation, readUpTo(topic, last[isolation], kgo.FetchIsolationLevel(level))}
			plan.add(all, "start", "offset", logStart)
			plan.add(all, "end-of-batch", "offset", endOfBatch)
			plan.add(all, "gap", "offset", inGap)
			plan.add(all, "transaction", "offset", inAborted)
			plan.add(all, "time", "time", all.records[50].Timestamp.UnixMilli())
			plan.add(all, "time-after-batch", "time", all.records[endOfBatch-logStart-1].Timestamp.UnixMilli()+1)
		}
	}
	plan.save(dir)
}

func isRemovable(r *kgo.Record) bool { return r.Offset == endOfBatch || r.Offset == inAborted }

// fillSource returns the last offset that each isolation level reads.
func fillSource(topic string, partition int32) (committed, uncommitted int64) {
	plain, transactional := newWriters(topic, partition)
	plain.send(100, "whole", 100)
	plain.send(10, "tail", 10)
	plain.send(200, "hot", 1)
	other, _ := newWriters(topic, partition)
	other.written = plain.written
	other.send(100, "hot", 1) // compaction empties a producer's last batch
	if topic != "plain" {
		transactional.transact(kgo.TryAbort, 10, "whole", 10)
		transactional.transact(kgo.TryCommit, 20, "committed", 20)
		transactional.transact(kgo.TryCommit, 5, "hot", 1) // its marker gets a delete horizon, as tombstones do
		until("the markers are written", func() bool {
			stable, err := admin.ListCommittedOffsets(ctx, topic)
			return err == nil && stable[topic][partition].Offset == int64(*plain.written)+3
		})
	}
	plain.send(20, "hot", 1)
	plain.send(1, "tail-9", 1)
	*plain.written += 600_000 // ten minutes: this begins a new segment, so the first can be compacted
	committed = plain.send(3, "last", 3)
	if topic == "transactional" {
		must(transactional.BeginTransaction())
		uncommitted = transactional.send(3, "open", 3)
	}
	deleted, err := admin.DeleteRecords(ctx, kadm.OffsetsList{{Topic: topic, Partition: partition, At: logStart}}.Offsets())
	must(cmp.Or(err, deleted.Error()))
	return committed, max(committed, uncommitted)
}
