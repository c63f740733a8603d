package ops

import (
	"github.com/cpnode/cpnode/store"
)

// DeleteGroupsRequest deletes groups and their offsets, each group independently. A group with members returns
// `NON_EMPTY_GROUP`.
type DeleteGroupsRequest struct {
	Groups []DeleteGroup `json:"groups"`
}

// DeleteGroup is one of them.
type DeleteGroup struct {
	GroupID    string `json:"group_id" maxlen:"1024"`
	GroupEpoch int64  `json:"group_epoch"`
}

// DeleteGroupsResponse answers each group in the order of the request: NOT_COORDINATOR,
// GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP or NONE.
type DeleteGroupsResponse struct {
	Errors []Code `json:"errors"`
}

// Validate bounds the request.
func (r *DeleteGroupsRequest) Validate(lim Limits) error {
	return atMost("groups", len(r.Groups), lim.Items)
}

// Begin logs entries of s.ExpireRows offsets of one group, with the last of which it goes.
func (r *DeleteGroupsRequest) Begin(s Settings) Steps {
	return &inTurn[DeleteGroup, Code]{
		items:   r.Groups,
		begin:   func(g *DeleteGroup) Steps { return &deleteGroupSteps{command: deleteGroup{*g, s.ExpireRows}} },
		respond: func(answers []Code) any { return &DeleteGroupsResponse{Errors: answers} },
	}
}

// deleteGroupSteps drains one group.
type deleteGroupSteps struct {
	command deleteGroup
	answer  Code
}

func (s *deleteGroupSteps) Next(tx *store.ReadTx, _ int64) (Command, error) {
	_, code, err := s.command.decide(tx)
	if err != nil || code != None {
		s.answer = code
		return nil, err
	}
	return &s.command, nil
}

func (s *deleteGroupSteps) Took(result any) bool {
	r := result.(deletedGroup)
	s.answer = r.answer
	return !r.more
}

func (s *deleteGroupSteps) Answer() any { return s.answer }

// deleteGroup is the logged command.
type deleteGroup struct {
	group DeleteGroup
	rows  int64 // offsets that the entry may remove
}

// deletedGroup is the result of one entry.
type deletedGroup struct {
	answer Code
	more   bool // the group has offsets left
}

func (*deleteGroup) Op() string { return "delete-groups" }

func (c *deleteGroup) fields() []any { return append(membersOf(&c.group), &c.rows) }

func (c *deleteGroup) decide(tx *store.ReadTx) (store.Group, Code, error) {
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

// Apply removes offsets of the command's budget, and the group when none are left.
func (c *deleteGroup) Apply(tx *store.WriteTx, _ int64) (any, error) {
	g, code, err := c.decide(&tx.ReadTx)
	if err != nil || code != None {
		return deletedGroup{answer: code}, err
	}
	keys, err := offsetsIn(&tx.ReadTx, g.ID, max(1, c.rows))
	if err != nil {
		return nil, err
	}
	for _, k := range keys {
		if err := tx.DropGroupOffset(g.ID, k); err != nil {
			return nil, err
		}
	}
	pending := firstRows[store.PendingKey]{limit: max(1, c.rows) - int64(len(keys))}
	if err := tx.PendingOfGroup(g.ID, pending.add); err != nil {
		return nil, err
	}
	if err := each(pending.rows, tx.DropPendingOffset); err != nil {
		return nil, err
	}
	if keys, err = sharePartitionsIn(&tx.ReadTx, g.ID, max(1, c.rows)); err != nil { // such a group has no offsets
		return nil, err
	}
	if err := each(keys, func(k store.LogKey) error { return tx.DropSharePartition(g.ID, k) }); err != nil {
		return nil, err
	}
	gone, err := dropIfEmpty(tx, c.group.GroupID, g)
	return deletedGroup{None, !gone}, err
}
