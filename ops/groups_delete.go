package ops

import (
	"github.com/cpnode/cpnode/store"
)

// DeleteGroupsRequest deletes groups and their offsets, each group independently. A group with members returns
// `NON_EMPTY_GROUP`.
type DeleteGroupsRequest struct {
	Groups []DeleteGroup `json:"groups"`
}

// DeleteGroup identifies a group to delete, with the group epoch of its coordinator.
type DeleteGroup struct {
	GroupID    string `json:"group_id" maxlen:"1024"`
	GroupEpoch int64  `json:"group_epoch"`
}

// DeleteGroupsResponse has one result for each group, in request order: NOT_COORDINATOR,
// GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP or NONE.
type DeleteGroupsResponse struct {
	Errors []Code `json:"errors"`
}

// Validate checks the size of the request against the limits.
func (r *DeleteGroupsRequest) Validate(lim Limits) error {
	return atMost("groups", len(r.Groups), lim.Items)
}

// Begin returns steps that delete the groups one after another, in entries of at most s.ExpireRows offsets. The entry that
// removes a group's last offset also removes the group.
func (r *DeleteGroupsRequest) Begin(s Settings) Steps {
	return &perItemSteps[DeleteGroup, Code]{
		items:   r.Groups,
		begin:   func(g *DeleteGroup) Steps { return &deleteGroupSteps{command: deleteGroup{*g, s.ExpireRows}} },
		respond: func(results []Code) any { return &DeleteGroupsResponse{Errors: results} },
	}
}

// deleteGroupSteps repeats the command for one group until the group is gone.
type deleteGroupSteps struct {
	command deleteGroup
	code    Code
}

// Next returns the command if the group may be deleted. Otherwise the error code is the result.
func (s *deleteGroupSteps) Next(tx *store.ReadTx, _ int64) (Command, error) {
	_, code, err := s.command.check(tx)
	if err != nil || code != None {
		s.code = code
		return nil, err
	}
	return &s.command, nil
}

func (s *deleteGroupSteps) Took(result any) bool {
	r := result.(deleteGroupResult)
	s.code = r.code
	return !r.more
}

func (s *deleteGroupSteps) Answer() any { return s.code }

// deleteGroup is the log command of delete-groups.
type deleteGroup struct {
	group DeleteGroup
	rows  int64 // offsets that the entry may remove
}

// deleteGroupResult is the result of one deleteGroup entry.
type deleteGroupResult struct {
	code Code
	more bool // the group still exists, because it has rows left
}

func (*deleteGroup) Op() string { return "delete-groups" }

func (c *deleteGroup) fields() []any { return append(membersOf(&c.group), &c.rows) }

// check returns the group's row, and None if the caller is its coordinator and it has no members. Every entry checks this again,
// because a member may join between two of them.
func (c *deleteGroup) check(tx *store.ReadTx) (store.Group, Code, error) {
	g, ok, err := tx.Group(c.group.GroupID)
	switch {
	case err != nil || !ok:
		return g, GroupIDNotFound, err
	case g.Epoch != c.group.GroupEpoch:
		return g, NotCoordinator, nil
	case g.Members > 0:
		return g, NonEmptyGroup, nil
	}
	return g, None, nil
}

// Apply removes at most c.rows committed and pending offsets, or share partitions, and then the group if nothing is left of it.
func (c *deleteGroup) Apply(tx *store.WriteTx, _ int64) (any, error) {
	g, code, err := c.check(&tx.ReadTx)
	if err != nil || code != None {
		return deleteGroupResult{code: code}, err
	}
	keys, err := committedPartitions(&tx.ReadTx, g.ID, max(1, c.rows))
	if err != nil {
		return nil, err
	}
	for _, k := range keys {
		if err := tx.DropGroupOffset(g.ID, k); err != nil {
			return nil, err
		}
	}
	pending := rowCollector[store.PendingKey]{limit: max(1, c.rows) - int64(len(keys))}
	if err := tx.PendingOfGroup(g.ID, pending.add); err != nil {
		return nil, err
	}
	if err := each(pending.rows, tx.DropPendingOffset); err != nil {
		return nil, err
	}
	// A share group has no offsets, so its partitions get the whole budget.
	if keys, err = sharePartitionsIn(&tx.ReadTx, g.ID, max(1, c.rows)); err != nil {
		return nil, err
	}
	if err := each(keys, func(k store.LogKey) error { return tx.DropSharePartition(g.ID, k) }); err != nil {
		return nil, err
	}
	gone, err := dropIfEmpty(tx, c.group.GroupID, g)
	return deleteGroupResult{None, !gone}, err
}
