package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// In this file, a copy is a topic that is being migrated from another Kafka cluster, its source. See migration.go.

// With by_partition, each offset of a group belongs to the cluster that committed it last. So a group can consume one topic here
// and another at the source, and can return to the source and move here again.

// maxMovedRows limits the rows that one move rewrites. Any others move with their first commit here.
const maxMovedRows = 10_000

// groupCopy holds the state for deciding one group of a request with by_partition.
type groupCopy struct {
	*CopiedGroup
	tx    *store.ReadTx
	group store.Group // zero if the group does not exist
	nowMs int64
	// followed counts the request's partitions that still follow the source afterwards, and moved counts the others.
	followed, moved int
}

// decideByPartition returns whether a group has moved from the source to this cluster, and the write that stores its copied offsets.
// It is the variant of decide for a group whose partitions move separately.
func (c *CopiedGroup) decideByPartition(tx *store.ReadTx, nowMs int64) (decision[GroupLocation], error) {
	g, _, err := tx.Group(c.GroupID)
	if err != nil {
		return decision[GroupLocation]{}, err
	}
	p := &groupCopy{CopiedGroup: c, tx: tx, group: g, nowMs: nowMs}
	switch {
	case c.Share:
		return p.decideShares()
	case g.Share:
		return p.typeConflict(), nil
	}
	return p.decideOffsets()
}

// typeConflict returns the decision for a group whose name belongs to a group of another type here. It stores nothing.
func (p *groupCopy) typeConflict() decision[GroupLocation] {
	return decision[GroupLocation]{result: GroupLocation{GroupID: p.GroupID, Moved: true, OtherType: true}}
}

// location returns the result for the group. It counts as moved if the request moves it, or if it is in use here and none of the
// request's partitions follows the source.
func (p *groupCopy) location() GroupLocation {
	return GroupLocation{GroupID: p.GroupID, Moved: p.Move || (p.followed == 0 && (p.moved > 0 || p.group.Members > 0))}
}

// countPartition counts one partition as following the source, or as moved.
func (p *groupCopy) countPartition(follows bool) {
	if follows {
		p.followed++
	} else {
		p.moved++
	}
}

// eachMigratingOffset calls do for those offsets of the request whose partitions are being migrated.
func (p *groupCopy) eachMigratingOffset(do func(store.LogKey, *store.Log, *CopiedOffset) error) error {
	return each(p.Offsets, func(o CopiedOffset) error {
		k := store.LogKey{Topic: o.TopicID, Partition: o.Partition}
		t, _, err := p.tx.Topic(k.Topic)
		if err != nil || !copiesOffsets(&t) {
			return err
		}
		l, exists, err := p.tx.LiveLog(k)
		if err != nil || !exists {
			return err
		}
		return do(k, &l, &o)
	})
}

// movesPartition reports whether the request moves the group's offset of partition k to this cluster.
func (p *groupCopy) movesPartition(k store.LogKey) bool {
	return p.Move && selectsTopic(p.TopicIDs, k.Topic)
}

// selectsTopic reports whether id is among topics. An empty list selects all topics.
func selectsTopic(topics []store.TopicID, id store.TopicID) bool {
	return len(topics) == 0 || slices.Contains(topics, id)
}

// movedPosition is a group's position in this cluster, for a partition that has moved.
type movedPosition struct {
	offset, setAt int64 // setAt is when the offset was last set, in Unix ms
	source        store.SourceOffset
}

// reconcile compares a moved partition with the source's current offset, isAtSource. It reports whether the group has gone back to
// the source, so that the partition must follow it again. Otherwise it returns what is now known about the source's offset.
func (p *groupCopy) reconcile(here movedPosition, l *store.Log, atSource int64) (follows bool, known store.SourceOffset) {
	known = here.source
	seal := copyOf(l).Seal
	switch {
	case p.group.Members > 0: // the group is active here
	case seal != store.Absent && here.offset > seal && !known.Ahead: // it has read records that the source lacks
	case p.AgeMs > 0 && here.setAt > p.nowMs-p.AgeMs: // the source was read before, so the next reading decides
		// The source was read before the latest commit here, so leave the decision to the next reading.
		return false, known
	case atSource != known.Copied && (atSource != known.Seen || atSource > here.offset):
		// The group has committed at the source since the offset was copied. That commit is either new since the last reading, or
		// ahead of the position here.
		return true, known
	}
	known.Seen = atSource
	return false, known
}

// justCopied returns the tracking state of a row that has just taken offset from the source.
func justCopied(offset int64) store.SourceOffset {
	return store.SourceOffset{Tracked: true, Copied: offset, Seen: offset}
}

// neverCopied returns the tracking state of a row that has never taken an offset from the source.
func neverCopied() store.SourceOffset { return justCopied(store.Absent) }

// decideOffsets returns the decision for a consumer group: it writes the rows that differ from the stored ones.
func (p *groupCopy) decideOffsets() (d decision[GroupLocation], err error) {
	var rows []keyedOffset
	// These rows come first, so that the source's current offsets below overwrite them.
	if p.Move && p.group.ID != 0 {
		if rows, err = p.movedOffsets(); err != nil {
			return d, err
		}
	}
	err = p.eachMigratingOffset(func(k store.LogKey, l *store.Log, o *CopiedOffset) error {
		old, exists, err := p.tx.GroupOffset(p.group.ID, k)
		row := p.nextOffset(old, exists, l, o)
		if row.GroupEpoch == store.EpochFollowing && p.movesPartition(k) {
			row.GroupEpoch = store.EpochMoved
			row.CommittedAt = p.nowMs
		}
		p.countPartition(row.GroupEpoch == store.EpochFollowing)
		if !exists || row != old {
			rows = append(rows, keyedOffset{k, row})
		}
		return err
	})
	d.result = p.location()
	if len(rows) > 0 {
		d.write = func(tx *store.WriteTx) error { return putCopiedOffsets(tx, p.GroupID, p.group, rows, p.nowMs) }
	}
	return d, err
}

// movedOffsets returns the group's stored offsets that the request moves, marked as moved. They include partitions for which the
// source no longer has an offset.
func (p *groupCopy) movedOffsets() (rows []keyedOffset, err error) {
	left := maxLocatingRows
	err = p.tx.GroupOffsets(p.group.ID, store.LogKey{}, func(k store.LogKey, o *store.GroupOffset) (bool, error) {
		if o.GroupEpoch == store.EpochFollowing && p.movesPartition(k) {
			row := *o
			row.GroupEpoch = store.EpochMoved
			row.CommittedAt = p.nowMs
			rows = append(rows, keyedOffset{k, row})
		}
		left--
		return left > 0 && len(rows) < maxMovedRows, nil
	})
	return rows, err
}

// nextOffset returns the row that a partition should have, given its stored row old and the source's offset o.
func (p *groupCopy) nextOffset(old store.GroupOffset, exists bool, l *store.Log, o *CopiedOffset) store.GroupOffset {
	copied := store.GroupOffset{
		Offset: o.Offset, LeaderEpoch: -1, Metadata: o.Metadata, CommittedAt: p.nowMs, GroupEpoch: store.EpochFollowing,
		Source: justCopied(o.Offset),
	}
	switch {
	case !exists:
		return copied
	case old.GroupEpoch == store.EpochFollowing:
		if old.Source == copied.Source && old.Metadata == o.Metadata && p.nowMs-old.CommittedAt < copiedOffsetRefreshMs {
			return old
		}
		return copied
	case old.Source.Tracked:
	case old.Copied():
		old.Source = justCopied(old.Offset)
	default: // committed below feature level 9: assume that the group came from the source's offset
		old.Source = justCopied(min(o.Offset, old.Offset))
	}
	follows, known := p.reconcile(movedPosition{old.Offset, old.CommittedAt, old.Source}, l, o.Offset)
	if follows {
		return copied
	}
	old.Source = known
	return old
}

// trackCommit returns the tracking state for the row of an offset that is committed here. It is zero unless the topic is being
// migrated.
func trackCommit(tx *store.ReadTx, group uint64, k store.LogKey, l *store.Log, offset int64) (none store.SourceOffset, err error) {
	if _, isCopy := l.Copy(); !isCopy {
		return none, nil
	}
	t, _, err := tx.Topic(k.Topic)
	if err != nil || t.Migration == nil {
		return none, err
	}
	old, exists, err := tx.GroupOffset(group, k)
	known := old.Source
	switch {
	case !exists:
		known = neverCopied()
	case known.Tracked:
	case old.Copied():
		known = justCopied(old.Offset)
	default:
		return none, err
	}
	known.Ahead = offset > l.HighWatermark
	return known, err
}
