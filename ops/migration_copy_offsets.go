package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// In this file, a copy is a topic that is being migrated from another Kafka cluster, its source. A partition's seal is the offset
// from which this cluster assigns offsets in place of the source. See migration.go.

// CopyOffsetsRequest stores consumer groups' offsets for copied topics, with leader epoch -1. The offsets do not expire during
// the migration, and get-offsets lowers them to the seal. A group that has members or commits in this cluster, or was sent with
// `move`, receives only the offsets that it does not have yet.
//
// With `by_partition`, each partition moves independently: by `move`, or by a commit in this cluster. A
// partition follows the source again if its offset changes at the source while the group has no members in this cluster, unless
// the group has read beyond the seal. With `share`, the offsets are the start offsets of a share group, and are lowered to the
// end of the copy.
type CopyOffsetsRequest struct {
	Groups []CopiedGroup `json:"groups"`
}

// CopiedGroup holds the source's offsets of one group. The group is created if necessary.
type CopiedGroup struct {
	GroupID string         `json:"group_id" maxlen:"1024"`
	Offsets []CopiedOffset `json:"offsets" default:"[]" doc:"Offsets of topics that are not being migrated are ignored."`
	Move    bool           `json:"move" default:"false" doc:"These are the final offsets: from now on, the group commits to this cluster."`

	ByPartition bool            `json:"by_partition,omitzero" default:"false" doc:"Each partition moves independently. The fields below need it."`
	TopicIDs    []store.TopicID `json:"topic_ids,omitzero" default:"[]" doc:"The topics that move; empty = all."`
	AgeMs       int64           `json:"age_ms,omitzero" default:"0" min:"0" doc:"Time since the offsets were requested from the source. Newer commits in this cluster are kept."`
	Share       bool            `json:"share,omitzero" default:"false" doc:"The group is a share group."`
}

// CopiedOffset is a committed offset from the source. It has no leader epoch: the source's epochs mean nothing here, and the Java
// consumer reads nothing while its committed epoch is above the one in Metadata.
type CopiedOffset struct {
	TopicID   store.TopicID `json:"topic_id"`
	Partition int32         `json:"partition" min:"0"`
	Offset    int64         `json:"offset" min:"0"`
	Metadata  string        `json:"metadata" default:"" maxlen:"4096"`
}

// CopyOffsetsResponse has one result for each group, in request order.
type CopyOffsetsResponse struct {
	Groups []GroupLocation `json:"groups"`
}

// GroupLocation tells whether a group still commits at the source, or has moved to this cluster.
type GroupLocation struct {
	GroupID string `json:"group_id"`
	Moved   bool   `json:"moved"`

	OtherType bool `json:"other_type,omitzero" doc:"Only with by_partition: a group of another type has the name, so nothing is stored."`
	Behind    bool `json:"behind,omitzero" doc:"Only with share: the copy has not reached a start offset, so that partition has not moved."`
}

// Validate checks the size of the request against the limits.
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

// Begin returns steps whose entries each hold about s.ItemRows offsets. They log nothing if no offset changes. A group is never split.
func (r *CopyOffsetsRequest) Begin(s Settings) Steps {
	return stepsForItems(r.Groups, s.ItemRows, (*CopiedGroup).weight, func(results []GroupLocation) any {
		return &CopyOffsetsResponse{Groups: results}
	})
}

// weight returns what the group counts in the budget of an entry.
func (c *CopiedGroup) weight() int64 {
	weight := 1 + textWeight(c.GroupID) + int64(len(c.TopicIDs))
	for i := range c.Offsets {
		weight += 1 + textWeight(c.Offsets[i].Metadata)
	}
	return weight
}

// copiedOffsetRefreshMs is the interval at which an unchanged offset is written again. That keeps its commit time recent, so its
// retention starts at about the time when the migration ends.
const copiedOffsetRefreshMs = 10 * 60 * 1000

// keyedOffset is a group's offset with its partition.
type keyedOffset struct {
	key store.LogKey
	row store.GroupOffset
}

// decide stores the changed offsets of one group. Without ByPartition, the group moves to this cluster as a whole.
func (c *CopiedGroup) decide(tx *store.ReadTx, nowMs int64) (none decision[GroupLocation], err error) {
	if c.ByPartition {
		return c.decideByPartition(tx, nowMs)
	}
	g, _, err := tx.Group(c.GroupID)
	// If a share group has the name here, the offsets of the source's consumer group cannot be stored.
	if err != nil || g.Share {
		return decision[GroupLocation]{result: GroupLocation{GroupID: c.GroupID, Moved: true}}, err
	}
	place, err := locateGroup(tx, &g)
	if err != nil {
		return none, err
	}
	rows, err := c.changedOffsets(tx, g.ID, place, nowMs)
	d := decision[GroupLocation]{result: GroupLocation{GroupID: c.GroupID, Moved: place.here || c.Move}}
	if err != nil || len(rows) == 0 {
		return d, err
	}
	d.write = func(tx *store.WriteTx) error { return putCopiedOffsets(tx, c.GroupID, g, rows, nowMs) }
	return d, nil
}

// putCopiedOffsets stores the rows of a group. If g is zero, it first creates the group, without a coordinator.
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

// changedOffsets returns the rows to write for the group. A group that is already in use here gets only the offsets that it lacks.
func (c *CopiedGroup) changedOffsets(tx *store.ReadTx, group uint64, place groupPlace, nowMs int64) (rows []keyedOffset, err error) {
	epoch := store.EpochFollowing
	if place.here || c.Move {
		epoch = store.EpochMoved
	}
	// Record the move in at least one row, even if the source has no offsets left.
	if c.Move && place.isAtSource() {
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
		// A stored offset is kept if the group is in use here. Otherwise it is written again if it differs from the source's, if its
		// commit time is due for a refresh, or to record the move.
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

// copiesOffsets reports whether committed offsets of the topic are still taken from its source.
func copiesOffsets(t *store.Topic) bool {
	m := migrationOf(t)
	return !t.Deleted && m.HasSource() && !m.Reverting
}

// groupPlace says in which cluster a group is active. It is derived from the group's offsets, and not stored. So finishing,
// forcing or reverting a migration releases its groups without visiting them, and a group that was given back can be migrated
// again.
type groupPlace struct {
	here      bool         // it has members here, or has moved or committed here
	following *keyedOffset // the first offset that still follows the source
}

// isAtSource reports whether the group has copied offsets, and has not been used in this cluster.
func (p groupPlace) isAtSource() bool { return !p.here && p.following != nil }

// maxLocatingRows bounds the offsets that locateGroup reads.
const maxLocatingRows = 100_000

// locateGroup derives the place of a group from its members and offsets. g is zero for a group that does not exist.
func locateGroup(tx *store.ReadTx, g *store.Group) (place groupPlace, err error) {
	if here := g.Members > 0 || g.Share; here || g.ID == 0 {
		return groupPlace{here: here}, nil
	}
	var topics topicCache
	left := maxLocatingRows
	err = tx.GroupOffsets(g.ID, store.LogKey{}, func(k store.LogKey, o *store.GroupOffset) (bool, error) {
		_, live, err := topics.lookup(tx, k.Topic)
		switch {
		case !live:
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

// ReadableOffset returns the offset from which a consumer should continue. An offset that was copied, or was committed before the
// copy had reached it, is lowered to the seal. Above the seal, this cluster has other records than the source, and the consumer
// would skip them.
func ReadableOffset(tx *store.ReadTx, k store.LogKey, o *store.GroupOffset) (int64, error) {
	if !o.Copied() && !o.Source.Ahead {
		return o.Offset, nil
	}
	l, _, err := tx.LiveLog(k)
	if c, isCopy := l.Copy(); isCopy && c.Seal != store.Absent {
		return min(o.Offset, c.Seal), err
	}
	return o.Offset, err
}
