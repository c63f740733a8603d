package ops

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// PutGroupRequest stores a group's state after a rebalance. `state` is opaque coordinator data, base64-encoded in JSON. A
// generation lower than the stored one in the same group epoch is stale, and returns `INVALID_REQUEST`. With 0 members, the
// group becomes empty and its offsets start to expire.
//
// A group of `type` `consumer` or `share` has a row for each member, and a write changes up to 1,000 of them.
// Such a write has a `sequence`, and `follows` must be the group's current sequence, or the write returns `INVALID_REQUEST`. A
// retry changes nothing. Only an unused group becomes a share group. A share group never changes its type or has
// offsets; such requests return `GROUP_ID_NOT_FOUND`. A group of `type` `streams` has such rows too, and an empty
// `state` leaves its state unchanged.
type PutGroupRequest struct {
	GroupID      string `json:"group_id" maxlen:"1024"`
	GroupEpoch   int64  `json:"group_epoch"`
	Generation   int32  `json:"generation" doc:"Never decreases within a group epoch."`
	ProtocolType string `json:"protocol_type" maxlen:"256" doc:"Protocol type reported by the members: consumer, connect, ..."`
	Members      int32  `json:"members" min:"0" doc:"0: the group is empty from now on, and its offsets expire."`
	State        Bytes  `json:"state" doc:"Coordinator state, opaque to the control plane."`

	Sequence     int64         `json:"sequence,omitzero" default:"0" min:"0" doc:"Identifies this write, which is applied only once."`
	Follows      int64         `json:"follows,omitzero" default:"0" min:"0" doc:"The group's current sequence, which is lower than sequence. With any other value, the write is rejected."`
	Type         string        `json:"type,omitzero" default:"" doc:"consumer, share, streams, or empty for a classic group."`
	MemberStates []GroupMember `json:"member_states,omitzero" default:"[]" doc:"Members to write or remove; others are unchanged."`
	MembersOnly  bool          `json:"members_only,omitzero" default:"false" doc:"Change only the sequence and member_states: a group changes its type in a later write."`
}

// GroupMember is the coordinator's stored state for one member of a group of any type but the classic one.
type GroupMember struct {
	MemberID string `json:"member_id" maxlen:"1024"`
	State    Bytes  `json:"state" doc:"Opaque to the control plane; empty removes the member."`
	ClientID string `json:"client_id,omitzero" default:"" maxlen:"256" doc:"Only when a member of a share group is written."`
}

// ConsumerGroupType is the type of a group whose partitions the coordinator assigns (KIP-848).
const ConsumerGroupType = "consumer"

// StreamsGroupType is the type of a group whose members are the threads of a Kafka Streams application, and hold its tasks (KIP-1071).
const StreamsGroupType = "streams"

// MaxMemberStates is how many members one entry writes or removes.
const MaxMemberStates = 1000

// PutGroupResponse has one of these errors, or NONE:
//
//   - NOT_COORDINATOR if the group has another epoch.
//   - INVALID_REQUEST if a later generation of this epoch is stored, or the group has another sequence.
//   - GROUP_ID_NOT_FOUND if a share group would change its type, or a group that has been used would become a share group.
type PutGroupResponse struct {
	Error Code `json:"error"`
}

// Validate checks the members and the type. A request that uses either must have a sequence.
func (r *PutGroupRequest) Validate(Limits) error {
	for i := range r.MemberStates {
		if r.MemberStates[i].MemberID == "" {
			return invalid(fmt.Sprintf("member_states[%d].member_id", i), "must not be empty")
		}
		if r.MemberStates[i].ClientID != "" && r.Type != ShareGroupType {
			return invalid(fmt.Sprintf("member_states[%d].client_id", i), "requires the type %s", ShareGroupType)
		}
	}
	switch {
	case !slices.Contains([]string{"", ConsumerGroupType, ShareGroupType, StreamsGroupType}, r.Type):
		return invalid("type", "must be %s, %s, %s, or empty for a classic group", ConsumerGroupType, ShareGroupType, StreamsGroupType)
	case r.Type == ShareGroupType && r.MembersOnly:
		return invalid("members_only", "does not apply to a share group, which never changes its type")
	// Only a request that uses none of follows, type and the member fields may omit the sequence.
	case r.Sequence <= r.Follows && (r.Follows != 0 || r.Type != "" || len(r.MemberStates) > 0 || r.MembersOnly):
		return invalid("sequence", "must be greater than follows")
	}
	return atMost("member_states", len(r.MemberStates), MaxMemberStates)
}

// Begin returns steps that log one entry, or none if nothing would change.
func (r *PutGroupRequest) Begin(Settings) Steps { return stepsForRequest(r) }

// decide stores the group, unless the request is a retry of the last write, is stale, or would change nothing.
func (r *PutGroupRequest) decide(tx *store.ReadTx, nowMs int64) (decision[*PutGroupResponse], error) {
	g, code, err := groupAt(tx, r.GroupID, r.GroupEpoch)
	repeated := r.Sequence != 0 && r.Sequence == g.Sequence
	if code == None && !repeated && r.isStale(&g) {
		code = InvalidRequest
	}
	if err == nil && code == None && !repeated {
		code, err = r.checkType(tx, &g)
	}
	response := &PutGroupResponse{Error: code}
	if err != nil || code != None || repeated {
		return decision[*PutGroupResponse]{result: response}, err
	}
	state, err := tx.GroupState(g.ID)
	updated := r.updatedRow(g, nowMs)
	if err != nil || (updated == g && bytes.Equal(state, r.State)) {
		return decision[*PutGroupResponse]{result: response}, err
	}
	return decision[*PutGroupResponse]{response, func(tx *store.WriteTx) error { return r.write(tx, updated) }}, nil
}

// isStale reports whether the group has been written since the coordinator made this request. A write with a sequence changes
// only some member rows, so it must directly follow the state that the coordinator knows. A write without one must not have an
// older generation than one that was stored in the same group epoch.
func (r *PutGroupRequest) isStale(g *store.Group) bool {
	return r.Follows != g.Sequence || (r.Sequence == 0 && r.Generation < g.Generation && g.GenerationEpoch == g.Epoch)
}

// checkType returns GROUP_ID_NOT_FOUND if the request would turn a share group into another type, or a group that has already
// been used into a share group.
func (r *PutGroupRequest) checkType(tx *store.ReadTx, g *store.Group) (Code, error) {
	if g.Share == (r.Type == ShareGroupType) {
		return None, nil
	}
	// The types differ. Only a group that has never been used may become a share group.
	if g.Share || g.Members > 0 || g.Sequence != 0 || g.ProtocolType != "" {
		return GroupIDNotFound, nil
	}
	if used, err := hasOffsets(tx, g.ID); err != nil || used {
		return GroupIDNotFound, err
	}
	return None, nil
}

// updatedRow returns the group's row after the write.
func (r *PutGroupRequest) updatedRow(g store.Group, nowMs int64) store.Group {
	g.Sequence = r.Sequence
	if r.MembersOnly {
		return g
	}
	switch {
	case r.Members > 0:
		g.EmptySince = store.Absent
	case g.Members > 0:
		g.EmptySince = nowMs
	}
	g.Generation = r.Generation
	g.GenerationEpoch = g.Epoch
	g.ProtocolType = r.ProtocolType
	g.Members = r.Members
	g.Consumer = r.Type == ConsumerGroupType
	g.Share = r.Type == ShareGroupType
	g.Streams = r.Type == StreamsGroupType
	return g
}

// write stores the member rows, the coordinator's state and the group's row g.
func (r *PutGroupRequest) write(tx *store.WriteTx, g store.Group) error {
	err := each(r.MemberStates, func(m GroupMember) error {
		if err := tx.PutGroupMember(g.ID, m.MemberID, m.State); err != nil || !g.Share || len(m.State) == 0 {
			return err
		}
		return tx.PutShareMember(g.ID, m.MemberID, m.ClientID)
	})
	// A topology may be far larger than the member rows of a write, so it is sent only when it changes.
	keepsState := r.MembersOnly || (r.Type == StreamsGroupType && len(r.State) == 0)
	if err == nil && !keepsState {
		err = tx.PutGroupState(g.ID, r.State)
	}
	if err != nil {
		return err
	}
	return tx.PutGroup(r.GroupID, g)
}
