package mix

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// UndeleteWindow is how long the clients expect a deleted topic or table to stay in the trash.
const UndeleteWindow = 5 * time.Second

// mostPartitions bounds the growth of a shared topic.
const mostPartitions = 5

// changeTopics adds partitions to the shared topics. Other topics come, go and return, and their records share objects with the rest.
func (a *actor) changeTopics(ctx context.Context) {
	var former *topic
	for a.goesOn(time.Second) {
		if t := oneOf(a.random, a.shared...); t.partitions.Load() < mostPartitions && a.chance(50) {
			a.addPartition(ctx, t)
		}
		// A late request to create or delete a topic names no id, so only a topic without such a request leaves its name to the next.
		name := fmt.Sprint("passing-", a.random.Uint32())
		if former != nil {
			name = former.Name
			a.observer.Reach(recreatedTopic)
		}
		former = a.passTopic(ctx, name)
	}
}

func (a *actor) addPartition(ctx context.Context, t *topic) {
	count := t.partitions.Load() + 1
	insist(ctx, "a partition of "+t.Name, func(ctx context.Context) {
		err := must.Get(a.admin.UpdatePartitions(ctx, int(count), t.Name)).Error()
		if !errors.Is(err, kerr.InvalidPartitions) { // an earlier attempt has added it
			must.Do(err)
		}
	})
	t.partitions.Store(count)
	a.observer.Reach(addedPartition)
}

// passTopic takes a topic through its life. It returns that topic if it is certain to be deleted.
func (a *actor) passTopic(ctx context.Context, name string) *topic {
	t := a.createTopic(ctx, Topic{Name: name, Partitions: 1, Format: PlainJSON, Latency: oneOf(a.random, "", "bucket")})
	p := partition{t, 0}
	s := a.newSequencer(ctx, p)
	s.sendWindow(ctx)
	deleteTopic := func(ctx context.Context) { must.Do(must.Get(a.admin.DeleteTopic(ctx, name)).Err) }
	undelete := func(ctx context.Context) {
		response := must.Get(a.control.UndeleteTopic(ctx, &ops.UndeleteTopicRequest{TopicID: t.id}))
		must.Hold(response.Error == ops.None, "%s", response.Error) // a fault may have outlasted the trash
	}
	if attempt(ctx, deleteTopic) != nil {
		return nil
	}
	must.Sleep(ctx, a.upTo(time.Second))
	if attempt(ctx, undelete) != nil {
		return nil
	}
	a.observer.Reach(undeletedTopic)
	s.sendWindow(ctx)
	a.readWhole(ctx, p, false, verify.Final)
	if attempt(ctx, deleteTopic) != nil {
		return nil
	}
	return t
}

// deleteSome moves the start of a log, mostly into a batch.
func (a *actor) deleteSome(ctx context.Context, p partition) {
	start := a.listStart(ctx, p)
	end := a.listEnd(ctx, p, false)
	below := start + a.random.Int64N(max(end-start, 0)/2+1)
	if a.chance(10) {
		below = end
	}
	a.ledger.allowStart(p, below)
	var offsets kadm.Offsets
	offsets.AddOffset(p.Name, p.index, below, -1)
	deleted, found := must.Get(a.admin.DeleteRecords(ctx, offsets)).Lookup(p.Name, p.index)
	must.Hold(found && deleted.Err == nil, "%v", deleted.Err)
	if start := a.listStart(ctx, p); start < below {
		a.observer.Fail("deleted records are back: %s starts at %d after a deletion below %d", p, start, below)
	}
}
