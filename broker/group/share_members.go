package group

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
)

// ShareMember is a stored member of a share group.
type ShareMember struct {
	ID     string
	Client Client
	// User is zero if the member has not authenticated, or if the coordinator runs a release that does not store users.
	User Viewer
	// Topics lists the subscribed topics, sorted.
	Topics []string
}

// ShareMembers returns the stored members of a share group, using stale reads. The broker that holds a share partition need not be the
// group's coordinator, and learns of the members this way. Any broker may call ShareMembers.
func (c *Coordinator) ShareMembers(ctx context.Context, id string) ([]ShareMember, error) {
	var members []ShareMember
	for request := (&ops.ListGroupMembersRequest{GroupID: id}); ; {
		page, err := c.plane.ListGroupMembers(ctx, request, api.Stale())
		if err != nil {
			return nil, err
		}
		for _, stored := range page.Members {
			row, err := decodeRow(stored.MemberID, stored.State)
			if err != nil {
				return nil, fmt.Errorf("group %q: %w", id, err)
			}
			members = append(members, ShareMember{row.ID, row.Client, row.Viewer, row.Topics})
			request.After = stored.MemberID
		}
		if !page.More {
			return members, nil
		}
	}
}
