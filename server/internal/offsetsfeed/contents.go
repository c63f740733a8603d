package offsetsfeed

import (
	"cmp"
	"hash/maphash"
	"slices"
)

// contents represents the topic as compaction would leave it, by group and partition. A key whose last record is a tombstone has no entry.
type contents struct {
	groups map[string]map[partitionName]entry
	seed   maphash.Seed
	// round numbers the cycles. After a group has been compared, any of the group's entries with an older round is no longer in the state.
	round uint64
}

type entry struct {
	hash  uint64 // the hash of the last value
	round uint64 // the round in which the key was last written, or found in the state
}

func newContents() contents {
	return contents{groups: map[string]map[partitionName]entry{}, seed: maphash.MakeSeed()}
}

// add applies the next record of the topic to the contents, which keep only a hash of each value and the number of the current cycle
// (round). A nil value is a tombstone, and removes the key.
func (c *contents) add(r record) {
	entries := c.groups[r.group]
	if r.value == nil {
		delete(entries, r.partitionName)
		if len(entries) == 0 {
			delete(c.groups, r.group)
		}
		return
	}
	if entries == nil {
		entries = map[partitionName]entry{}
		c.groups[r.group] = entries
	}
	entries[r.partitionName] = entry{maphash.Bytes(c.seed, r.value), c.round}
}

// confirm marks the record's key as found in the state during the current cycle (round), and reports whether the topic already has the
// record's value.
func (c *contents) confirm(r record) (isCurrent bool) {
	entries := c.groups[r.group]
	e, found := entries[r.partitionName]
	if found {
		entries[r.partitionName] = entry{e.hash, c.round}
	}
	return found && e.hash == maphash.Bytes(c.seed, r.value)
}

// has reports whether the last record of a key has a value.
func (c *contents) has(k key) bool {
	_, found := c.groups[k.group][k.partitionName]
	return found
}

// unconfirmedOffsets returns the sorted partitions for which the topic has an offset of the group, although the current cycle (c.round)
// found no such offset in the state. The entry with an empty topic name is the group's metadata record, and is skipped.
func (c *contents) unconfirmedOffsets(group string) (gone []partitionName) {
	for name, e := range c.groups[group] {
		if e.round != c.round && name.topic != "" {
			gone = append(gone, name)
		}
	}
	slices.SortFunc(gone, func(a, b partitionName) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	return gone
}
