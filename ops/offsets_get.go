package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// GetOffsetsRequest returns the committed offsets of groups, for the given `partitions` or for all. Partitions without a
// commit and partitions of deleted topics are omitted. A result that exceeds the response limit returns status 413.
// `pending` also names the partitions with pending offsets.
//
// With `trashed` (feature level 8), `withheld` names the topics whose offsets are omitted but not gone: those of
// `partitions` that are in the trash, and those of `topic_names` that are live or in the trash.
//
// With `migrated`, the response has `migrated` instead of offsets: on which side the group is with each of `partitions`, and
// with each partition of `topic_ids`, as far as they are being migrated.
type GetOffsetsRequest struct {
	Groups  []GroupPartitions `json:"groups"`
	Pending bool              `json:"pending,omitzero" default:"false" doc:"Also name the partitions for which an open transaction holds an offset. Nodes running 0.2.0 or older reject this field."`
	Trashed bool              `json:"trashed,omitzero" default:"false" doc:"Also return withheld. Requires feature level 8."`
	Locate  bool              `json:"locate,omitzero" default:"false" doc:"Also return location. Requires feature level 8."`

	Migrated bool `json:"migrated,omitzero" default:"false" doc:"Return migrated instead of offsets. Nodes of 0.4.0 reject this field."`
}

// GroupPartitions names partitions of one group. Neither partitions nor topic names mean each that it has committed.
type GroupPartitions struct {
	GroupID    string   `json:"group_id" maxlen:"1024"`
	Partitions []LogRef `json:"partitions" default:"[]"`
	TopicNames []string `json:"topic_names,omitzero" default:"[]" doc:"With trashed: topics whose ids the caller could not find."`

	TopicIDs []store.TopicID `json:"topic_ids,omitzero" default:"[]" doc:"With migrated: topics of which all partitions are asked for."`
}

// GetOffsetsResponse answers each group in the order of the request.
type GetOffsetsResponse struct {
	Groups []GroupOffsets `json:"groups"`
}

// GroupOffsets has the partitions that the group has committed, without those of deleted topics.
type GroupOffsets struct {
	GroupID  string        `json:"group_id"`
	Offsets  []GroupOffset `json:"offsets"`
	Pending  []LogRef      `json:"pending,omitzero" doc:"Only with pending."`
	Withheld []string      `json:"withheld,omitzero" doc:"Only with trashed: the topics asked for that have offsets which are left out."`
	Location string        `json:"location,omitzero" doc:"Only with locate: source until it moves in a migration, here once it is in use."`

	Migrated MigratedOffsets `json:"migrated,omitzero" doc:"Only with migrated."`
}

// The values of GroupOffsets.Location. It is empty for a group that has neither members nor offsets.
const (
	LocationSource = "source"
	LocationHere   = "here"
)

// GroupOffset is one partition.
type GroupOffset struct {
	TopicID     store.TopicID `json:"topic_id"`
	Partition   int32         `json:"partition"`
	Offset      int64         `json:"offset"`
	LeaderEpoch int32         `json:"leader_epoch"`
	Metadata    string        `json:"metadata"`
	CommittedAt int64         `json:"committed_at" doc:"Unix ms."`
}

// Validate bounds the request.
func (r *GetOffsetsRequest) Validate(lim Limits) error {
	for i := range r.Groups {
		if err := atMost(fmt.Sprintf("groups[%d].partitions", i), len(r.Groups[i].Partitions), lim.Items); err != nil {
			return err
		}
		names := fmt.Sprintf("groups[%d].topic_names", i)
		if err := atMost(names, len(r.Groups[i].TopicNames), lim.Items); err != nil {
			return err
		}
		if len(r.Groups[i].TopicNames) > 0 && !r.Trashed {
			return invalid(names, "requires trashed")
		}
		ids := fmt.Sprintf("groups[%d].topic_ids", i)
		if err := atMost(ids, len(r.Groups[i].TopicIDs), lim.Items); err != nil {
			return err
		}
		if len(r.Groups[i].TopicIDs) > 0 && !r.Migrated {
			return invalid(ids, "requires migrated")
		}
	}
	return atMost("groups", len(r.Groups), lim.Items)
}

// Query reads a row an offset. More than lim.AnswerRows of them are refused: a consumer would
// take one that was left out for one that was never committed.
func (r *GetOffsetsRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	if err := needsLevel(tx, GroupLifetimeLevel, "trashed", r.Trashed); err != nil {
		return nil, err
	}
	if err := needsLevel(tx, MigrationLevel, "locate", r.Locate); err != nil {
		return nil, err
	}
	q := offsetsQuery{tx: tx, left: lim.AnswerRows}
	answer := &GetOffsetsResponse{Groups: make([]GroupOffsets, len(r.Groups))}
	for i := range r.Groups {
		var err error
		answer.Groups[i] = GroupOffsets{GroupID: r.Groups[i].GroupID, Offsets: []GroupOffset{}}
		if r.Migrated {
			answer.Groups[i].Migrated, err = q.migrated(&r.Groups[i])
		} else {
			answer.Groups[i].Offsets, err = q.of(&r.Groups[i])
		}
		if err != nil {
			return nil, err
		}
		if r.Locate {
			if answer.Groups[i].Location, err = q.location(r.Groups[i].GroupID); err != nil {
				return nil, err
			}
		}
		if r.Trashed {
			if answer.Groups[i].Withheld, err = q.withheld(&r.Groups[i]); err != nil {
				return nil, err
			}
		}
		if r.Pending && tx.Meta().Totals.OpenTransactions > 0 {
			if answer.Groups[i].Pending, err = q.pending(&r.Groups[i]); err != nil {
				return nil, err
			}
		}
	}
	return answer, nil
}

var errTooManyOffsets = Errorf(RequestTooLarge, "groups: too many committed partitions for one response; request fewer groups, or specify partitions")

// onlyNames reports whether no partition is asked for.
func (p *GroupPartitions) onlyNames() bool { return len(p.Partitions) == 0 && len(p.TopicNames) > 0 }

func (q *offsetsQuery) location(group string) (string, error) {
	g, _, err := q.tx.Group(group)
	if err != nil {
		return "", err
	}
	place, err := locateGroup(q.tx, &g)
	switch {
	case place.here:
		return LocationHere, err
	case place.atSource():
		return LocationSource, err
	}
	return "", err
}

func (q *offsetsQuery) pending(asked *GroupPartitions) ([]LogRef, error) {
	g, ok, err := q.tx.Group(asked.GroupID)
	if err != nil || !ok || asked.onlyNames() {
		return nil, err
	}
	found, err := pendingPartitions(q.tx, g.ID, asked.Partitions, q.left)
	if q.left -= len(found); q.left < 0 {
		return nil, errTooManyOffsets
	}
	return found, err
}

// offsetsQuery reads the offsets of several groups.
type offsetsQuery struct {
	tx     *store.ReadTx
	topics liveTopics
	left   int                        // rows that the answer may still take
	trash  map[string][]store.TopicID // by name; nil until it is needed
}

func (q *offsetsQuery) of(asked *GroupPartitions) ([]GroupOffset, error) {
	offsets := []GroupOffset{}
	g, ok, err := q.tx.Group(asked.GroupID)
	if err != nil || !ok || asked.onlyNames() {
		return offsets, err
	}
	take := func(k store.LogKey, o *store.GroupOffset) (bool, error) {
		_, lives, err := q.topics.read(q.tx, k.Topic)
		if err != nil || !lives {
			return err == nil, err
		}
		if q.left--; q.left < 0 {
			return false, errTooManyOffsets
		}
		offset, err := readableOffset(q.tx, k, o)
		offsets = append(offsets, GroupOffset{k.Topic, k.Partition, offset, o.LeaderEpoch, o.Metadata, o.CommittedAt})
		return true, err
	}
	if len(asked.Partitions) == 0 {
		err = q.tx.GroupOffsets(g.ID, store.LogKey{}, take)
		return offsets, err
	}
	err = each(asked.Partitions, func(p LogRef) error {
		o, ok, err := q.tx.GroupOffset(g.ID, p.key())
		if ok {
			_, err = take(p.key(), &o)
		}
		return err
	})
	return offsets, err
}
