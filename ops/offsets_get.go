package ops

import (
	"fmt"

	"github.com/cpnode/cpnode/store"
)

// GetOffsetsRequest returns the committed offsets of groups, for the given `partitions` or for all. Partitions without a commit
// and partitions of deleted topics are omitted. A result that exceeds the response limit returns status 413. `pending` also
// lists the partitions with pending offsets.
//
// With `trashed`, `withheld` lists the topics whose offsets are omitted but not deleted: topics in
// `partitions` that are in the trash, and topics in `topic_names` that are live or in the trash.
//
// With `migrated`, the response has `migrated` instead of offsets: which cluster the group is on for each entry of `partitions`
// and each partition of `topic_ids`, if that partition is being migrated.
type GetOffsetsRequest struct {
	Groups  []GroupPartitions `json:"groups"`
	Pending bool              `json:"pending,omitzero" default:"false" doc:"Also list the partitions for which an open transaction holds an offset."`
	Trashed bool              `json:"trashed,omitzero" default:"false" doc:"Also return withheld."`
	Locate  bool              `json:"locate,omitzero" default:"false" doc:"Also return location."`

	Migrated bool `json:"migrated,omitzero" default:"false" doc:"Return migrated instead of offsets."`
}

// GroupPartitions selects partitions of one group. If it has neither partitions nor topic names, it selects all that the group
// has committed.
type GroupPartitions struct {
	GroupID    string   `json:"group_id" maxlen:"1024"`
	Partitions []LogRef `json:"partitions" default:"[]"`
	TopicNames []string `json:"topic_names,omitzero" default:"[]" doc:"With trashed: topics whose ids the caller could not find."`

	TopicIDs []store.TopicID `json:"topic_ids,omitzero" default:"[]" doc:"With migrated: topics for which all partitions are requested."`
}

// GetOffsetsResponse has one result for each group, in request order.
type GetOffsetsResponse struct {
	Groups []GroupOffsets `json:"groups"`
}

// GroupOffsets has the committed offsets of one group, without those of deleted topics.
type GroupOffsets struct {
	GroupID  string        `json:"group_id"`
	Offsets  []GroupOffset `json:"offsets"`
	Pending  []LogRef      `json:"pending,omitzero" doc:"Only with pending."`
	Withheld []string      `json:"withheld,omitzero" doc:"Only with trashed: the requested topics whose offsets are omitted."`
	Location string        `json:"location,omitzero" doc:"Only with locate: source until the group moves in a migration; here once the group is in use in this cluster."`

	Migrated MigratedOffsets `json:"migrated,omitzero" doc:"Only with migrated."`
}

// The values of GroupOffsets.Location. It is empty for a group that has neither members nor offsets.
const (
	LocationSource = "source"
	LocationHere   = "here"
)

// GroupOffset is the committed offset of one partition.
type GroupOffset struct {
	TopicID     store.TopicID `json:"topic_id"`
	Partition   int32         `json:"partition"`
	Offset      int64         `json:"offset"`
	LeaderEpoch int32         `json:"leader_epoch"`
	Metadata    string        `json:"metadata"`
	CommittedAt int64         `json:"committed_at" doc:"Unix ms."`
}

// Validate checks the size of the request against the limits.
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

// Query reads one row for each offset. It rejects a request for more than lim.AnswerRows offsets instead of truncating the
// response, because a consumer would take a missing offset for one that was never committed.
func (r *GetOffsetsRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	q := offsetsQuery{tx: tx, rowsLeft: lim.AnswerRows}
	response := &GetOffsetsResponse{Groups: make([]GroupOffsets, len(r.Groups))}
	for i := range r.Groups {
		var err error
		response.Groups[i] = GroupOffsets{GroupID: r.Groups[i].GroupID, Offsets: []GroupOffset{}}
		if r.Migrated {
			response.Groups[i].Migrated, err = q.migratedOffsets(&r.Groups[i])
		} else {
			response.Groups[i].Offsets, err = q.committedOffsets(&r.Groups[i])
		}
		if err != nil {
			return nil, err
		}
		if r.Locate {
			if response.Groups[i].Location, err = q.location(r.Groups[i].GroupID); err != nil {
				return nil, err
			}
		}
		if r.Trashed {
			if response.Groups[i].Withheld, err = q.withheldTopics(&r.Groups[i]); err != nil {
				return nil, err
			}
		}
		if r.Pending && tx.Meta().Totals.OpenTransactions > 0 {
			if response.Groups[i].Pending, err = q.pendingPartitions(&r.Groups[i]); err != nil {
				return nil, err
			}
		}
	}
	return response, nil
}

var errTooManyOffsets = Errorf(RequestTooLarge,
	"groups: too many committed partitions for one response; request fewer groups, or specify partitions")

// hasOnlyNames reports whether p has topic names but no partitions. It then selects no offsets, rather than all.
func (p *GroupPartitions) hasOnlyNames() bool { return len(p.Partitions) == 0 && len(p.TopicNames) > 0 }

// location returns the value of GroupOffsets.Location for a group.
func (q *offsetsQuery) location(group string) (string, error) {
	g, _, err := q.tx.Group(group)
	if err != nil {
		return "", err
	}
	place, err := locateGroup(q.tx, &g)
	switch {
	case place.here:
		return LocationHere, err
	case place.isAtSource():
		return LocationSource, err
	}
	return "", err
}

// pendingPartitions returns those of the requested partitions for which an open transaction holds an offset of the group.
func (q *offsetsQuery) pendingPartitions(asked *GroupPartitions) ([]LogRef, error) {
	g, ok, err := q.tx.Group(asked.GroupID)
	if err != nil || !ok || asked.hasOnlyNames() {
		return nil, err
	}
	found, err := findPendingPartitions(q.tx, g.ID, asked.Partitions, q.rowsLeft)
	if q.rowsLeft -= len(found); q.rowsLeft < 0 {
		return nil, errTooManyOffsets
	}
	return found, err
}

// offsetsQuery holds the limit and the caches that the groups of one get-offsets request share.
type offsetsQuery struct {
	tx       *store.ReadTx
	topics   topicCache
	rowsLeft int                        // rows that the response can still take
	trash    map[string][]store.TopicID // the topics in the trash by name; nil until it is needed
}

// committedOffsets returns the group's offsets for the requested partitions, without those of deleted topics.
func (q *offsetsQuery) committedOffsets(asked *GroupPartitions) ([]GroupOffset, error) {
	offsets := []GroupOffset{}
	g, ok, err := q.tx.Group(asked.GroupID)
	if err != nil || !ok || asked.hasOnlyNames() {
		return offsets, err
	}
	take := func(k store.LogKey, o *store.GroupOffset) (bool, error) {
		_, live, err := q.topics.lookup(q.tx, k.Topic)
		if err != nil || !live {
			return err == nil, err
		}
		if q.rowsLeft--; q.rowsLeft < 0 {
			return false, errTooManyOffsets
		}
		offset, err := ReadableOffset(q.tx, k, o)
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
