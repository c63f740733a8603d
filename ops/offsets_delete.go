package ops

import (
	"errors"
	"math"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// DeleteOffsetsRequest deletes a group's committed offsets for the given partitions. Partitions without a commit are
// ignored.
//
// With `committed_before` (feature level 8), it keeps later and pending commits, and keeps all unless the group still has
// `generation` and `sequence`. If it keeps any, it returns `INVALID_REQUEST`. The leader uses this to expire the offsets of
// topics to which no member subscribes.
type DeleteOffsetsRequest struct {
	GroupID    string   `json:"group_id" maxlen:"1024"`
	GroupEpoch int64    `json:"group_epoch"`
	Partitions []LogRef `json:"partitions"`

	CommittedBefore int64 `json:"committed_before,omitzero" default:"0" min:"0" doc:"Unix ms: keep later commits. Needs feature level 8."`
	Generation      int32 `json:"generation,omitzero" default:"0" doc:"With committed_before: the group's expected generation."`
	Sequence        int64 `json:"sequence,omitzero" default:"0" min:"0" doc:"With committed_before: the group's expected sequence."`
}

// DeleteOffsetsResponse is NOT_COORDINATOR when the group has another epoch, and INVALID_REQUEST when
// CommittedBefore has kept an offset. What was not committed is no error.
type DeleteOffsetsResponse struct {
	Error Code `json:"error"`
}

// Validate bounds the request.
func (r *DeleteOffsetsRequest) Validate(lim Limits) error {
	if r.CommittedBefore == 0 && (r.Generation != 0 || r.Sequence != 0) {
		return invalid("committed_before", "is required with generation and sequence")
	}
	return atMost("partitions", len(r.Partitions), lim.Items)
}

// Begin logs entries of s.ItemRows partitions.
func (r *DeleteOffsetsRequest) Begin(s Settings) Steps {
	of := deleteOffsets{groupID: r.GroupID, epoch: r.GroupEpoch,
		committedBefore: r.CommittedBefore, generation: r.Generation, sequence: r.Sequence}
	steps := &together[LogRef, Code]{
		items: r.Partitions, budget: s.ItemRows, weigh: weightOne[LogRef],
		decide: of.decide,
		command: func(items []LogRef) Command {
			command := of
			command.partitions = items
			return &command
		},
		respond: func(answers []Code) any {
			i := slices.IndexFunc(answers, func(c Code) bool { return c != None })
			if i < 0 {
				return &DeleteOffsetsResponse{Error: None}
			}
			return &DeleteOffsetsResponse{Error: answers[i]}
		},
	}
	if r.CommittedBefore != 0 {
		return gate(steps, GroupLifetimeLevel, "committed_before")
	}
	return steps
}

// deleteOffsets is the logged command.
type deleteOffsets struct {
	groupID    string
	epoch      int64
	partitions []LogRef

	committedBefore int64
	generation      int32
	sequence        int64
}

func (*deleteOffsets) Op() string { return "delete-offsets" }

func (c *deleteOffsets) fields() []any {
	return []any{&c.groupID, &c.epoch, &c.partitions, later{&c.committedBefore}, later{&c.generation}, later{&c.sequence}}
}

// Apply removes a row an item of the command.
func (c *deleteOffsets) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyTogether(tx, c.partitions, nowMs, c.decide)
}

func (c *deleteOffsets) decide(tx *store.ReadTx, p *LogRef, _ int64) (change[Code], error) {
	g, code, err := groupAt(tx, c.groupID, c.epoch)
	if err != nil || code != None {
		return change[Code]{answer: code}, err
	}
	k := store.LogKey{Topic: p.TopicID, Partition: p.Partition}
	pending := firstRows[store.PendingKey]{limit: math.MaxInt64} // at most one for each open transaction
	if err := tx.PendingOfPartition(g.ID, k, pending.add); err != nil {
		return change[Code]{}, err
	}
	o, ok, err := tx.GroupOffset(g.ID, k)
	if err != nil || (!ok && len(pending.rows) == 0) {
		return change[Code]{answer: None}, err
	}
	if c.committedBefore != 0 && (len(pending.rows) > 0 || !c.expired(&g, &o)) {
		return change[Code]{answer: InvalidRequest}, nil
	}
	return change[Code]{None, func(tx *store.WriteTx) error {
		return errors.Join(each(pending.rows, tx.DropPendingOffset), tx.DropGroupOffset(g.ID, k))
	}}, nil
}

// expired requires the group as the caller has read it. A member's subscription is stored before it is given partitions,
// so nobody has begun to read the topic meanwhile.
func (c *deleteOffsets) expired(g *store.Group, o *store.GroupOffset) bool {
	return g.Generation == c.generation && g.Sequence == c.sequence && o.CommittedAt < c.committedBefore
}
