package ops

import (
	"github.com/cpnode/cpnode/store"
)

// ClaimGroupsRequest finds or assigns the coordinator of consumer groups. The current coordinator is kept while its broker is
// live, regardless of the caller. Otherwise the specified broker becomes coordinator with a higher `group_epoch`. That broker
// must be live (`BROKER_NOT_AVAILABLE`) and send its current epoch. Every coordinator write carries the group epoch, and fails
// with `NOT_COORDINATOR` once another broker has claimed the group. A claim creates the group, unless it has `if_exists`:
// it then returns `GROUP_ID_NOT_FOUND`. With `replaces` equal to the group's epoch, a live
// coordinator is replaced too. Only that coordinator should send `replaces`, after it has stopped serving the group.
type ClaimGroupsRequest struct {
	Groups []ClaimGroup `json:"groups"`
}

// ClaimGroup proposes a broker as the coordinator of one group.
type ClaimGroup struct {
	GroupID     string `json:"group_id" maxlen:"1024" doc:"The empty string is a valid name, as in Kafka."`
	BrokerID    int32  `json:"broker_id" min:"0"`
	BrokerEpoch int64  `json:"broker_epoch" doc:"Epoch of the broker's registration."`
	IfExists    bool   `json:"if_exists,omitzero" default:"false" doc:"Do not create the group."`

	Replaces int64 `json:"replaces,omitzero" default:"0" min:"0" doc:"Take over at this group epoch."`
}

// ClaimGroupsResponse has one result for each group, in request order.
type ClaimGroupsResponse struct {
	Groups []ClaimedGroup `json:"groups"`
}

// ClaimedGroup identifies the coordinator of a group. Its numbers are -1 after an error.
type ClaimedGroup struct {
	GroupID     string `json:"group_id"`
	Error       Code   `json:"error"`
	BrokerID    int32  `json:"broker_id"`
	BrokerEpoch int64  `json:"broker_epoch"`
	GroupEpoch  int64  `json:"group_epoch" doc:"Fences the coordinator's writes. Increases with each new coordinator, even if the group was deleted in between."`
}

// Validate checks the size of the request against the limits.
func (r *ClaimGroupsRequest) Validate(lim Limits) error {
	return atMost("groups", len(r.Groups), lim.Items)
}

// Begin returns steps whose entries each hold at most s.ItemRows groups. They log nothing if all groups have a live coordinator.
func (r *ClaimGroupsRequest) Begin(s Settings) Steps {
	weigh := func(c *ClaimGroup) int64 { return 1 + textWeight(c.GroupID) }
	return stepsForItems(r.Groups, s.ItemRows, weigh, func(results []*ClaimedGroup) any {
		response := &ClaimGroupsResponse{Groups: make([]ClaimedGroup, len(results))}
		for i, a := range results {
			response.Groups[i] = *a
		}
		return response
	})
}

// decide keeps a live coordinator, whichever broker asks, unless the claim names the group epoch that it replaces. Otherwise it
// makes the claiming broker the coordinator, with a new group epoch that fences the previous one.
func (c *ClaimGroup) decide(tx *store.ReadTx, nowMs int64) (decision[*ClaimedGroup], error) {
	g, known, err := tx.Group(c.GroupID)
	if err != nil {
		return decision[*ClaimedGroup]{}, err
	}
	if !known && c.IfExists {
		return decision[*ClaimedGroup]{result: &ClaimedGroup{c.GroupID, GroupIDNotFound, noBroker, -1, -1}}, nil
	}
	if known && (c.Replaces == 0 || c.Replaces != g.Epoch) {
		if code, err := checkLiveBroker(tx, g.BrokerID, g.BrokerEpoch); err != nil || code == None {
			return decision[*ClaimedGroup]{result: &ClaimedGroup{c.GroupID, None, g.BrokerID, g.BrokerEpoch, g.Epoch}}, err
		}
	}
	if code, err := checkLiveBroker(tx, c.BrokerID, c.BrokerEpoch); err != nil || code != None {
		return decision[*ClaimedGroup]{result: &ClaimedGroup{c.GroupID, code, noBroker, -1, -1}}, err
	}
	response := &ClaimedGroup{c.GroupID, None, c.BrokerID, c.BrokerEpoch, 0}
	return decision[*ClaimedGroup]{response, func(tx *store.WriteTx) error {
		g.Epoch = tx.NextGroupEpoch()
		g.BrokerID = c.BrokerID
		g.BrokerEpoch = c.BrokerEpoch
		if !known {
			// Group epochs never repeat, so the first one also serves as a unique id for the group's rows.
			g.ID = uint64(g.Epoch)
			g.EmptySince = nowMs
		}
		response.GroupEpoch = g.Epoch
		return tx.PutGroup(c.GroupID, g)
	}}, nil
}
