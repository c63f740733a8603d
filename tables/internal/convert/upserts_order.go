package convert

import (
	"cmp"
	"slices"
)

// A round reads its partitions in any order. A key has records in several of them after partitions were added, and also after its
// schema has changed, because producers choose the partition by the key's bytes.

// orderMovedKeys puts the records of each such key in the order of their timestamps.
func (u *upserts) orderMovedKeys() {
	for hash := range u.moved {
		var records []int32
		for i := u.newest[hash]; i >= 0; i = u.changes[i].earlier {
			records = append(records, i)
		}
		slices.Reverse(records)
		u.sortByTime(records)
		earlier := int32(-1)
		for _, i := range records {
			u.changes[i].earlier = earlier
			earlier = i
		}
		u.newest[hash] = earlier
	}
}

// sortByTime takes records in the order in which they were read, and keeps that within each partition. So a tombstone, which has no
// position, follows the deletion that it belongs to.
func (u *upserts) sortByTime(records []int32) {
	latest := map[int32]instant{} // by partition
	times := map[int32]instant{}  // by record
	for _, i := range records {
		partition := u.rows[i].partition
		own := instant{u.rows[i].timestampMs, u.changes[i].position, partition}
		latest[partition] = slices.MaxFunc([]instant{latest[partition], own}, instant.compare)
		times[i] = latest[partition]
	}
	slices.SortStableFunc(records, func(a, b int32) int { return times[a].compare(times[b]) })
}

// instant is an iceberg.Moment without its offset.
type instant struct {
	timestampMs, position int64
	partition             int32
}

func (a instant) compare(b instant) int {
	return cmp.Or(cmp.Compare(a.timestampMs, b.timestampMs), cmp.Compare(a.position, b.position), cmp.Compare(a.partition, b.partition))
}
