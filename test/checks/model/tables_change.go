package model

import (
	"cmp"
	"regexp"
	"slices"
)

const staleVersion = "INVALID_UPDATE_VERSION"

type tableResult struct {
	Error string `json:"error"`
}

type commitTable struct {
	ID          topicID      `json:"table_id"`
	Version     natural      `json:"version"`
	Location    string       `json:"location"`
	Metadata    string       `json:"metadata"`
	Writer      string       `json:"writer"`
	Totals      tableTotals  `json:"totals"`
	Ranges      []tableRange `json:"ranges,omitempty"`
	DropsBefore int64        `json:"drops_before,omitempty"`
	Rewinds     bool         `json:"rewinds,omitempty"`
	Rewritten   natural      `json:"rewritten,omitempty"`
	Erased      natural      `json:"erased,omitempty"`
	Missed      *tableMissed `json:"missed,omitempty"`
}

type tableRange struct {
	Partition partition `json:"partition"`
	From      natural   `json:"from"`
	To        natural   `json:"to"`
}

func (r *commitTable) isWellFormed() bool {
	for i, added := range r.Ranges {
		if added.From > added.To || (i > 0 && added.Partition <= r.Ranges[i-1].Partition) {
			return false
		}
	}
	if r.Missed != nil && len(r.Missed.Fields) == 0 {
		return false
	}
	return r.Location != "" && r.Metadata != ""
}

func (m *Model) commitTable(r commitTable) (any, string) {
	if !r.isWellFormed() {
		return nil, invalidRequest
	}
	x := m.tables[r.ID]
	if code := m.checkTableCommit(x, &r); code != noError {
		return tableResult{code}, ""
	}
	for _, added := range r.Ranges {
		o := x.offsets[added.Partition].passing(int64(added.From))
		o.Next = int64(added.To)
		if r.Rewinds {
			o.Next = int64(added.From)
			o.mergedSince = 0
		}
		x.offsets[added.Partition] = o
	}
	x.Version++
	x.Location = r.Location
	x.Metadata = r.Metadata
	x.Writer = r.Writer
	x.Totals = r.Totals
	x.Missed = r.Missed
	x.Rewritten = int64(r.Rewritten)
	x.CommittedAt = m.now
	if x.glue.Name != "" {
		x.glue.BehindSince = cmp.Or(x.glue.BehindSince, m.now)
	}
	x.Erased = int64(r.Erased)
	x.waiting = slices.DeleteFunc(slices.Clone(x.waiting), func(e tableErasure) bool { return e.Number <= x.Erased })
	if x.mark == 0 || r.Rewinds {
		x.markNow()
	}
	m.changed = true
	return tableResult{noError}, ""
}

func (m *Model) checkTableCommit(x *table, r *commitTable) string {
	if x == nil || x.PurgeAt != 0 {
		return notFound
	}
	retention := number(x.Config, "table.retention.ms")
	switch {
	case x.Version != int64(r.Version):
		return staleVersion
	case len(r.Ranges) > 0 && m.tableState(x) != "active":
		return invalidRequest
	case int64(r.Erased) < x.Erased || int64(r.Erased) > x.Erasures:
		return invalidRequest
	case r.DropsBefore != 0 && (retention == none || r.DropsBefore > m.now-retention):
		return invalidRequest
	}
	for _, added := range r.Ranges {
		l := m.topics[x.TopicID].logs[added.Partition]
		if l == nil || !r.fits(added, x, l) {
			return staleVersion
		}
	}
	return noError
}

func (r *commitTable) fits(added tableRange, x *table, l *log) bool {
	at := x.offsets[added.Partition]
	from := int64(added.From)
	to := int64(added.To)
	if !r.Rewinds {
		return from >= at.Next && from <= max(at.Next, l.start) && to <= max(l.start, l.lastStable())
	}
	return to == at.Next && from >= max(l.start, at.GapTo, l.compaction().end, l.cleanEnd())
}

type reportTable struct {
	ID       topicID `json:"table_id"`
	IsDamage bool    `json:"is_damage"`
	Text     string  `json:"text"`
	IsSplit  bool    `json:"is_split,omitempty"`
}

func (m *Model) reportTable(r reportTable) (any, string) {
	x := m.tables[r.ID]
	if x == nil {
		return tableResult{notFound}, ""
	}
	text := &x.Problem
	switch {
	case r.IsDamage:
		text = &x.Damage
	case r.IsSplit:
		text = &x.Split
	}
	m.changed = *text != r.Text
	*text = r.Text
	return tableResult{noError}, ""
}

type alterTable struct {
	ID      topicID `json:"table_id"`
	Name    string  `json:"name,omitempty"`
	Rewrite bool    `json:"rewrite,omitempty"`

	ForgetGlue bool `json:"forget_glue,omitempty"`
}

var tableName = regexp.MustCompile(`^[a-z0-9_]{0,200}$`)

func (m *Model) alterTable(r alterTable) (any, string) {
	x := m.tables[r.ID]
	onlyForgets := r == alterTable{ID: r.ID, ForgetGlue: true}
	switch holder := m.tableNamed(r.Name); {
	case !tableName.MatchString(r.Name):
		return nil, invalidRequest
	case x == nil || (x.PurgeAt != 0 && !onlyForgets):
		return tableResult{notFound}, ""
	case holder != nil && holder != x:
		return tableResult{"DUPLICATE_RESOURCE"}, ""
	}
	name := cmp.Or(r.Name, x.Name)
	m.changed = name != x.Name || r.Rewrite || (r.ForgetGlue && x.glue.Name != "")
	if r.ForgetGlue {
		x.glue = GlueRecord{}
	}
	x.Name = name
	if r.Rewrite {
		x.Rewrites++
	}
	return tableResult{noError}, ""
}

func (m *Model) dropTable(r tableRef) (any, string) {
	x := m.tables[r.ID]
	if x == nil {
		return tableResult{notFound}, ""
	}
	if x.PurgeAt == 0 {
		x.PurgeAt = m.now + m.cfg.UndeleteWindowMs
		x.enabledAt = 0
		if t := m.topics[x.TopicID]; t != nil {
			delete(t.config, "table.enable")
		}
		m.changed = true
	}
	return tableResult{noError}, ""
}

func (m *Model) undeleteTable(r tableRef) (any, string) {
	x := m.tables[r.ID]
	switch {
	case x == nil || x.mark == never:
		return tableResult{notFound}, ""
	case x.PurgeAt == 0:
		return tableResult{noError}, ""
	case m.tableOf(x.TopicID) != nil:
		return tableResult{"DUPLICATE_RESOURCE"}, ""
	}
	isDerived := m.cfg.FeatureLevel >= tableLifeLevel && x.hasDerivedName()
	if t := m.topics[x.TopicID]; t != nil {
		if !keepsTableMode(x.Config, t.config) {
			return tableResult{"INVALID_CONFIG"}, ""
		}
		x.TopicName = t.name
		x.Superseded = x.Superseded && t.deletedAt != live
	}
	if m.tableNamed(x.Name) != nil || (isDerived && !x.Superseded) {
		m.nameTable(x)
	}
	x.PurgeAt = 0
	m.changed = true
	return tableResult{noError}, ""
}

// TableMarkUpdate is the request of advance-table-mark. Only the leader proposes that, so it has no wire format and is in no trace.
type TableMarkUpdate struct {
	TableID    topicID
	Version    int64
	Release    bool
	Incomplete bool
}

func (x *table) markNow() {
	x.mark = x.Version
	x.markedErased = x.Erased
}

func (m *Model) advanceTableMark(r TableMarkUpdate) (any, string) {
	x := m.tables[r.TableID]
	switch {
	case x == nil || x.mark != r.Version:
		return tableResult{staleVersion}, ""
	case r.Release && (m.tableState(x) != "dropped" || m.now < x.PurgeAt):
		return tableResult{invalidRequest}, ""
	case r.Release:
		x.mark = never
	case x.mark == never:
		delete(m.tables, x.ID)
	default:
		x.endSweep(r.Incomplete)
	}
	m.changed = true
	return tableResult{noError}, ""
}

// endSweep keeps a mark for as long as there is a newer version, or the files of an erasure may be left.
func (x *table) endSweep(isIncomplete bool) {
	if !isIncomplete {
		x.Purged = max(x.Purged, x.markedErased)
	}
	if x.mark == x.Version && x.Purged == x.Erased {
		x.mark = 0
		return
	}
	x.markNow()
}
