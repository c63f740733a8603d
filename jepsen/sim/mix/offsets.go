package mix

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/test/framework/must"
)

// noOffset is that of a group which has committed none, or whose offset was deleted.
const noOffset = -1

// register is the offset of a group without members in one partition. Only one goroutine changes it.
type register struct {
	group string
	log   partition
	// acknowledged is the last commit that has succeeded. Each of unknown may take effect at any time.
	acknowledged int64
	unknown      []int64
	last         int64 // that was sent
}

// commitOffsets has several clients commit to the same groups at once, so that their commits share log entries.
func (a *actor) commitOffsets(context.Context) {
	if len(a.offsets) == 0 {
		for _, group := range []string{"bookmarks", "notes"} {
			for _, t := range a.shared {
				a.offsets = append(a.offsets, &register{group: group, log: partition{t, 0}, acknowledged: noOffset})
			}
		}
	}
	var committers sync.WaitGroup
	defer committers.Wait()
	for _, r := range a.offsets {
		a.fork(a.name).run(&committers, func(c *actor, ctx context.Context) {
			insist(ctx, "the first offset", func(ctx context.Context) { r.acknowledged = c.checkOffset(ctx, r) })
			r.unknown = nil // no earlier request is still on its way
			for c.goesOn(400 * time.Millisecond) {
				c.changeOffset(ctx, r)
				_ = attempt(ctx, func(ctx context.Context) { c.checkOffset(ctx, r) }) // only a response is checked
			}
			insist(ctx, "the last offset", func(ctx context.Context) { c.checkOffset(ctx, r) })
		})
	}
}

// changeOffset commits an offset, which may be lower than the one before, or deletes it.
func (a *actor) changeOffset(ctx context.Context, r *register) {
	r.last++
	next := r.last + 1000*a.random.Int64N(3)
	change := func(ctx context.Context) {
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: r.log.Name, Partition: r.log.index, At: next, LeaderEpoch: -1, Metadata: metadataOf(next)})
		must.Do(a.admin.CommitAllOffsets(ctx, r.group, offsets))
	}
	if a.chance(8) {
		next = noOffset
		change = func(ctx context.Context) {
			must.Do(must.Get(a.admin.DeleteOffsets(ctx, r.group, kadm.TopicsSet{r.log.Name: {r.log.index: {}}})).Error())
		}
	}
	if attempt(ctx, change) == nil && !a.ledger.mayBeUndone() {
		r.acknowledged = next
	} else {
		r.unknown = append(r.unknown, next)
	}
}

const metadataFormat = "at %d"

func metadataOf(offset int64) string { return fmt.Sprintf(metadataFormat, offset) }

// offsetBeforeRestore returns the offset that was committed, if the restore has moved that offset from the start of its gap to the end.
// Otherwise it returns the offset unchanged.
func (a *actor) offsetBeforeRestore(ctx context.Context, p partition, got kadm.Offset) int64 {
	var committed int64
	if _, err := fmt.Sscanf(got.Metadata, metadataFormat, &committed); err != nil || committed >= got.At {
		return got.At
	}
	if gapStart := kafka.BeforeGaps(ctx, a.direct, p.Name, map[int32]int64{p.index: got.At})[p.index]; committed != gapStart {
		return got.At
	}
	return committed
}

func (a *actor) checkOffset(ctx context.Context, r *register) (offset int64) {
	fetched := must.Get(a.admin.FetchOffsets(ctx, r.group))
	must.Do(fetched.Error())
	got, found := fetched.Lookup(r.log.Name, r.log.index)
	if !found {
		got.At = noOffset
	}
	got.At = a.offsetBeforeRestore(ctx, r.log, got.Offset)
	switch {
	case got.At != noOffset && got.Metadata != metadataOf(got.At):
		a.observer.Fail("an offset has the metadata of another: group %s has %+v", r.group, got)
	case got.At == r.acknowledged:
	case slices.Contains(r.unknown, got.At):
		a.observer.Reach(unknownOffset)
	default:
		a.observer.Fail("a committed offset is lost: group %s is at %d of %s instead of %d", r.group, got.At, r.log, r.acknowledged)
	}
	return got.At
}
