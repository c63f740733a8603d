package ops

import "github.com/cpnode/cpnode/store"

// Growth is what a command adds to the state although its operation runs when the disk is full.
type Growth struct {
	// NewGroup says that it creates a consumer group.
	NewGroup bool
	// Bytes is about how much a consumer group grows; negative if it shrinks.
	Bytes int64
}

// GrowthOf is zero for all commands but those by which clients can make the state grow without a limit.
func GrowthOf(cmd Command, read Reader) (growth Growth, err error) {
	switch c := cmd.(type) {
	case *someItems[ClaimGroup, *ClaimedGroup, *ClaimGroup]:
		err = read(func(tx *store.ReadTx) (err error) {
			growth.NewGroup, err = createsGroup(tx, c.items)
			return err
		})
	case *wholeCommand[PutGroupRequest, *PutGroupResponse, *PutGroupRequest]:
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

func createsGroup(tx *store.ReadTx, claims []ClaimGroup) (bool, error) {
	for _, c := range claims {
		if _, known, err := tx.Group(c.GroupID); err != nil || (!known && !c.IfExists) {
			return !known, err
		}
	}
	return false, nil
}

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
		err = tx.GroupMembers(g.ID, m.MemberID, func(id string, state []byte) bool {
			if id == m.MemberID {
				bytes -= memberBytes(id, state)
			}
			return false
		})
	}
	return Growth{Bytes: int64(bytes)}, err
}

func memberBytes(id string, state []byte) int {
	if len(state) == 0 {
		return 0
	}
	return len(id) + len(state)
}
