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
// With `committed_before`, it keeps later and pending commits, and keeps all offsets unless the group still
// has `generation` and `sequence`. If the request keeps any offset, it returns `INVALID_REQUEST`. The leader uses this to
// expire the offsets of topics to which no member subscribes.
type DeleteOffsetsRequest struct {
	GroupID    string   `json:"group_id" maxlen:"1024"`
	GroupEpoch int64    `json:"group_epoch"`
	Partitions []LogRef `json:"partitions"`

	CommittedBefore int64 `json:"committed_before,omitzero" default:"0" min:"0" doc:"Unix ms: keep later commits."`
	Generation      int32 `json:"generation,omitzero" default:"0" doc:"With committed_before: the group's expected generation."`
	Sequence        int64 `json:"sequence,omitzero" default:"0" min:"0" doc:"With committed_before: the group's expected sequence."`
}

// DeleteOffsetsResponse has the error NOT_COORDINATOR if the group has another epoch, and INVALID_REQUEST if CommittedBefore has
// kept an offset. A partition without an offset is not an error.
type DeleteOffsetsResponse struct {
	Error Code `json:"error"`
}

// Validate checks the size of the request against the limits.
func (r *DeleteOffsetsRequest) Validate(lim Limits) error {
	if r.CommittedBefore == 0 && (r.Generation != 0 || r.Sequence != 0) {
		return invalid("committed_before", "is required with generation and sequence")
	}
	return atMost("partitions", len(r.Partitions), lim.Items)
}

// Begin returns steps whose entries each hold at most s.ItemRows partitions.
func (r *DeleteOffsetsRequest) Begin(s Settings) Steps {
	template := deleteOffsets{groupID: r.GroupID, epoch: r.GroupEpoch,
		committedBefore: r.CommittedBefore, generation: r.Generation, sequence: r.Sequence}
	return &sharedEntrySteps[LogRef, Code]{
		items: r.Partitions, budget: s.ItemRows, weigh: weightOne[LogRef],
		decide: template.decide,
		command: func(items []LogRef) Command {
			command := template
			command.partitions = items
			return &command
		},
		respond: func(results []Code) any {
			i := slices.IndexFunc(results, func(c Code) bool { return c != None })
			if i < 0 {
				return &DeleteOffsetsResponse{Error: None}
			}
			return &DeleteOffsetsResponse{Error: results[i]}
		},
	}
}

// deleteOffsets is the log command of delete-offsets.
type deleteOffsets struct {
	groupID    string
	epoch      int64
	partitions []LogRef

	// These make the deletion conditional, unless committedBefore is 0: see DeleteOffsetsRequest.
	committedBefore int64
	generation      int32
	sequence        int64
}

func (*deleteOffsets) Op() string { return "delete-offsets" }

func (c *deleteOffsets) fields() []any {
	return []any{&c.groupID, &c.epoch, &c.partitions, later{&c.committedBefore}, later{&c.generation}, later{&c.sequence}}
}

// Apply removes the group's offsets for each partition of the command.
func (c *deleteOffsets) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyItems(tx, c.partitions, nowMs, c.decide)
}

// decide removes the committed offset and the pending offsets of one partition.
func (c *deleteOffsets) decide(tx *store.ReadTx, p *LogRef, _ int64) (decision[Code], error) {
	g, code, err := groupAt(tx, c.groupID, c.epoch)
	if err != nil || code != None {
		return decision[Code]{result: code}, err
	}
	k := store.LogKey{Topic: p.TopicID, Partition: p.Partition}
	pending := rowCollector[store.PendingKey]{limit: math.MaxInt64} // at most one for each open transaction
	if err := tx.PendingOfPartition(g.ID, k, pending.add); err != nil {
		return decision[Code]{}, err
	}
	o, ok, err := tx.GroupOffset(g.ID, k)
	if err != nil || (!ok && len(pending.rows) == 0) {
		return decision[Code]{result: None}, err
	}
	if c.committedBefore != 0 && (len(pending.rows) > 0 || !c.isExpired(&g, &o)) {
		return decision[Code]{result: InvalidRequest}, nil
	}
	return decision[Code]{None, func(tx *store.WriteTx) error {
		return errors.Join(each(pending.rows, tx.DropPendingOffset), tx.DropGroupOffset(g.ID, k))
	}}, nil
}

// isExpired reports whether the offset is old enough, and the group is still as the caller has read it. A member's subscription
// is stored before it is assigned partitions, so in an unchanged group nobody can have begun to read the topic.
func (c *deleteOffsets) isExpired(g *store.Group, o *store.GroupOffset) bool {
	return g.Generation == c.generation && g.Sequence == c.sequence && o.CommittedAt < c.committedBefore
}
