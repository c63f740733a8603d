package convert

import (
	"cmp"
	"context"
	"math"
	"net"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// A key has records in several partitions after partitions were added, and also after the key's schema has changed, because producers
// choose the partition by the key's bytes. The table keeps no record of a deletion, or of where a row inherited a field from. A round with
// a record of such a key must therefore also see the key's later records that the table has already applied.
//
// endTogether prevents the table from applying the later records first. lookBack reads them again if they were appended to the log first.

// endTogether ends the round at the same record timestamp in all partitions, so that a key with records in several partitions is applied in
// order. The round ends at the lowest timestamp that an unfinished partition has reached. Each partition is cut at the first record with a
// higher timestamp, and the rest is left for a later round. A completely unread partition is ignored, or a round with very many partitions
// would keep nothing. The next round begins with the unread partition.
func (u *upserts) endTogether(cursors []*cursor) {
	endMs := int64(math.MaxInt64)
	byPartition := map[int32]*cursor{}
	for _, c := range cursors {
		byPartition[c.Partition] = c
		wasRead := c.latestMs > 0 || c.hasFailed
		if c.To < c.end && wasRead {
			endMs = min(endMs, c.latestMs)
		}
	}
	kept := 0
	for i, r := range u.rows {
		c := byPartition[r.partition]
		if r.timestampMs > endMs {
			c.To = min(c.To, r.offset)
		}
		if r.offset < c.To {
			u.rows[kept] = r
			u.changes[kept] = u.changes[i]
			kept++
		}
	}
	u.rows = u.rows[:kept]
	u.changes = u.changes[:kept]
	// Records are linked to their keys only now that the round's records are final, starting at record 0. followTruncations then
	// processes Debezium's truncate events, which report that a source table was emptied.
	u.index(0)
	u.followTruncations()
}

const (
	// maxLookBack limits how many records a round reads again, over all partitions. A topic with unordered timestamps reaches the limit in
	// every round.
	maxLookBack = 100_000
	// maxRepeatedBytes limits the size of the reread records that the round keeps.
	maxRepeatedBytes = 8 << 20
)

// lookBack rereads records that the table has already applied, and adds each record that may supersede a record of this round: a record
// with the same key, in another partition, and with the same or a higher record timestamp. The table alone cannot show such records,
// because it keeps no trace of a deletion.
func (r *round) lookBack(ctx context.Context, conn net.Conn, u *upserts) error {
	cursors, err := u.overlap(ctx)
	if err != nil {
		return err
	}
	own := len(u.rows)
	maxBytes := u.size + maxRepeatedBytes
	u.isLookingBack = true
	// Ignore a failure, because a lost object whose records are already in the table must not stop the table.
	_ = r.read(ctx, conn, cursors, func() bool { return u.size >= maxBytes })
	u.index(own)
	return ctx.Err()
}

// overlap returns cursors for the already applied records of each partition, starting at the lowest record timestamp of the round. The
// cursors cover at most maxLookBack records in total. With one partition, offsets order all records, so there are no cursors.
func (u *upserts) overlap(ctx context.Context) ([]*cursor, error) {
	partitions := u.Table.Partitions
	if len(u.newest) == 0 || len(partitions) == 1 {
		return nil, nil
	}
	oldest := slices.MinFunc(u.rows, func(a, b row) int { return cmp.Compare(a.timestampMs, b.timestampMs) })
	var cursors []*cursor
	var epochs []store.LeaderEpochs // of each cursor
	for some := range slices.Chunk(partitions, fetchPartitions) {
		request := &ops.ListOffsetsRequest{InTrash: u.Table.Finishing}
		for _, p := range some {
			request.Requests = append(request.Requests,
				ops.ListOffset{TopicID: u.Table.TopicID, Partition: p.Partition, Timestamp: oldest.timestampMs})
		}
		response, err := u.Plane.ListOffsets(ctx, request, api.Stale())
		if err != nil {
			return nil, err
		}
		for i, found := range response.Responses {
			if p := some[i]; found.Offset >= 0 && found.Offset < p.Offset {
				at := ops.TableRange{Partition: p.Partition, To: found.Offset}
				cursors = append(cursors, &cursor{TableRange: at, topic: u.Table.TopicID, end: p.Offset})
				epochs = append(epochs, p.LeaderEpochs)
			}
		}
	}
	for i, c := range cursors {
		c.To = max(c.To, epochs[i].OffsetBefore(c.end, int64(maxLookBack/len(cursors))))
	}
	return cursors, nil
}

// overtook reports whether r, an already applied record, may supersede a record of this round with the same key. r is compared with the
// key's record with the lowest timestamp: r must be in another partition, and have the same or a higher timestamp.
func (u *upserts) overtook(r *row, hash keyHash) bool {
	i, isChanged := u.newest[hash]
	if !isChanged || r.key == nil {
		return false
	}
	oldest := &u.rows[u.changes[i].oldest]
	return oldest.partition != r.partition && oldest.timestampMs <= r.timestampMs
}

// orderMovedKeys sorts by record timestamp the records of each key with records in several partitions (u.moved), rebuilds the key's chain
// of earlier records in the new order, and updates the key's newest record.
func (u *upserts) orderMovedKeys() {
	for hash := range u.moved {
		var records []int32
		for i := u.newest[hash]; i >= 0; i = u.changes[i].earlier {
			records = append(records, i)
		}
		slices.SortFunc(records, func(a, b int32) int { return cmp.Compare(u.rows[a].offset, u.rows[b].offset) })
		u.sortByTime(records)
		earlier := int32(-1)
		for _, i := range records {
			u.changes[i].earlier = earlier
			earlier = i
		}
		u.newest[hash] = earlier
	}
}

// sortByTime sorts records by timestamp and source position, but preserves offset order within each partition, because each record counts
// with the highest time so far in the same partition. A tombstone, which has no source position, therefore follows the matching delete
// event. The records must be sorted by offset on entry.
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
