package ops

import (
	"github.com/cpnode/cpnode/store"
)

// ListGroupsRequest lists groups by id, without their state. `broker_id` selects the groups of one coordinator. If `more`
// is true, continue after the last group.
type ListGroupsRequest struct {
	After    string `json:"after" default:"" maxlen:"1024" doc:"The last group id of the previous page."`
	BrokerID int32  `json:"broker_id" default:"-1" doc:"Only the groups that this broker coordinates; -1 = all."`
	Limit    int64  `json:"limit" default:"100" min:"1"`

	Type string `json:"type,omitzero" default:"" doc:"Only groups of this type: consumer or share."`
}

// ListGroupsResponse is one page of the list.
type ListGroupsResponse struct {
	Groups []GroupInfo `json:"groups"`
	More   bool        `json:"more"`
}

// Validate checks the type and the page size.
func (r *ListGroupsRequest) Validate(lim Limits) error {
	if r.Type != "" && r.Type != ConsumerGroupType && r.Type != ShareGroupType {
		return invalid("type", "must be %s, %s, or empty for all groups", ConsumerGroupType, ShareGroupType)
	}
	return checkListLimit(r.Limit, lim)
}

// Query reads the page with one forward scan. With a filter that matches few groups, it may scan all of them.
func (r *ListGroupsRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	response := &ListGroupsResponse{Groups: []GroupInfo{}}
	rows := listRows(r.Limit, lim)
	err := tx.Groups(r.After, func(id string, g *store.Group) (bool, error) {
		// Skip the last group of the previous page, and the groups that the filters by coordinator and by type exclude.
		if (id == r.After && id != "") || (r.BrokerID != noBroker && g.BrokerID != r.BrokerID) {
			return true, nil
		}
		if (r.Type == ConsumerGroupType && !g.Consumer) || (r.Type == ShareGroupType && !g.Share) {
			return true, nil
		}
		// A page must not end at the group whose id is empty, because that cursor would mean the start of the list.
		if n := len(response.Groups); n >= rows && response.Groups[n-1].GroupID != "" {
			response.More = true
			return false, nil
		}
		response.Groups = append(response.Groups, groupInfo(id, g))
		return true, nil
	})
	return response, err
}
