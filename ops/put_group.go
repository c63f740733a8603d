package ops

import (
	"bytes"

	"github.com/cpnode/cpnode/store"
)

// PutGroupRequest stores the state of a consumer group after a rebalance, for its next
// coordinator.
type PutGroupRequest struct {
	GroupID      string `json:"group_id" maxlen:"1024"`
	GroupEpoch   int64  `json:"group_epoch"`
	Generation   int32  `json:"generation" doc:"Never decreases within a group epoch."`
	ProtocolType string `json:"protocol_type" maxlen:"256" doc:"Protocol type reported by the members: consumer, connect, ..."`
	Members      int32  `json:"members" min:"0" doc:"0: the group is empty from now on, and its offsets expire."`
	State        Bytes  `json:"state" doc:"Coordinator state, opaque to the control plane."`
}

// PutGroupResponse is NOT_COORDINATOR when the group has another epoch, and INVALID_REQUEST
// when a later generation of this one was kept.
type PutGroupResponse struct {
	Error Code `json:"error"`
}

// Validate has nothing to check beyond the fields' bounds.
func (*PutGroupRequest) Validate(Limits) error { return nil }

// Begin logs one entry.
func (r *PutGroupRequest) Begin(Settings) Steps { return logWhole(r) }

func (r *PutGroupRequest) decide(tx *store.ReadTx, nowMs int64) (change[*PutGroupResponse], error) {
	g, code, err := groupAt(tx, r.GroupID, r.GroupEpoch)
	if code == None && r.Generation < g.Generation && g.GenerationEpoch == g.Epoch {
		code = InvalidRequest // it was overtaken
	}
	answer := &PutGroupResponse{Error: code}
	if err != nil || code != None {
		return change[*PutGroupResponse]{answer: answer}, err
	}
	state, err := tx.GroupState(g.ID)
	becomes := g
	becomes.Generation, becomes.GenerationEpoch, becomes.ProtocolType, becomes.Members = r.Generation, g.Epoch, r.ProtocolType, r.Members
	switch {
	case r.Members > 0:
		becomes.EmptySince = store.Absent
	case g.Members > 0:
		becomes.EmptySince = nowMs
	}
	if err != nil || becomes == g && bytes.Equal(state, r.State) {
		return change[*PutGroupResponse]{answer: answer}, err
	}
	return change[*PutGroupResponse]{answer, func(tx *store.WriteTx) error {
		if err := tx.PutGroupState(g.ID, r.State); err != nil {
			return err
		}
		return tx.PutGroup(r.GroupID, becomes)
	}}, nil
}
