package ops

import (
	"slices"

	"github.com/cpnode/cpnode/store"
)

// ListGroupMembersRequest lists the member rows of a group by id. If `more` is true, continue `after` the last member.
type ListGroupMembersRequest struct {
	GroupID string `json:"group_id" maxlen:"1024"`
	After   string `json:"after" default:"" maxlen:"1024" doc:"The last member id of the previous page."`
}

// ListGroupMembersResponse is one page. It is empty for a classic group, whose members are in its state.
type ListGroupMembersResponse struct {
	Error   Code          `json:"error" doc:"NONE or GROUP_ID_NOT_FOUND."`
	Members []GroupMember `json:"members"`
	More    bool          `json:"more"`
}

// A page of members ends at so many rows or bytes.
const memberPageRows, memberPageBytes = 1000, 4 << 20

// Validate has nothing to check beyond the fields' bounds.
func (*ListGroupMembersRequest) Validate(Limits) error { return nil }

// Query is one forward scan.
func (r *ListGroupMembersRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	answer := &ListGroupMembersResponse{Error: GroupIDNotFound, Members: []GroupMember{}}
	g, ok, err := tx.Group(r.GroupID)
	if err != nil || !ok {
		return answer, err
	}
	answer.Error = None
	size := 0
	err = tx.GroupMembers(g.ID, r.After+"\x00", func(id string, state []byte) bool {
		if answer.More = len(answer.Members) == memberPageRows || size >= memberPageBytes; !answer.More {
			answer.Members = append(answer.Members, GroupMember{MemberID: id, State: slices.Clone(state)})
			size = size + len(state)
		}
		return !answer.More
	})
	return answer, err
}
