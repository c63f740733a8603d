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

// A page of members ends when it reaches this many rows or bytes.
const memberPageRows, memberPageBytes = 1000, 4 << 20

// Validate returns nil, because the struct tags express all rules of the request.
func (*ListGroupMembersRequest) Validate(Limits) error { return nil }

// Query reads the page with one forward scan.
func (r *ListGroupMembersRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	response := &ListGroupMembersResponse{Error: GroupIDNotFound, Members: []GroupMember{}}
	g, ok, err := tx.Group(r.GroupID)
	if err != nil || !ok {
		return response, err
	}
	response.Error = None
	size := 0
	// Appending a zero byte gives the smallest id after the cursor.
	err = tx.GroupMembers(g.ID, r.After+"\x00", func(id string, state []byte) bool {
		if response.More = len(response.Members) == memberPageRows || size >= memberPageBytes; !response.More {
			response.Members = append(response.Members, GroupMember{MemberID: id, State: slices.Clone(state)})
			size += len(state)
		}
		return !response.More
	})
	return response, err
}
