package model

import (
	"maps"
	"slices"
)

// The bounds of the erasures that wait for a table.
const (
	digestBytes        = 16
	maxWaitingErasures = 100
	maxWaitingDigests  = 20_000
	maxErasedColumns   = 8
)

type eraseTableRows struct {
	ID      topicID  `json:"table_id"`
	Columns []string `json:"columns,omitempty"`
	Digests []byte   `json:"digests"`
}

type tableErasure struct {
	Number      int64    `json:"number"`
	RequestedAt int64    `json:"requested_at"`
	Columns     []string `json:"columns"`
	Digests     []byte   `json:"digests"`
	Ends        []int64  `json:"ends,omitempty"`
}

func (r *eraseTableRows) isWellFormed() bool {
	size := len(r.Digests)
	hasDigests := size > 0 && size%digestBytes == 0 && size <= maxWaitingDigests*digestBytes
	return hasDigests && len(r.Columns) <= maxErasedColumns && !slices.Contains(r.Columns, "")
}

func (m *Model) eraseTableRows(r eraseTableRows) (any, string) {
	if !r.isWellFormed() {
		return nil, invalidRequest
	}
	x := m.tables[r.ID]
	if x == nil || x.PurgeAt != 0 {
		return tableResult{notFound}, ""
	}
	size := len(r.Digests)
	for _, e := range x.waiting {
		size += len(e.Digests)
	}
	if len(x.waiting) == maxWaitingErasures || size > maxWaitingDigests*digestBytes {
		return tableResult{"POLICY_VIOLATION"}, ""
	}
	var ends []int64
	if t := m.topics[x.TopicID]; t != nil && (t.deletedAt == live || (t.purgeAt != 0 && m.cfg.FeatureLevel >= tableLifeLevel)) {
		logs := t.logs
		for _, p := range slices.Sorted(maps.Keys(logs)) {
			ends = append(ends, logs[p].highWatermark)
		}
	}
	x.Erasures++
	x.waiting = append(slices.Clip(x.waiting), tableErasure{x.Erasures, m.now, append([]string{}, r.Columns...), r.Digests, ends})
	if e := (topicErasure{x.TopicID, ends}); m.cfg.FeatureLevel >= tableLifeLevel && !m.isObsolete(e) {
		m.erasures = append(slices.Clip(m.erasures), e)
	}
	if m.cfg.FeatureLevel >= tableLifeLevel {
		m.releaseDroppedTables(x.TopicID)
	}
	m.changed = true
	return tableResult{noError}, ""
}

func (m *Model) releaseDroppedTables(topic topicID) {
	for _, x := range m.tables {
		if x.TopicID == topic && m.tableState(x) == "dropped" {
			x.PurgeAt = min(x.PurgeAt, m.now)
			x.mark = never
		}
	}
}

func (m *Model) getTableErasures(r tableRef) (any, string) {
	x := m.tables[r.ID]
	if x == nil {
		return map[string]any{"error": notFound, "erasures": []tableErasure{}}, ""
	}
	return map[string]any{"error": noError, "erasures": append([]tableErasure{}, x.waiting...)}, ""
}
