package model

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// This file has what happens to a table when its topic is deleted, created again or undeleted.

// tableLifeLevel is the feature level from which tables finish from the trash and are superseded, and topics remember erasures.
const tableLifeLevel = 13

// tableNeedsRecords reports whether a topic's enabled table is missing records.
func (m *Model) tableNeedsRecords(t *topic) bool {
	x := m.tableOf(t.id)
	if m.cfg.FeatureLevel < tableLifeLevel || x == nil || x.enabledAt == 0 || t.migration.State != "" {
		return false
	}
	for p, l := range t.logs {
		if max(x.offsets[p].Next, l.start) < l.highWatermark {
			return true
		}
	}
	return false
}

func (x *table) plainName() string {
	return strings.NewReplacer(".", "_", "-", "_").Replace(strings.ToLower(x.TopicName))
}

func (x *table) hasDerivedName() bool {
	return regexp.MustCompile("^" + regexp.QuoteMeta(x.plainName()) + "(_old)?(_[0-9]+)?$").MatchString(x.Name)
}

// nameTable gives a table the first free name. A superseded table yields the plain name to any table that is not superseded.
func (m *Model) nameTable(x *table) {
	x.Name = ""
	if x.Superseded {
		x.Name = m.freeTableName(x.plainName() + "_old")
		return
	}
	if holder := m.tableNamed(x.plainName()); holder != nil && holder.Superseded {
		holder.Name = m.freeTableName(holder.plainName() + "_old")
	}
	x.Name = m.freeTableName(x.plainName())
}

func (m *Model) freeTableName(base string) string {
	name := base
	for suffix := 2; m.tableNamed(name) != nil; suffix++ {
		name = fmt.Sprint(base, "_", suffix)
	}
	return name
}

// supersedeTables follows the creation or the undeletion of a topic.
func (m *Model) supersedeTables(t *topic) {
	for _, x := range m.tables {
		if m.cfg.FeatureLevel >= tableLifeLevel && x.TopicName == t.name && x.TopicID != t.id {
			x.Superseded = true
		}
	}
}

// reattachTables follows the undeletion of a topic.
func (m *Model) reattachTables(t *topic) {
	m.supersedeTables(t)
	followsName := m.cfg.FeatureLevel >= tableLifeLevel
	for _, x := range m.tables {
		isListed := x.PurgeAt == 0
		if x.TopicID != t.id || (!isListed && !followsName) {
			continue
		}
		hasChanged := x.TopicName != t.name || x.Superseded
		isRenamed := followsName && isListed && hasChanged && x.hasDerivedName()
		x.TopicName, x.Superseded = t.name, false
		if isRenamed {
			m.nameTable(x)
		}
	}
}

// topicErasure is an erasure that a topic remembers. No trace reaches the limit on their size.
type topicErasure struct {
	topic topicID
	ends  []int64
}

func (m *Model) isObsolete(e topicErasure) bool {
	t := m.topics[e.topic]
	if t == nil || (t.deletedAt != live && t.purgeAt == 0) {
		return true
	}
	for p, end := range e.ends {
		if l := t.logs[partition(p)]; l != nil && l.start < end {
			return false
		}
	}
	return true
}

// forgetErasures removes each topic's oldest erasures while they are obsolete, and reports whether there were any.
func (m *Model) forgetErasures() bool {
	before := len(m.erasures)
	hasNeeded := map[topicID]bool{}
	m.erasures = slices.DeleteFunc(slices.Clone(m.erasures), func(e topicErasure) bool {
		hasNeeded[e.topic] = hasNeeded[e.topic] || !m.isObsolete(e)
		return !hasNeeded[e.topic]
	})
	return len(m.erasures) < before
}
