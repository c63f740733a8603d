package recovery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

// compactedTopic has one partition. Its tombstones outlast a run.
const compactedTopic = "compacted"

var compactedConfig = map[string]*string{"cleanup.policy": new("compact"), "segment.ms": new("100"), "min.cleanable.dirty.ratio": new("0")}

// randomUpdate writes some keys so seldom that their last value has been through many passes and restores.
func randomUpdate(number int64) *kgo.Record {
	r := &kgo.Record{Topic: compactedTopic, Key: fmt.Append(nil, "key-", rand.N(1+rand.N(40))), Value: fmt.Append(nil, number)}
	switch rand.N(20) {
	case 0:
		r.Value = kafka.Ballast(largeBytes)
	case 1, 2:
		r.Value = nil
	}
	return r
}

// readUpdates adds to held the acknowledged updates that a cluster has or has replaced. That must be all up to its last record.
func readUpdates(ctx context.Context, g *generation, acks *ledger, held map[item]bool) {
	client := newKafkaClient(g.KafkaAddrs(), kgo.ConsumeTopics(compactedTopic))
	defer client.Close()
	end := kafka.RecordEnds(ctx, client, compactedTopic, kadm.NewClient(client).ListEndOffsets)[0]
	last := map[string]item{}
	for next := int64(0); next < end; {
		fetches := client.PollFetches(ctx)
		must.Hold(ctx.Err() == nil, "topic %s can be read up to offset %d of %d: %w", compactedTopic, next, end, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { last[string(r.Key)], next = recordItem(r), r.Offset+1 })
	}
	for i := range acks.all() {
		if i.kind == kindUpdate && i.offset < end {
			must.Hold(last[i.name] == i || last[i.name].offset > i.offset, "%s: %s", lastValueLost, i)
			held[i] = true
		}
	}
}

// insidePass reports whether the state of a node that has not started has a running compaction pass.
func insidePass(dir string) (running bool) {
	must.Do(store.Dump(filepath.Join(dir, datadir.StateFile), func(store.Meta) error { return nil }, func(row store.Row) error {
		state, ok := row.Value["compaction"].(*store.Compaction)
		running = running || ok && state.Pass.Running
		return nil
	}))
	return running
}
