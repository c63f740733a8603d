package ops

import (
	"github.com/cpnode/cpnode/store"
)

// DescribeGroupsRequest returns groups with their `state`. A group that was never claimed or was deleted returns
// `GROUP_ID_NOT_FOUND`. More than 64 MiB of state returns status 413.
type DescribeGroupsRequest struct {
	GroupIDs []string `json:"group_ids" maxlen:"1024"`
}

// DescribeGroupsResponse answers each group in the order of the request.
type DescribeGroupsResponse struct {
	Groups []DescribedGroup `json:"groups"`
}

// DescribedGroup is one group; GROUP_ID_NOT_FOUND: there is none, and the rest says nothing.
type DescribedGroup struct {
	Error Code `json:"error"`
	GroupInfo
	State Bytes `json:"state"`

	Sequence int64             `json:"sequence,omitzero" doc:"Of its last put-group, if that had one."`
	Config   map[string]string `json:"config,omitzero"`
}

// GroupInfo is what the control plane itself knows of a consumer group.
type GroupInfo struct {
	GroupID      string `json:"group_id"`
	BrokerID     int32  `json:"broker_id" doc:"Its coordinator, which may be fenced by now."`
	BrokerEpoch  int64  `json:"broker_epoch"`
	GroupEpoch   int64  `json:"group_epoch"`
	Generation   int32  `json:"generation"`
	ProtocolType string `json:"protocol_type"`
	Members      int32  `json:"members"`
	EmptySince   int64  `json:"empty_since" doc:"Unix ms; -1 while it has members."`
	Type         string `json:"type,omitzero" doc:"consumer (KIP-848) or share (KIP-932); absent for a classic group."`
}

// maxStateBytes bounds what the states of groups take in one answer.
const maxStateBytes = 64 << 20

// Validate bounds the request.
func (r *DescribeGroupsRequest) Validate(lim Limits) error {
	return atMost("group_ids", len(r.GroupIDs), lim.Items)
}

// Query reads three rows a group.
func (r *DescribeGroupsRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	size := 0
	groups, err := answerEach(r.GroupIDs, func(id *string) (DescribedGroup, error) {
		g, ok, err := tx.Group(*id)
		if err != nil || !ok {
			return DescribedGroup{Error: GroupIDNotFound, GroupInfo: GroupInfo{*id, noBroker, -1, -1, -1, "", -1, -1, ""}}, err
		}
		config, err := tx.GroupConfig(*id)
		if err != nil {
			return DescribedGroup{}, err
		}
		state, err := tx.GroupState(g.ID)
		if size += len(state); size > maxStateBytes {
			err = Errorf(RequestTooLarge, "group_ids: the states of these groups exceed %d bytes; request fewer", maxStateBytes)
		}
		return DescribedGroup{None, groupInfo(*id, &g), state, g.Sequence, config}, err
	})
	if err != nil {
		return nil, err
	}
	return &DescribeGroupsResponse{Groups: groups}, nil
}

func groupInfo(id string, g *store.Group) GroupInfo {
	info := GroupInfo{id, g.BrokerID, g.BrokerEpoch, g.Epoch, g.Generation, g.ProtocolType, g.Members, g.EmptySince, ""}
	switch {
	case g.Consumer:
		info.Type = ConsumerGroupType
	case g.Share:
		info.Type = ShareGroupType
	}
	return info
}
