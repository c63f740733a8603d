package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// compactedTopics have the delete.retention.ms of each.
var compactedTopics = map[string]string{"compacted": "86400000", "expiring": "1"}

// compareCompaction is the third part of a sequence. Both brokers compact the same records, and refuse the same input.
func compareCompaction(r *report, cpnode, kafka *side, seed uint64) error {
	began := time.Now()
	for _, name := range slices.Sorted(maps.Keys(compactedTopics)) {
		got, ours := cpnode.compacted(name, seed, began)
		want, theirs := kafka.compacted(name, seed, began)
		if err := errors.Join(ours, theirs); err != nil {
			return fmt.Errorf("topic %s: %w", name, err)
		}
		r.compare(fmt.Sprintf("seed %d, topic %s", seed, name), &kmsg.FetchRequest{Version: 12}, got, want)
		r.compacted.Add(int64(len(want)))
	}
	for i, request := range badCompactionInput(cpnode, seed) {
		got, ours := cpnode.refusalOf(request)
		want, theirs := kafka.refusalOf(request)
		if err := errors.Join(ours, theirs); err != nil {
			return fmt.Errorf("bad input %d: %w", i, err)
		}
		r.compare(fmt.Sprintf("seed %d, bad input %d", seed, i), request, got, want)
	}
	return nil
}

// compactedLog is a topic of one partition with its producers, one of which is transactional.
type compactedLog struct {
	*side
	ctx       context.Context
	topic     string
	at        time.Time // of the last record
	producers []*kgo.Client
}

// compacted writes random records, and returns those that compaction leaves.
func (s *side) compacted(name string, seed uint64, began time.Time) (facts, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	l := &compactedLog{side: s, ctx: ctx, topic: s.prefix + name, at: began}
	_, err := until[kmsg.Response](s, createTopicWith(l.topic, "cleanup.policy", "compact", "segment.ms", "100",
		"min.cleanable.dirty.ratio", "0", "delete.retention.ms", compactedTopics[name]), nil)
	if err := errors.Join(err, s.settle()); err != nil {
		return nil, err
	}
	codecs := []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
	options := []kgo.Opt{kgo.TransactionalID(l.topic), kgo.ProducerBatchCompression(codecs[seed%uint64(len(codecs))])}
	for i := range len(codecs) + 1 {
		c, err := l.client(options...)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		l.producers, options = append(l.producers, c), []kgo.Opt{kgo.ProducerBatchCompression(codecs[i%len(codecs)])}
	}
	if err := l.fill(&generator{Rand: rand.New(rand.NewPCG(seed, 0))}); err != nil {
		return nil, err
	}
	return l.awaitCompaction(name == "expiring")
}

func (l *compactedLog) client(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(l.addr), kgo.DefaultProduceTopic(l.topic), kgo.MetadataMinAge(50*time.Millisecond))...)
}

// fill writes transactions, with the batches of other producers among their own.
func (l *compactedLog) fill(g *generator) error {
	transactional := l.producers[0]
	for range 8 {
		err := errors.Join(transactional.BeginTransaction(), l.write(g, transactional))
		for range g.IntN(5) {
			err = errors.Join(err, l.write(g, pick(g, l.producers...)))
		}
		if err = errors.Join(err, transactional.EndTransaction(l.ctx, pick(g, kgo.TryCommit, kgo.TryAbort)), l.settleTransactions()); err != nil {
			return err
		}
	}
	return nil
}

func (l *compactedLog) write(g *generator, producer *kgo.Client) error {
	records := make([]*kgo.Record, 1+g.IntN(20))
	for i := range records {
		l.at = l.at.Add(time.Duration(g.IntN(7)-2) * time.Millisecond)
		value := fmt.Append(nil, g.Int(), strings.Repeat(".", g.IntN(300))) // clients compress only what gets smaller
		records[i] = &kgo.Record{Key: mostly(g, fmt.Append(nil, "key", g.IntN(80)), []byte{}), Value: pick(g, value, value, value, nil, []byte{}), Timestamp: l.at,
			Headers: pick(g, nil, []kgo.RecordHeader{{Key: "h", Value: []byte("v")}, {Key: "h"}, {Value: []byte{}}})}
	}
	if l.lags && producer == l.producers[0] {
		verification.Lock()
		defer verification.Unlock()
	}
	return producer.ProduceSync(l.ctx, records...).FirstErr()
}

// awaitCompaction appends records until the earlier ones are compacted: Kafka spares the active segment, and removes
// tombstones only in a later pass.
func (l *compactedLog) awaitCompaction(withoutTombstones bool) (facts, error) {
	end := int64(-1)
	for l.at = time.Now(); ; time.Sleep(200 * time.Millisecond) {
		l.at = l.at.Add(time.Second)
		filler := &kgo.Record{Key: fmt.Append(nil, l.at.UnixMilli()), Value: []byte{}, Timestamp: l.at}
		if err := l.producers[1].ProduceSync(l.ctx, filler).FirstErr(); err != nil {
			return nil, fmt.Errorf("waiting for compaction at %s: %w", l.addr, err)
		}
		if end < 0 {
			end = filler.Offset
		}
		all, first := l.read(end, kgo.ReadUncommitted())
		committed, second := l.read(end, kgo.ReadCommitted())
		if err := errors.Join(first, second); err != nil {
			return nil, fmt.Errorf("waiting for compaction at %s: %w", l.addr, err)
		}
		left, keys, tombstones := facts{}, map[string]bool{}, false
		for _, r := range committed {
			keys[string(r.Key)], tombstones = true, tombstones || r.Value == nil
			left[fmt.Sprintf(".Records[%d]", r.Offset)] = describeRecord(r)
		}
		if len(keys) == len(all) && (!withoutTombstones || !tombstones) {
			return left, nil
		}
	}
}

// describeRecord is short, since only the beginning of a fact is compared. It tells null from empty.
func describeRecord(r *kgo.Record) string {
	return fmt.Sprintf("%q %d %x", r.Key, r.Timestamp.UnixMilli(), sha256.Sum256(fmt.Appendf(nil, "%#v %#v %#v", r.Key, r.Value, r.Headers)))
}

// read returns the records before one that is there.
func (l *compactedLog) read(end int64, level kgo.IsolationLevel) (records []*kgo.Record, err error) {
	c, err := l.client(kgo.ConsumeTopics(l.topic), kgo.FetchIsolationLevel(level))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for {
		fetches := c.PollFetches(l.ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		for _, r := range fetches.Records() {
			if r.Offset >= end {
				return records, nil
			}
			records = append(records, r)
		}
	}
}
