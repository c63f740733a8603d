package model

import (
	"maps"
	"slices"
)

// consumerGroupsLevel is the feature level that added the member rows and the configs of groups.
const consumerGroupsLevel = 7

// streamsGroupsLevel is the feature level that added streamsType.
const streamsGroupsLevel = 11

const streamsType = "streams"

var consumerGroupGenerators = []generator{
	{op: "put-group", make: (*Gen).putMembers},
	{op: "put-group", make: (*Gen).putMembers},
	{op: "list-group-members", make: (*Gen).listGroupMembers},
	{op: "put-group-config", make: (*Gen).putGroupConfig},
	{op: "list-group-configs", make: (*Gen).listGroupConfigs},
}

type groupMember struct {
	ID       string `json:"member_id"`
	State    string `json:"state"`
	ClientID string `json:"client_id,omitzero"`
}

// putMembers is put-group with a sequence.
func (m *Model) putMembers(g *group, r putGroup) (any, string) {
	if r.Sequence == g.sequence {
		return plainAnswer{noError}, ""
	}
	if r.Follows != g.sequence {
		return plainAnswer{invalidRequest}, ""
	}
	if !g.admitsType(r.Type) {
		return plainAnswer{groupNotFound}, ""
	}
	for _, each := range r.MemberStates {
		if g.members[each.ID] = each.State; each.State == "" {
			delete(g.members, each.ID)
			m.setClient(g, each.ID, nil)
		} else if r.Type == shareType {
			m.setClient(g, each.ID, &each.ClientID)
		}
	}
	if r.Type == streamsType && r.State == "" { // it keeps its topology
		r.State = g.state
	}
	if g.sequence = r.Sequence; !r.MembersOnly {
		m.setGroup(g, r)
	}
	m.changed = true
	return plainAnswer{noError}, ""
}

func (g *Gen) putMembers(m *Model) any {
	r := g.putGroup(m).(putGroup)
	if known := m.groups[r.ID]; known != nil {
		r.Follows = max(0, known.sequence-g.upTo(4)/4)
	}
	types := []string{"", "consumer"}
	if m.cfg.FeatureLevel >= streamsGroupsLevel {
		types = append(types, streamsType)
	}
	r.Sequence, r.Type, r.MembersOnly = r.Follows+1+g.upTo(1), pick(g, types...), g.one(4)
	r.MemberStates = some(g, func() groupMember { return groupMember{pick(g, "x", "y", "z"), pick(g, "", "AA==", "AAE="), ""} })
	return r
}

type listGroupMembers struct {
	ID    string `json:"group_id"`
	After string `json:"after"`
}

type listedGroupMembers struct {
	Error   string        `json:"error"`
	Members []groupMember `json:"members"`
	More    bool          `json:"more"`
}

func (m *Model) listGroupMembers(r listGroupMembers) (any, string) {
	g, answer := m.groups[r.ID], listedGroupMembers{groupNotFound, []groupMember{}, false}
	if g == nil {
		return answer, ""
	}
	answer.Error = noError
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		if id > r.After {
			answer.Members = append(answer.Members, groupMember{id, g.members[id], ""})
		}
	}
	return answer, ""
}

func (g *Gen) listGroupMembers(m *Model) any {
	id, _ := g.group(m)
	return listGroupMembers{id, pick(g, "", "", "x")}
}

type groupConfig struct {
	ID     string            `json:"group_id"`
	Config map[string]string `json:"config"`
	Unset  []string          `json:"unset,omitzero"`
}

const sessionKey, heartbeatKey = "consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"

func (m *Model) putGroupConfig(r groupConfig) (any, string) {
	if r.ID == "" || slices.Contains(slices.Collect(maps.Values(r.Config)), "soon") {
		return nil, invalidRequest
	}
	config := map[string]string{}
	maps.Copy(config, m.groupConfigs[r.ID])
	maps.DeleteFunc(config, func(key, _ string) bool { return slices.Contains(r.Unset, key) })
	maps.Copy(config, r.Config)
	m.changed, m.groupConfigs[r.ID] = !maps.Equal(config, m.groupConfigs[r.ID]), config
	return map[string]any{"config": config}, ""
}

func (g *Gen) putGroupConfig(m *Model) any {
	id, _ := g.group(m)
	r := groupConfig{id, map[string]string{}, []string{pick(g, sessionKey, heartbeatKey)}}
	if g.one(2) {
		r.Config[pick(g, sessionKey, heartbeatKey)] = pick(g, "0", "5000", "60000", "soon")
	}
	return r
}

type listGroupConfigs struct {
	IDs   []string `json:"group_ids,omitzero"`
	After string   `json:"after"`
	Limit int      `json:"limit"`
}

func (m *Model) listGroupConfigs(r listGroupConfigs) (any, string) {
	ids, found := r.IDs, []groupConfig{}
	if len(ids) == 0 {
		ids = slices.DeleteFunc(slices.Sorted(maps.Keys(m.groupConfigs)), func(id string) bool { return id <= r.After })
	}
	for _, id := range ids {
		if config := m.groupConfigs[id]; len(config) > 0 {
			found = append(found, groupConfig{ID: id, Config: config})
		}
	}
	if len(r.IDs) == 0 && len(found) > r.Limit {
		return map[string]any{"groups": found[:r.Limit], "more": true}, ""
	}
	return map[string]any{"groups": found, "more": false}, ""
}

func (g *Gen) listGroupConfigs(m *Model) any {
	r := listGroupConfigs{After: pick(g, "", "g"), Limit: 1 + int(g.upTo(2))}
	if g.one(2) {
		r.IDs = g.describeGroups(m).(describeGroups).IDs
	}
	return r
}
