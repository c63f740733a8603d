package model

import (
	"encoding/json"
	"maps"
	"slices"
)

// kafkaLevel is the feature level that added negative offsets and the removal of config keys.
const kafkaLevel = 7

type commitsOf[T any] struct {
	Commits []T `json:"commits"`
}

type offsetCommit struct {
	ID       string            `json:"group_id"`
	Epoch    int64             `json:"group_epoch"`
	Sequence natural           `json:"sequence"`
	Offsets  []committedOffset `json:"offsets"`

	Transaction   string `json:"transactional_id,omitempty"`
	ProducerID    int64  `json:"producer_id,omitempty"`
	ProducerEpoch int16  `json:"producer_epoch,omitempty"`
	Adds          bool   `json:"adds_group,omitempty"`
	numbered
}

type committedOffset struct {
	target
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"leader_epoch"`
	Metadata    string `json:"metadata"`
}

// UnmarshalJSON fills in the default.
func (o *committedOffset) UnmarshalJSON(text []byte) error {
	type plain committedOffset
	*o = committedOffset{LeaderEpoch: -1}
	return json.Unmarshal(text, (*plain)(o))
}

type committedOffsets struct {
	ID     string   `json:"group_id"`
	Error  string   `json:"error"`
	Errors []string `json:"errors"`
}

func (m *Model) commitOffsets(r commitsOf[offsetCommit]) (any, string) {
	answer := commitsOf[committedOffsets]{[]committedOffsets{}}
	for _, c := range r.Commits {
		a := committedOffsets{c.ID, noError, []string{}}
		if g := m.groups[c.ID]; g == nil || g.Epoch != c.Epoch {
			a.Error = notCoordinator
		} else if g.Type == shareType {
			a.Error = groupNotFound
		} else if a.Error = m.admitOffsets(&c); a.Error == noError {
			for _, o := range c.Offsets {
				a.Errors = append(a.Errors, m.commitOffset(g, &c, o))
			}
		}
		answer.Commits = append(answer.Commits, a)
	}
	return answer, ""
}

func (m *Model) commitOffset(g *group, c *offsetCommit, o committedOffset) string {
	if !m.hasPartition(o.target) {
		return unknownTopicID
	}
	becomes := groupOffset{o.Offset, o.LeaderEpoch, o.Metadata, m.now, c.Epoch, int64(c.Sequence), false}
	if c.Transaction != "" {
		m.pend(g, c, o.target, becomes)
		return noError
	}
	old, known := g.offsets[o.target]
	if known && old.epoch == c.Epoch && old.sequence > int64(c.Sequence) {
		return noError // it was overtaken
	}
	old.CommittedAt = m.now
	old.ahead = false
	if !known || old != becomes {
		becomes.ahead = m.isAheadOfCopy(o.target, o.Offset)
		g.offsets[o.target] = becomes
		m.changed = true
	}
	return noError
}

type groupPartitions struct {
	ID         string   `json:"group_id"`
	Partitions []target `json:"partitions"`
	TopicNames []string `json:"topic_names,omitempty"`
}

type groupOffsets struct {
	ID       string          `json:"group_id"`
	Offsets  []groupOffsetAt `json:"offsets"`
	Pending  []target        `json:"pending,omitempty"`
	Withheld []string        `json:"withheld,omitempty"`
	Location string          `json:"location,omitempty"`
}

type groupOffsetAt struct {
	target
	groupOffset
}

type getOffsets struct {
	Groups  []groupPartitions `json:"groups"`
	Pending bool              `json:"pending"`
	Trashed bool              `json:"trashed,omitempty"`
	Locate  bool              `json:"locate,omitempty"`
}

func (m *Model) getOffsets(r getOffsets) (any, string) {
	answer := groupsOf[groupOffsets]{[]groupOffsets{}}
	for _, q := range r.Groups {
		a := groupOffsets{q.ID, []groupOffsetAt{}, nil, nil, ""}
		g := m.groups[q.ID]
		if g != nil && r.Locate {
			a.Location, _ = m.locate(g)
		}
		if g != nil && r.Trashed {
			a.Withheld = m.withheld(g, q)
		}
		if g != nil && (len(q.Partitions) > 0 || len(q.TopicNames) == 0) {
			if r.Pending {
				a.Pending = g.pendingOf(q.Partitions)
			}
			asked := q.Partitions
			if len(asked) == 0 {
				asked = slices.SortedFunc(maps.Keys(g.offsets), target.compare)
			}
			for _, at := range asked {
				o, known := g.offsets[at]
				if t := m.topics[at.TopicID]; known && t != nil && t.deletedAt == live {
					a.Offsets = append(a.Offsets, groupOffsetAt{at, m.lowered(at, o)})
				}
			}
		}
		answer.Groups = append(answer.Groups, a)
	}
	return answer, ""
}

func (m *Model) withheld(g *group, q groupPartitions) []string {
	names := map[string]bool{}
	for at := range g.offsets {
		t := m.topics[at.TopicID]
		if !t.kept() {
			continue
		}
		holder := m.topicNamed(t.name)
		byID := t.deletedAt != live && slices.ContainsFunc(q.Partitions, func(p target) bool { return p.TopicID == t.id })
		if byID || slices.Contains(q.TopicNames, t.name) && (holder == nil || holder == t) {
			names[t.name] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

type deleteOffsets struct {
	groupPartitions
	Epoch           int64 `json:"group_epoch"`
	CommittedBefore int64 `json:"committed_before,omitempty"`
	Generation      int32 `json:"generation,omitempty"`
	Sequence        int64 `json:"sequence,omitempty"`
}

func (m *Model) deleteOffsets(r deleteOffsets) (any, string) {
	g := m.groups[r.ID]
	if len(r.Partitions) > 0 && (g == nil || g.Epoch != r.Epoch) {
		return plainAnswer{notCoordinator}, ""
	}
	problem := noError
	for _, at := range r.Partitions {
		o, known := g.offsets[at]
		pending := len(g.pendingOf([]target{at})) > 0
		inUse := pending || o.CommittedAt >= r.CommittedBefore || g.Generation != r.Generation || int64(g.sequence) != r.Sequence
		switch {
		case !known && !pending:
		case r.CommittedBefore != 0 && inUse:
			problem = invalidRequest
		default:
			delete(g.offsets, at)
			maps.DeleteFunc(g.pending, func(key pendingAt, _ groupOffset) bool { return key.target == at })
			m.changed = true
		}
	}
	return plainAnswer{problem}, ""
}

type deleteGroup struct {
	ID    string `json:"group_id"`
	Epoch int64  `json:"group_epoch"`
}

type errorsAnswer struct {
	Errors []string `json:"errors"`
}

func (m *Model) deleteGroups(r groupsOf[deleteGroup]) (any, string) {
	answer := errorsAnswer{[]string{}}
	for _, q := range r.Groups {
		problem := noError
		switch g := m.groups[q.ID]; {
		case g == nil:
			problem = groupNotFound
		case g.Epoch != q.Epoch:
			problem = notCoordinator
		case g.Members > 0:
			problem = nonEmptyGroup
		default:
			m.dropGroup(q.ID)
			m.changed = true
		}
		answer.Errors = append(answer.Errors, problem)
	}
	return answer, ""
}

type expireOffsets struct {
	EmptyBefore int64   `json:"empty_before"`
	MaxRows     natural `json:"max_rows"`
}

type expiredOffsets struct {
	Offsets int    `json:"offsets"`
	Groups  int    `json:"groups"`
	Next    string `json:"next"`
}

// expireOffsets removes everything that has expired, like expireProducers.
func (m *Model) expireOffsets(r expireOffsets) (any, string) {
	var answer expiredOffsets
	for id, g := range m.groups {
		if len(g.pending) > 0 {
			continue
		}
		left := g.Members == 0 && g.EmptySince < r.EmptyBefore
		before := len(g.offsets)
		maps.DeleteFunc(g.offsets, func(at target, o groupOffset) bool {
			t := m.topics[at.TopicID]
			return t == nil || left && o.CommittedAt < r.EmptyBefore && (o.epoch > 0 || t.migration.State == "")
		})
		answer.Offsets += before - len(g.offsets) + g.dropShares(func(at target) bool { return m.topics[at.TopicID] == nil })
		if left && len(g.offsets)+len(g.shares) == 0 {
			m.dropGroup(id)
			answer.Groups++
		}
	}
	m.changed = answer.Offsets+answer.Groups > 0
	return answer, ""
}
