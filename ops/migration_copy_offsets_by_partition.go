package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// With by_partition, each offset of a group is on one side: on that which committed it last. So a group can work here on one
// topic and at the source on another, and can go back to the source and come again.

// maxMovedRows bounds the rows that one move rewrites. The others move with their first commit.
const maxMovedRows = 10_000

// partitionCopy decides one group of a request with by_partition.
type partitionCopy struct {
	*CopiedGroup
	tx    *store.ReadTx
	group store.Group // zero if there is none
	nowMs int64
	// followed counts the request's partitions that still follow the source afterwards, and moved the others.
	followed, moved int
}

func (c *CopiedGroup) decideByPartition(tx *store.ReadTx, nowMs int64) (change[GroupLocation], error) {
	g, _, err := tx.Group(c.GroupID)
	if err != nil {
		return change[GroupLocation]{}, err
	}
	p := &partitionCopy{CopiedGroup: c, tx: tx, group: g, nowMs: nowMs}
	switch {
	case c.Share:
		return p.decideShares()
	case g.Share:
		return p.ofOtherType(), nil
	}
	return p.decideOffsets()
}

// ofOtherType is the outcome for a group whose name a group of another type has here.
func (p *partitionCopy) ofOtherType() change[GroupLocation] {
	return change[GroupLocation]{answer: GroupLocation{GroupID: p.GroupID, Moved: true, OtherType: true}}
}

func (p *partitionCopy) location() GroupLocation {
	return GroupLocation{GroupID: p.GroupID, Moved: p.Move || (p.followed == 0 && (p.moved > 0 || p.group.Members > 0))}
}

func (p *partitionCopy) count(follows bool) {
	if follows {
		p.followed++
	} else {
		p.moved++
	}
}

// eachCopy calls do for the offsets of partitions that are being migrated.
func (p *partitionCopy) eachCopy(do func(store.LogKey, *store.Log, *CopiedOffset) error) error {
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

func (p *partitionCopy) moves(k store.LogKey) bool { return p.Move && hasTopic(p.TopicIDs, k.Topic) }

// hasTopic takes an empty list for all topics.
func hasTopic(topics []store.TopicID, id store.TopicID) bool {
	return len(topics) == 0 || slices.Contains(topics, id)
}

// position is how far a group has got here with a partition that has moved.
type position struct {
	offset, setAt int64
	source        store.SourceOffset
}

// reconcile reports whether a partition that has moved follows the source again, and else what is known of the source now.
func (p *partitionCopy) reconcile(here position, l *store.Log, atSource int64) (follows bool, known store.SourceOffset) {
	known = here.source
	seal := copyOf(l).Seal
	switch {
	case p.group.Members > 0:
	case seal != store.Absent && here.offset > seal && !known.Ahead: // it has read records that the source lacks
	case p.AgeMs > 0 && here.setAt > p.nowMs-p.AgeMs: // the source was read before, so the next reading decides
		return false, known
	case atSource != known.Copied && (atSource != known.Seen || atSource > here.offset):
		return true, known
	}
	known.Seen = atSource
	return false, known
}

func justCopied(offset int64) store.SourceOffset {
	return store.SourceOffset{Tracked: true, Copied: offset, Seen: offset}
}

func neverCopied() store.SourceOffset { return justCopied(store.Absent) }

func (p *partitionCopy) decideOffsets() (result change[GroupLocation], err error) {
	var rows []keyedOffset
	if p.Move && p.group.ID != 0 { // first, so that the source's offsets replace these rows
		if rows, err = p.movedOffsets(); err != nil {
			return result, err
		}
	}
	err = p.eachCopy(func(k store.LogKey, l *store.Log, o *CopiedOffset) error {
		old, exists, err := p.tx.GroupOffset(p.group.ID, k)
		row := p.nextOffset(old, exists, l, o)
		if row.GroupEpoch == store.EpochFollowing && p.moves(k) {
			row.GroupEpoch = store.EpochMoved
			row.CommittedAt = p.nowMs
		}
		p.count(row.GroupEpoch == store.EpochFollowing)
		if !exists || row != old {
			rows = append(rows, keyedOffset{k, row})
		}
		return err
	})
	result.answer = p.location()
	if len(rows) > 0 {
		result.write = func(tx *store.WriteTx) error { return putCopiedOffsets(tx, p.GroupID, p.group, rows, p.nowMs) }
	}
	return result, err
}

// movedOffsets also has the partitions of which the source has no offset any more.
func (p *partitionCopy) movedOffsets() (rows []keyedOffset, err error) {
	left := maxLocatingRows
	err = p.tx.GroupOffsets(p.group.ID, store.LogKey{}, func(k store.LogKey, o *store.GroupOffset) (bool, error) {
		if o.GroupEpoch == store.EpochFollowing && p.moves(k) {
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

func (p *partitionCopy) nextOffset(old store.GroupOffset, exists bool, l *store.Log, o *CopiedOffset) store.GroupOffset {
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
	default: // committed below feature level 9: the group is taken to have come from the source's offset
		old.Source = justCopied(min(o.Offset, old.Offset))
	}
	follows, known := p.reconcile(position{old.Offset, old.CommittedAt, old.Source}, l, o.Offset)
	if follows {
		return copied
	}
	old.Source = known
	return old
}

// trackCommit returns what the row of a commit keeps of the source: nothing, unless its topic is being migrated.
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
