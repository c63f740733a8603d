package model

import (
	"encoding/json"
	"maps"
	"slices"
)

// groupsLevel is the feature level that added consumer groups, node brokers, and batches that start a producer's
// history.
const groupsLevel = 4

// groupLifetimeLevel brings if_exists, trashed and committed_before.
const groupLifetimeLevel = 8

// groupHandoverLevel brings replaces.
const groupHandoverLevel = 8

const (
	notCoordinator       = "NOT_COORDINATOR"
	groupNotFound        = "GROUP_ID_NOT_FOUND"
	nonEmptyGroup        = "NON_EMPTY_GROUP"
	unknownTopicID       = "UNKNOWN_TOPIC_ID"
	firstNodeBroker      = 1_000_001
	firstTransientBroker = 2_000_000
)

type group struct {
	groupInfo
	generationOf int64 // group epoch at which the generation was stored
	state        string
	sequence     int64
	members      map[string]string
	offsets      map[target]groupOffset
	pending      map[pendingAt]groupOffset
	shares       map[target]shareRow
	clients      map[string]string // by member id
}

type groupOffset struct {
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"leader_epoch"`
	Metadata    string `json:"metadata"`
	CommittedAt int64  `json:"committed_at"`

	epoch, sequence int64 // of the commit
	ahead           bool  // it was committed before the copy of its partition had reached it
}

type groupInfo struct {
	ID          string `json:"group_id"`
	Broker      int32  `json:"broker_id"`
	BrokerEpoch int64  `json:"broker_epoch"`
	Epoch       int64  `json:"group_epoch"`
	Generation  int32  `json:"generation"`
	Protocol    string `json:"protocol_type"`
	Members     int32  `json:"members"`
	EmptySince  int64  `json:"empty_since"`
	Type        string `json:"type,omitzero"`
}

// transientLevel is the feature level that added brokers which are no nodes.
const transientLevel = 7

type registerNodeBroker struct {
	Node        string   `json:"node_id"`
	Incarnation string   `json:"incarnation_id"`
	Endpoints   []string `json:"endpoints"`
	Transient   bool     `json:"transient,omitzero"`
}

type registeredNodeBroker struct {
	Error string `json:"error"`
	ID    int32  `json:"broker_id"`
	Epoch int64  `json:"broker_epoch"`
}

func (m *Model) registerNodeBroker(r registerNodeBroker) (any, string) {
	if r.Node == "" || r.Incarnation == "" {
		return nil, invalidRequest
	}
	id := int32(firstNodeBroker)
	for other, b := range m.brokers {
		if !b.transient {
			id = max(id, other+1)
		}
	}
	for other, b := range m.brokers {
		if b.node != r.Node || b.transient != r.Transient {
			continue
		}
		if id = other; b.incarnation == r.Incarnation {
			return registeredNodeBroker{noError, id, b.epoch}, ""
		}
	}
	m.lastEpoch++
	if r.Transient {
		id = firstTransientBroker + int32(m.lastEpoch)
	}
	m.brokers[id] = &broker{m.lastEpoch, r.Incarnation, !r.Transient, r.Node, r.Transient}
	m.changed = true
	return registeredNodeBroker{noError, id, m.lastEpoch}, ""
}

type claimGroup struct {
	ID          string  `json:"group_id"`
	Broker      natural `json:"broker_id"`
	BrokerEpoch int64   `json:"broker_epoch"`
	IfExists    bool    `json:"if_exists,omitempty"`
	Replaces    natural `json:"replaces,omitempty"`
}

type groupsOf[T any] struct {
	Groups []T `json:"groups"`
}

type claimedGroup struct {
	ID          string `json:"group_id"`
	Error       string `json:"error"`
	Broker      int32  `json:"broker_id"`
	BrokerEpoch int64  `json:"broker_epoch"`
	Epoch       int64  `json:"group_epoch"`
}

func (m *Model) claimGroups(r groupsOf[claimGroup]) (any, string) {
	return groupsOf[claimedGroup]{mapped(r.Groups, m.claim)}, ""
}

func (m *Model) claim(c claimGroup) claimedGroup {
	g := m.groups[c.ID]
	if g == nil && c.IfExists {
		return claimedGroup{c.ID, groupNotFound, nobody, none, none}
	}
	if g == nil || m.serves(g.Broker, g.BrokerEpoch) != noError || int64(c.Replaces) == g.Epoch {
		if problem := m.serves(int32(c.Broker), c.BrokerEpoch); problem != noError {
			return claimedGroup{c.ID, problem, nobody, none, none}
		}
		m.lastEpoch++
		m.changed = true
		if g == nil {
			g = &group{ID: c.ID, EmptySince: m.now, members: map[string]string{}, offsets: map[target]groupOffset{}, pending: map[pendingAt]groupOffset{}}
			m.groups[c.ID] = g
		}
		g.Broker, g.BrokerEpoch, g.Epoch = int32(c.Broker), c.BrokerEpoch, m.lastEpoch
	}
	return claimedGroup{c.ID, noError, g.Broker, g.BrokerEpoch, g.Epoch}
}

// serves reports whether a broker is alive at an epoch, or why not.
func (m *Model) serves(id int32, epoch int64) string {
	switch b := m.brokers[id]; {
	case b == nil:
		return "BROKER_ID_NOT_REGISTERED"
	case b.epoch != epoch:
		return "STALE_BROKER_EPOCH"
	case b.fenced:
		return "BROKER_NOT_AVAILABLE"
	}
	return noError
}

type putGroup struct {
	ID         string  `json:"group_id"`
	Epoch      int64   `json:"group_epoch"`
	Generation int32   `json:"generation"`
	Protocol   string  `json:"protocol_type"`
	Members    natural `json:"members"`
	State      string  `json:"state"`

	Sequence     int64         `json:"sequence,omitzero"`
	Follows      int64         `json:"follows,omitzero"`
	Type         string        `json:"type,omitzero"`
	MemberStates []groupMember `json:"member_states,omitzero"`
	MembersOnly  bool          `json:"members_only,omitzero"`
}

func (m *Model) putGroup(r putGroup) (any, string) {
	g := m.groups[r.ID]
	if g == nil || g.Epoch != r.Epoch {
		return plainAnswer{notCoordinator}, ""
	}
	if r.Sequence != 0 {
		return m.putMembers(g, r)
	}
	if g.sequence != 0 || g.generationOf == g.Epoch && r.Generation < g.Generation {
		return plainAnswer{invalidRequest}, ""
	}
	if !g.admitsType(r.Type) {
		return plainAnswer{groupNotFound}, ""
	}
	m.setGroup(g, r)
	return plainAnswer{noError}, ""
}

func (m *Model) setGroup(g *group, r putGroup) {
	before, state := g.groupInfo, g.state
	since := g.EmptySince
	if r.Members > 0 {
		since = none
	} else if g.Members > 0 {
		since = m.now
	}
	g.Generation, g.Protocol, g.Members, g.EmptySince, g.state = r.Generation, r.Protocol, int32(r.Members), since, r.State
	m.changed = before != g.groupInfo || state != g.state || g.generationOf != g.Epoch
	g.generationOf, g.Type = g.Epoch, r.Type
}

type describeGroups struct {
	IDs []string `json:"group_ids"`
}

type describedGroup struct {
	Error string `json:"error"`
	groupInfo
	State    string            `json:"state"`
	Sequence int64             `json:"sequence,omitzero"`
	Config   map[string]string `json:"config,omitzero"`
}

func (m *Model) describeGroups(r describeGroups) (any, string) {
	answer := groupsOf[describedGroup]{[]describedGroup{}}
	for _, id := range r.IDs {
		d := describedGroup{Error: groupNotFound, groupInfo: groupInfo{id, nobody, none, none, -1, "", -1, none, ""}}
		if g := m.groups[id]; g != nil {
			if d = (describedGroup{noError, g.groupInfo, g.state, g.sequence, nil}); len(m.groupConfigs[id]) > 0 {
				d.Config = m.groupConfigs[id]
			}
		}
		answer.Groups = append(answer.Groups, d)
	}
	return answer, ""
}

type listGroups struct {
	After  string `json:"after"`
	Broker int32  `json:"broker_id"`
	Limit  int64  `json:"limit"`
}

type listedGroups struct {
	Groups []groupInfo `json:"groups"`
	More   bool        `json:"more"`
}

// UnmarshalJSON fills in the defaults.
func (r *listGroups) UnmarshalJSON(text []byte) error {
	type plain listGroups
	*r = listGroups{Broker: nobody, Limit: 100}
	return json.Unmarshal(text, (*plain)(r))
}

func (m *Model) listGroups(r listGroups) (any, string) {
	answer := listedGroups{Groups: []groupInfo{}}
	for _, id := range slices.Sorted(maps.Keys(m.groups)) {
		if g := m.groups[id]; (id > r.After || r.After == "") && (r.Broker == nobody || r.Broker == g.Broker) {
			answer.Groups = append(answer.Groups, g.groupInfo)
		}
	}
	limit := int(r.Limit)
	if limit == 1 && len(answer.Groups) > 0 && answer.Groups[0].ID == "" {
		limit++ // a page that ended there would repeat for ever
	}
	answer.More = len(answer.Groups) > limit
	answer.Groups = answer.Groups[:min(limit, len(answer.Groups))]
	return answer, ""
}
