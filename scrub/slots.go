package scrub

import (
	"cmp"
	"context"
	"hash/crc32"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/store"
)

// The scrub's period is divided into slots. Each data object and each table is permanently assigned to one slot, by a hash of the name. So
// every object is read once per period, regardless of age and of concurrent writes and deletions. Each slot has to list all files in the
// state, which is why the number of slots is limited.
const (
	maxSlots      = 256
	minSlotLength = time.Second
)

// requestBytes expresses the overhead of a request as a size: downloading this many bytes takes as long as one request.
const requestBytes = 1 << 20

// schedule describes how a period is divided into slots.
type schedule struct {
	slots      int64
	slotLength time.Duration
}

// confirmationTime is the time needed to confirm corruption, which takes several reads with pauses between them.
const confirmationTime = 10 * time.Second

// scheduleOf divides a period into slots. Time is reserved so that corruption is reported within the period: the confirmation time, and the
// length of one slot, because an object may be read early in the slot in one pass and late in the next.
func scheduleOf(period time.Duration) schedule {
	round := period - min(period/4, confirmationTime)
	slots := min(max(int64(round/minSlotLength), 1), maxSlots)
	// Dividing by slots+1 reserves the length of one slot.
	return schedule{slots, round / time.Duration(slots+1)}
}

// slot holds the objects of the current slot that remain to be read, sorted by key.
type slot struct {
	needs []walk.Need
	// weight is the total weight of the slot's objects, including the objects already read. Reads are spread over half of the slot's
	// length, so a lagging scrub reads at twice the average rate.
	weight int64
}

// weightOf returns the cost of reading an object, in bytes: the object's size plus the overhead of one request.
func weightOf(n walk.Need) int64 { return n.Size + requestBytes }

// timeFor returns the time allotted to reading an object, in proportion to the object's share of the slot's weight. All objects together
// get half of the slot's length, so a scrub that is behind can catch up at twice the average rate.
func (s schedule) timeFor(n walk.Need, in *slot) time.Duration {
	return time.Duration(float64(s.slotLength/2) * float64(weightOf(n)) / float64(in.weight))
}

// listSlot returns the objects of the slot with the given number whose keys are greater than after. A data object is assigned to a slot by
// the hash of the key, and a table's files by the hash of the table's directory. The slot's weight, which is the total size plus a fixed
// cost per request, paces the reads. The weight also counts the objects up to after, so that a resumed slot keeps the same pace.
func (c *Cluster) listSlot(ctx context.Context, s schedule, number int64, after string) (*slot, error) {
	isInSlot := func(name string) bool { return int64(crc32.ChecksumIEEE([]byte(name)))%s.slots == number%s.slots }
	var mu sync.Mutex
	listed := &slot{}
	add := func(n walk.Need) {
		mu.Lock()
		defer mu.Unlock()
		listed.weight += weightOf(n)
		if n.Key > after {
			listed.needs = append(listed.needs, n)
		}
	}
	err := c.eachObject(ctx, func(n walk.Need) error {
		if isInSlot(n.Key) {
			add(n)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	all, err := c.listTables(ctx)
	all = slices.DeleteFunc(all, func(t *store.Table) bool { return !isInSlot(t.Folder) })
	_, walkErr := c.walkTables(ctx, all, nil, add)
	slices.SortFunc(listed.needs, func(a, b walk.Need) int { return cmp.Compare(a.Key, b.Key) })
	return listed, cmp.Or(err, walkErr)
}
