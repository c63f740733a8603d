package recovery

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	kindRecord    = "record"
	kindUpdate    = "update"           // of the compacted topic
	kindCommitted = "committed record" // of the transactional topic
	kindOffset    = "group offset"
	kindUser      = "user"
)

// item is something that a cluster holds.
type item struct {
	kind, name string
	partition  int32
	offset     int64
	checksum   uint32
}

func recordItem(r *kgo.Record) item {
	kind := kindRecord
	switch r.Topic {
	case compactedTopic:
		kind = kindUpdate
	case transactionalTopic:
		kind = kindCommitted
	}
	return item{kind, string(r.Key), r.Partition, r.Offset, crc32.ChecksumIEEE(r.Value)}
}

func (i item) String() string {
	if i.kind == kindRecord || i.kind == kindUpdate || i.kind == kindCommitted {
		return fmt.Sprintf("%s %s at offset %d of partition %d", i.kind, i.name, i.offset, i.partition)
	}
	return i.kind + " " + i.name
}

type span struct{ sent, acked time.Time }

// ledger is what was acknowledged, and has not been lost in a restore that was allowed to lose it.
type ledger struct {
	numbers atomic.Int64
	mu      sync.Mutex
	items   map[item]span
}

func (l *ledger) number() int64 { return l.numbers.Add(1) }

func (l *ledger) add(i item, sent time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.items[i] = span{sent, time.Now()}
}

func (l *ledger) all() map[item]span {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.items)
}

// fork returns a ledger that goes on from this one.
func (l *ledger) fork() *ledger {
	forked := &ledger{items: l.all()}
	forked.numbers.Store(l.numbers.Load())
	return forked
}

// losses is what a restore did not bring back.
type losses struct {
	count   int
	oldest  item
	ackedAt time.Time // of oldest
}

// settle removes what a restored cluster lacks. That must be a suffix of the history: nothing that was sent after a
// lost item's acknowledgement may be there.
func (l *ledger) settle(held map[item]bool) (lost losses, _ error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, s := range l.items {
		if held[i] {
			continue
		}
		if lost.count++; lost.count == 1 || s.acked.Before(lost.ackedAt) {
			lost.oldest, lost.ackedAt = i, s.acked
		}
		delete(l.items, i)
	}
	for i, s := range l.items {
		if lost.count > 0 && s.sent.After(lost.ackedAt) {
			return lost, fmt.Errorf("%s: %s is lost, and the later %s is there", notAPrefix, lost.oldest, i)
		}
	}
	return lost, nil
}

// readAll reads all items from a cluster that nobody writes to.
func readAll(ctx context.Context, g *generation, acks *ledger) map[item]bool {
	ctx, cancel := context.WithTimeout(ctx, localcluster.Patience)
	defer cancel()
	client := newKafkaClient(g.KafkaAddrs(), kgo.ConsumeTopics(keptTopic))
	defer client.Close()
	held := readRecords(ctx, client)
	readUpdates(ctx, g, acks, held)
	readCommitted(ctx, g, acks, held)
	for _, u := range must.Get(g.client.ListUsers(ctx, &ops.ListUsersRequest{})).Users {
		held[item{kind: kindUser, name: u.Name}] = true
	}
	var groups []string
	for i := range acks.all() {
		if i.kind == kindOffset {
			groups = append(groups, i.name)
		}
	}
	must.Retry(ctx, "the groups' offsets", func() {
		for group, answer := range kadm.NewClient(client).FetchManyOffsets(ctx, groups...) {
			must.Do(answer.Err)
			answer.Fetched.Each(func(o kadm.OffsetResponse) { held[item{kind: kindOffset, name: group, offset: o.At}] = true })
		}
	})
	return held
}

func readRecords(ctx context.Context, client *kgo.Client) map[item]bool {
	held := map[item]bool{}
	var next [partitions]int64
	for p, end := range kafka.RecordEnds(ctx, client, keptTopic, kadm.NewClient(client).ListEndOffsets) {
		for next[p] < end {
			fetches := client.PollFetches(ctx)
			must.Hold(ctx.Err() == nil, "partition %d can be read up to offset %d of %d: %w", p, next[p], end, fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { held[recordItem(r)], next[r.Partition] = true, r.Offset+1 })
		}
	}
	return held
}
