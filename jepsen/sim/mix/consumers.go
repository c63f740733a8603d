package mix

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/test/framework/must"
)

// audience is one consumer, or one group, which must get every record.
type audience struct {
	mu  sync.Mutex
	got map[int]bool // by id
}

func newAudience() *audience { return &audience{got: map[int]bool{}} }

func (au *audience) add(id int) {
	au.mu.Lock()
	defer au.mu.Unlock()
	au.got[id] = true
}

func (au *audience) has(id int) bool {
	au.mu.Lock()
	defer au.mu.Unlock()
	return au.got[id]
}

// serve runs the members of an audience until it has got every committed record that the shared topics still have. Each member is an
// actor of its own, whose context ends then.
func (a *actor) serve(ctx context.Context, au *audience, members int, member func(*actor, context.Context)) {
	reading, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	for i := range members {
		a.fork(fmt.Sprint(a.name, "-", i)).run(&running, func(m *actor, _ context.Context) { member(m, reading) })
	}
	<-a.settled.Done()
	for _, p := range partitionsOf(a.shared...) {
		a.scanUntil(ctx, "the delivery of all records", p, true, func(_ context.Context, read verify.Read) {
			for _, r := range read.Records {
				must.Hold(au.has(r.ID), "a record was never delivered: offset %d of %s", r.Offset, p)
			}
		})
	}
}

// consumerOptions make some responses smaller than a batch, and let some fetches wait for more.
func (a *actor) consumerOptions(isCommitted bool) []kgo.Opt {
	return []kgo.Opt{
		kgo.ConsumeTopics(a.sharedNames()...), kgo.FetchIsolationLevel(isolation(isCommitted)),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchMaxWait(oneOf(a.random, 300*time.Millisecond, 2*time.Second)), kgo.FetchMinBytes(oneOf[int32](a.random, 1, 1, 1000)),
		kgo.FetchMaxPartitionBytes(oneOf[int32](a.random, 500, 8<<10, fullFetch)),
		kgo.FetchMaxBytes(oneOf[int32](a.random, 8<<10, fullFetch)), kgo.Rack(oneOf(a.random, "", "a", "b")),
	}
}

// consume has consumers without a group follow the shared topics in fetch sessions. Each goes on exactly where it was.
func (a *actor) consume(ctx context.Context) {
	au := newAudience()
	a.serve(ctx, au, 1, func(m *actor, ctx context.Context) {
		isCommitted := m.chance(60)
		client, closeClient := m.connect(append(m.consumerOptions(isCommitted), m.library(), m.release())...)
		defer closeClient()
		next := map[partition]int64{}
		for ctx.Err() == nil {
			client.PollFetches(ctx).EachPartition(func(fetched kgo.FetchTopicPartition) {
				if len(fetched.Records) > 0 {
					p := m.sharedPartition(fetched.Topic, fetched.Partition)
					next[p] = m.takePoll(au, p, m.newRead(p, next[p], isCommitted), &fetched.FetchPartition)
				}
			})
			// The consumer pauses so that it falls behind the cache. After the last write, pauses would only delay the final check.
			_ = sleep.For(m.settled, oneOf(m.random, 0, 0, 0, m.upTo(time.Second)))
		}
	})
}

// takePoll returns the offset after the records.
func (a *actor) takePoll(au *audience, p partition, read verify.Read, fetched *kgo.FetchPartition) int64 {
	a.ledger.take(&read, p, fetched)
	for _, r := range read.Records {
		au.add(r.ID)
	}
	// The library may have followed the log start by itself, and this response may be from a broker that knows only an earlier one.
	if (p.expires() || p.Trimmed) && fetched.Records[0].Offset > max(read.From, read.LogStart) {
		read.From = fetched.Records[0].Offset
	}
	a.ledger.addRead(p, read)
	return read.Next
}
