package model

import (
	"cmp"
	"maps"
	"slices"
)

// undeleteLevel is the feature level that added the trash.
const undeleteLevel = 5

// prunedLevel is the feature level from which the trash remembers a prune.
const prunedLevel = 10

type trashRequest struct {
	TopicIDs []topicID `json:"topic_ids"`
	Now      bool      `json:"now"`
	DryRun   bool      `json:"dry_run"`
	Pruned   bool      `json:"pruned,omitempty"`
}

type trashedTopic struct {
	TopicID     topicID `json:"topic_id"`
	LogsDeleted int     `json:"logs_deleted"`
	PurgeAt     int64   `json:"purge_at,omitempty"`
}

func (m *Model) trashTopics(r trashRequest) (any, string) {
	if slices.ContainsFunc(r.TopicIDs, m.closed) {
		return nil, invalidRequest
	}
	answer := topicsOf[trashedTopic]{[]trashedTopic{}}
	for _, id := range r.TopicIDs {
		on := m
		if r.DryRun {
			on = m.Clone()
		}
		t := on.topics[id]
		wasLive := t != nil && t.deletedAt == live
		answer.Topics = append(answer.Topics, on.trashTopic(id, r.Now, m.cfg.UndeleteWindowMs))
		if wasLive {
			t.pruned = r.Pruned
		}
	}
	return answer, ""
}

func (m *Model) trashTopic(id topicID, now bool, windowMs int64) trashedTopic {
	t := m.topics[id]
	if t == nil {
		return trashedTopic{TopicID: id}
	}
	if t.deletedAt != live {
		if now && t.purgeAt != 0 {
			m.release(t)
		}
		return trashedTopic{id, 0, t.purgeAt}
	}
	if !now && (windowMs > 0 || m.tableNeedsRecords(t)) && len(t.parts) == 0 && len(t.logs) > 0 {
		t.purgeAt = m.now + windowMs
	}
	m.deleteTopic(t)
	return trashedTopic{id, len(t.logs), t.purgeAt}
}

func (m *Model) release(t *topic) { t.purgeAt, t.finalAt, m.changed = 0, m.now, true }

// releaseDue makes due deletions final, up to a limit in logs, and reports whether any remain.
func (m *Model) releaseDue(limit natural) (more bool) {
	logs := 0
	for _, t := range m.trash() {
		if t.purgeAt > m.now {
			break
		}
		if m.tableNeedsRecords(t) {
			continue
		}
		if limit > 0 && logs >= int(limit) {
			return true
		}
		m.release(t)
		logs += len(t.logs)
	}
	return false
}

// trash returns the restorable topics, earliest purge time first.
func (m *Model) trash() []*topic {
	all := slices.SortedFunc(maps.Values(m.topics), func(a, b *topic) int {
		return cmp.Or(cmp.Compare(a.purgeAt, b.purgeAt), cmp.Compare(a.id, b.id))
	})
	return slices.DeleteFunc(all, func(t *topic) bool { return t.purgeAt == 0 })
}

type undeleteAnswer struct {
	Error        string `json:"error"`
	LogsRestored int    `json:"logs_restored"`
}

func (m *Model) undeleteTopic(r topicRef) (any, string) {
	t := m.topics[r.TopicID]
	if t == nil {
		return undeleteAnswer{Error: "UNKNOWN_TOPIC_ID"}, ""
	}
	name := cmp.Or(r.Name, t.name)
	if t.deletedAt == live && name == t.name {
		return undeleteAnswer{Error: noError}, ""
	}
	if t.purgeAt == 0 {
		return undeleteAnswer{Error: invalidRequest}, ""
	}
	if code := m.checkName(t.id, name); code != noError {
		return undeleteAnswer{Error: code}, ""
	}
	t.name, t.deletedAt, t.purgeAt, m.changed = name, live, 0, true
	m.reattachTables(t)
	return undeleteAnswer{noError, len(t.logs)}, ""
}

// trashGenerators cover the operations of undeleteLevel.
var trashGenerators = []generator{
	{op: "trash-topics", make: (*Gen).trashTopics},
	{op: "undelete-topic", make: (*Gen).undeleteTopic},
	{op: "undelete-topic", make: (*Gen).undeleteTopic},
}

func (g *Gen) trashTopics(m *Model) any {
	return trashRequest{g.deleteTopics(m).(deleteTopicsRequest).TopicIDs, g.one(5), g.one(6), m.cfg.FeatureLevel >= prunedLevel && g.one(3)}
}

func (g *Gen) undeleteTopic(m *Model) any {
	r := topicRef{g.topicID(), pick(g, "", "", "", g.topicName(), g.topicName(), "no name")}
	if trash := m.trash(); len(trash) > 0 && !g.one(4) {
		r.TopicID = pick(g, trash...).id
	}
	return r
}
