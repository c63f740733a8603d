package ops

import (
	"errors"
	"math"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// DeleteOffsetsRequest forgets how far a consumer group has read partitions.
type DeleteOffsetsRequest struct {
	GroupID    string   `json:"group_id" maxlen:"1024"`
	GroupEpoch int64    `json:"group_epoch"`
	Partitions []LogRef `json:"partitions"`
}

// DeleteOffsetsResponse is NOT_COORDINATOR when the group has another epoch. What was not
// committed is no error.
type DeleteOffsetsResponse struct {
	Error Code `json:"error"`
}

// Validate bounds the request.
func (r *DeleteOffsetsRequest) Validate(lim Limits) error {
	return atMost("partitions", len(r.Partitions), lim.Items)
}

// Begin logs entries of s.ItemRows partitions.
func (r *DeleteOffsetsRequest) Begin(s Settings) Steps {
	of := deleteOffsets{groupID: r.GroupID, epoch: r.GroupEpoch}
	return &together[LogRef, Code]{
		items: r.Partitions, budget: s.ItemRows, weigh: weightOne[LogRef],
		decide: of.decide,
		command: func(items []LogRef) Command {
			return &deleteOffsets{r.GroupID, r.GroupEpoch, items}
		},
		respond: func(answers []Code) any {
			i := slices.IndexFunc(answers, func(c Code) bool { return c != None })
			if i < 0 {
				return &DeleteOffsetsResponse{Error: None}
			}
			return &DeleteOffsetsResponse{Error: answers[i]}
		},
	}
}

// deleteOffsets is the logged command.
type deleteOffsets struct {
	groupID    string
	epoch      int64
	partitions []LogRef
}

func (*deleteOffsets) Op() string { return "delete-offsets" }

func (c *deleteOffsets) fields() []any { return []any{&c.groupID, &c.epoch, &c.partitions} }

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
	if _, ok, err := tx.GroupOffset(g.ID, k); err != nil || !ok && len(pending.rows) == 0 {
		return change[Code]{answer: None}, err
	}
	return change[Code]{None, func(tx *store.WriteTx) error {
		return errors.Join(each(pending.rows, tx.DropPendingOffset), tx.DropGroupOffset(g.ID, k))
	}}, nil
}
