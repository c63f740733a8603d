package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// CopyOffsetsRequest stores groups' offsets of copies, with leader epoch -1. They do not expire during the migration, and
// get-offsets lowers them to the seal. A group that has members or commits here, or was named with `move`, only gets the
// offsets that it lacks.
//
// With `by_partition` (feature level 9), each partition moves on its own: by `move`, or by a commit here. It follows the source
// again if its offset changes there while the group has no members here, unless the group has read beyond the seal. With
// `share`, the offsets are the start offsets of a share group, and are lowered to the end of the copy.
type CopyOffsetsRequest struct {
	Groups []CopiedGroup `json:"groups"`
}

// CopiedGroup is one group, which is created if need be.
type CopiedGroup struct {
	GroupID string         `json:"group_id" maxlen:"1024"`
	Offsets []CopiedOffset `json:"offsets" default:"[]" doc:"Those of topics that are not being migrated are ignored."`
	Move    bool           `json:"move" default:"false" doc:"These are the last: the group commits here from now on."`

	ByPartition bool            `json:"by_partition,omitzero" default:"false" doc:"Requires feature level 9. The fields below need it."`
	TopicIDs    []store.TopicID `json:"topic_ids,omitzero" default:"[]" doc:"The topics that move; empty = all."`
	AgeMs       int64           `json:"age_ms,omitzero" default:"0" min:"0" doc:"Since the source was asked. Newer commits here stay."`
	Share       bool            `json:"share,omitzero" default:"false" doc:"It is a share group."`
}

// CopiedOffset has no leader epoch. The source's epochs mean nothing here, and Java's consumer reads nothing while its
// committed epoch is above that of Metadata.
type CopiedOffset struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition" min:"0"`
	Offset    int64         `json:"offset" min:"0"`
	Metadata  string        `json:"metadata" default:"" maxlen:"4096"`
}

// CopyOffsetsResponse answers each group in the order of the request.
type CopyOffsetsResponse struct {
	Groups []GroupLocation `json:"groups"`
}

// GroupLocation says on which side a group is.
type GroupLocation struct {
	GroupID string `json:"group_id"`
	Moved   bool   `json:"moved"`

	OtherType bool `json:"other_type,omitzero" doc:"Only with by_partition: a group of another type has the name, so nothing is stored."`
	Behind    bool `json:"behind,omitzero" doc:"Only with share: the copy has not reached a start offset, so that partition has not moved."`
}

// Validate bounds the request.
func (r *CopyOffsetsRequest) Validate(lim Limits) error {
	for i := range r.Groups {
		g := &r.Groups[i]
		if err := atMost(fmt.Sprintf("groups[%d].offsets", i), len(g.Offsets), lim.Items); err != nil {
			return err
		}
		if err := atMost(fmt.Sprintf("groups[%d].topic_ids", i), len(g.TopicIDs), lim.Items); err != nil {
			return err
		}
		if !g.ByPartition && (g.Share || g.AgeMs != 0 || len(g.TopicIDs) > 0) {
			return invalid(fmt.Sprintf("groups[%d].by_partition", i), "must be set with topic_ids, age_ms or share")
		}
	}
	return atMost("groups", len(r.Groups), lim.Items)
}

// Begin logs entries of about s.ItemRows offsets, and none while no offset changes. A group is never split.
func (r *CopyOffsetsRequest) Begin(s Settings) Steps {
	steps := logItems(r.Groups, s.ItemRows, (*CopiedGroup).weight, func(answers []GroupLocation) any {
		return &CopyOffsetsResponse{Groups: answers}
	})
	for i := range r.Groups {
		if r.Groups[i].ByPartition {
			return gate(steps, GroupPartitionsLevel, fmt.Sprintf("groups[%d].by_partition", i))
		}
	}
	return steps
}

func (c *CopiedGroup) weight() int64 {
	weight := 1 + textWeight(c.GroupID) + int64(len(c.TopicIDs))
	for i := range c.Offsets {
		weight += 1 + textWeight(c.Offsets[i].Metadata)
	}
	return weight
}

// copiedOffsetRefreshMs is how often an unchanged offset is written again, so that its retention starts about when its
// migration ends.
const copiedOffsetRefreshMs = 10 * 60 * 1000

// keyedOffset is a group's offset with its partition.
type keyedOffset struct {
	key store.LogKey
	row store.GroupOffset
}

func (c *CopiedGroup) decide(tx *store.ReadTx, nowMs int64) (none change[GroupLocation], err error) {
	if c.ByPartition {
		return c.decideByPartition(tx, nowMs)
	}
	g, _, err := tx.Group(c.GroupID)
	if err != nil || g.Share { // the source's group of that name has no place here
		return change[GroupLocation]{answer: GroupLocation{GroupID: c.GroupID, Moved: true}}, err
	}
	place, err := locateGroup(tx, &g)
	if err != nil {
		return none, err
	}
	rows, err := c.changedOffsets(tx, g.ID, place, nowMs)
	result := change[GroupLocation]{answer: GroupLocation{GroupID: c.GroupID, Moved: place.here || c.Move}}
	if err != nil || len(rows) == 0 {
		return result, err
	}
	result.write = func(tx *store.WriteTx) error { return putCopiedOffsets(tx, c.GroupID, g, rows, nowMs) }
	return result, nil
}

// putCopiedOffsets creates the group if g is zero.
func putCopiedOffsets(tx *store.WriteTx, id string, g store.Group, rows []keyedOffset, nowMs int64) error {
	if g.ID == 0 {
		epoch := tx.NextGroupEpoch()
		g = store.Group{ID: uint64(epoch), Epoch: epoch, BrokerID: noBroker, BrokerEpoch: -1, EmptySince: nowMs}
		if err := tx.PutGroup(id, g); err != nil {
			return err
		}
	}
	return each(rows, func(o keyedOffset) error { return putOffset(tx, g.ID, o.key, o.row) })
}

func (c *CopiedGroup) changedOffsets(tx *store.ReadTx, group uint64, place groupPlace, nowMs int64) (rows []keyedOffset, err error) {
	epoch := store.EpochFollowing
	if place.here || c.Move {
		epoch = store.EpochMoved
	}
	if c.Move && place.atSource() { // one row says so, even if the source has no offsets left
		place.following.row.GroupEpoch = epoch
		rows = append(rows, *place.following)
	}
	err = each(c.Offsets, func(o CopiedOffset) error {
		k := store.LogKey{Topic: o.TopicID, Partition: o.Partition}
		t, _, err := tx.Topic(k.Topic)
		if err != nil || !copiesOffsets(&t) || int64(k.Partition) >= t.Logs {
			return err
		}
		old, exists, err := tx.GroupOffset(group, k)
		current := old.Offset == o.Offset && old.Metadata == o.Metadata && nowMs-old.CommittedAt < copiedOffsetRefreshMs
		if err != nil || (exists && (place.here || (current && !c.Move))) {
			return err
		}
		row := store.GroupOffset{Offset: o.Offset, LeaderEpoch: -1, Metadata: o.Metadata, CommittedAt: nowMs, GroupEpoch: epoch}
		rows = append(rows, keyedOffset{k, row})
		return nil
	})
	return rows, err
}

func copiesOffsets(t *store.Topic) bool {
	m := migrationOf(t)
	return !t.Deleted && m.HasSource() && !m.Reverting
}

// groupPlace follows from a group's offsets. So finish, a forced switch and revert release groups without visiting them,
// and a group that was given back can be migrated again.
type groupPlace struct {
	here      bool         // it has members, or has moved or committed here
	following *keyedOffset // the first offset that still follows the source
}

func (p groupPlace) atSource() bool { return !p.here && p.following != nil }

// maxLocatingRows bounds the offsets that locateGroup reads.
const maxLocatingRows = 100_000

// locateGroup takes the zero Group for one that does not exist.
func locateGroup(tx *store.ReadTx, g *store.Group) (place groupPlace, err error) {
	if here := g.Members > 0 || g.Share; here || g.ID == 0 {
		return groupPlace{here: here}, nil
	}
	var topics liveTopics
	left := maxLocatingRows
	err = tx.GroupOffsets(g.ID, store.LogKey{}, func(k store.LogKey, o *store.GroupOffset) (bool, error) {
		_, lives, err := topics.read(tx, k.Topic)
		switch {
		case !lives:
		case o.GroupEpoch != store.EpochFollowing:
			place.here = true
		case place.following == nil && topics.migration.HasSource():
			place.following = &keyedOffset{k, *o}
		}
		left--
		return !place.here && left > 0, err
	})
	return place, err
}

// readableOffset lowers an offset to the seal if it was copied, or committed before the copy had reached it: above the seal,
// the source's offsets are those of other records.
func readableOffset(tx *store.ReadTx, k store.LogKey, o *store.GroupOffset) (int64, error) {
	if !o.Copied() && !o.Source.Ahead {
		return o.Offset, nil
	}
	l, _, err := tx.LiveLog(k)
	if c, isCopy := l.Copy(); isCopy && c.Seal != store.Absent {
		return min(o.Offset, c.Seal), err
	}
	return o.Offset, err
}
