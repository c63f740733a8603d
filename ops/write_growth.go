package ops

import "github.com/cpnode/cpnode/store"

// Growth describes what a command would add to the state. A node whose disk is almost full uses it to limit operations that are
// registered with runsWhenFull, but that clients could use to consume more space.
type Growth struct {
	// NewGroup means that the command creates a consumer group.
	NewGroup bool
	// Bytes is the approximate growth of a group in bytes. It is negative if the group shrinks.
	Bytes int64
}

// GrowthOf estimates how much cmd would grow the state. The result is zero except for the commands with which clients can grow
// the state without a limit: claim-groups, put-group and alter-share-partitions.
func GrowthOf(cmd Command, read Reader) (growth Growth, err error) {
	switch c := cmd.(type) {
	case *itemsCommand[ClaimGroup, *ClaimedGroup, *ClaimGroup]:
		err = read(func(tx *store.ReadTx) (err error) {
			growth.NewGroup, err = createsGroup(tx, c.items)
			return err
		})
	case *requestCommand[PutGroupRequest, *PutGroupResponse, *PutGroupRequest]:
		err = read(func(tx *store.ReadTx) (err error) {
			growth, err = c.request.growth(tx)
			return err
		})
	case *alterSharePartitions:
		err = read(func(tx *store.ReadTx) (err error) {
			growth, err = c.growth(tx)
			return err
		})
	}
	return growth, err
}

// createsGroup reports whether any of the claims would create a group.
func createsGroup(tx *store.ReadTx, claims []ClaimGroup) (bool, error) {
	for _, c := range claims {
		if _, known, err := tx.Group(c.GroupID); err != nil || (!known && !c.IfExists) {
			return !known, err
		}
	}
	return false, nil
}

// growth returns the difference in size between the group and member states in the request and the stored ones that they replace.
func (r *PutGroupRequest) growth(tx *store.ReadTx) (Growth, error) {
	g, _, err := tx.Group(r.GroupID)
	if err != nil {
		return Growth{}, err
	}
	state, err := tx.GroupState(g.ID)
	bytes := 0
	if !r.MembersOnly {
		bytes = len(r.State) - len(state)
	}
	for i := 0; i < len(r.MemberStates) && err == nil; i++ {
		m := &r.MemberStates[i]
		bytes += memberBytes(m.MemberID, m.State)
		// The scan starts at the member's id and stops after one row, so it is a point lookup.
		err = tx.GroupMembers(g.ID, m.MemberID, func(id string, state []byte) bool {
			if id == m.MemberID {
				bytes -= memberBytes(id, state)
			}
			return false
		})
	}
	return Growth{Bytes: int64(bytes)}, err
}

// memberBytes returns the approximate size of a member's row. An empty state removes the row.
func memberBytes(id string, state []byte) int {
	if len(state) == 0 {
		return 0
	}
	return len(id) + len(state)
}
