package model

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file has which topics have an Iceberg table, and what is shown of it. tables_change.go has the operations that change one.

// tablesLevel is the feature level that added tables.
const tablesLevel = 9

// tableRewritesLevel is the feature level that added alter-table, erasures and table.mode.
const tableRewritesLevel = 10

// tableMissesLevel is the feature level that added a table's missed rows.
const tableMissesLevel = 11

// tableColumnTypesLevel is the feature level from which merges keep a table's lag, and describe-table explains gaps.
const tableColumnTypesLevel = 12

// tableWaitMs is how long retention and compaction wait for a table below unlimitedWaitLevel.
const tableWaitMs, unlimitedWaitLevel = 86_400_000, 13

const notFound = "RESOURCE_NOT_FOUND"

// tableConfigs has the values that are modelled.
var tableConfigs = map[string][]string{
	"table.enable": {"true", "true", "true", "false"}, "table.format": {"text"}, "table.retention.ms": {"-1", "5000"},
}

type table struct {
	tableRow
	createdAt int64
	enabledAt int64 // 0 while it is paused
	mark      int64 // a version, 0 for none, or never once it has left the trash
	offsets   map[partition]tableOffset

	waiting      []tableErasure // never changed in place
	markedErased int64          // the erasures that had ended when the mark was set
	glue         GlueRecord
}

type tableRow struct {
	ID          topicID           `json:"table_id"`
	Name        string            `json:"name"`
	TopicID     topicID           `json:"topic_id"`
	TopicName   string            `json:"topic_name"`
	State       string            `json:"state"`  // only in responses
	Config      map[string]string `json:"config"` // never changed in place
	Version     int64             `json:"version"`
	Folder      string            `json:"folder"`
	Location    string            `json:"location"`
	Metadata    string            `json:"metadata"`
	CommittedAt int64             `json:"committed_at"`
	Writer      string            `json:"writer"`
	Totals      tableTotals       `json:"totals"`
	PurgeAt     int64             `json:"purge_at,omitempty"`
	Damage      string            `json:"damage,omitempty"`
	Problem     string            `json:"problem,omitempty"`
	Split       string            `json:"split,omitempty"`
	Rewrites    int64             `json:"rewrites,omitempty"`
	Rewritten   int64             `json:"rewritten,omitempty"`
	Erasures    int64             `json:"erasures,omitempty"`
	Erased      int64             `json:"erased,omitempty"`
	Purged      int64             `json:"purged,omitempty"`
	ErasureAt   int64             `json:"erasure_at,omitempty"` // only in responses
	Missed      *tableMissed      `json:"missed,omitempty"`
	Glue        *tableGlue        `json:"glue,omitempty"` // only in responses

	Finishing    bool `json:"finishing,omitempty"` // only in responses
	Superseded   bool `json:"superseded,omitempty"`
	CreatedLevel int  `json:"created_level,omitempty"`
}

type tableMissed struct {
	Rows   natural       `json:"rows"`
	Fields []missedField `json:"fields"`
}

type missedField struct {
	Name  string `json:"name"`
	Cause string `json:"cause"`
	Text  string `json:"text"`
}

type tableTotals struct {
	Rows      int64 `json:"rows"`
	Files     int64 `json:"files"`
	Bytes     int64 `json:"bytes"`
	Undecoded int64 `json:"undecoded"`
	Keyless   int64 `json:"keyless,omitempty"`
	Erased    int64 `json:"erased,omitempty"`
}

type tableOffset struct {
	Next    int64 `json:"offset"`
	Passed  int64 `json:"passed"`
	GapFrom int64 `json:"gap_from"`
	GapTo   int64 `json:"gap_to"`
	// mergedSince is the append time of the batch at Next before a merge joined it with earlier batches, or 0.
	mergedSince int64
}

// passing counts the offsets below end that the table lacks, and that no earlier gap has.
func (o tableOffset) passing(end int64) tableOffset {
	from := max(o.Next, o.GapTo)
	switch {
	case from >= end:
		return o
	case from == o.GapTo:
		return tableOffset{o.Next, o.Passed + end - from, o.GapFrom, end, o.mergedSince}
	}
	return tableOffset{o.Next, o.Passed + end - from, from, end, o.mergedSince}
}

// listedTable returns the table that matches and is not dropped, or nil.
func (m *Model) listedTable(matches func(*table) bool) *table {
	for _, x := range m.tables {
		if x.PurgeAt == 0 && matches(x) {
			return x
		}
	}
	return nil
}

func (m *Model) tableOf(id topicID) *table {
	return m.listedTable(func(x *table) bool { return x.TopicID == id })
}

func (m *Model) tableNamed(name string) *table {
	return m.listedTable(func(x *table) bool { return x.Name == name })
}

// checkTableMode says whether the configs that a request leads to fit the topic's table, or the one that they create.
func (m *Model) checkTableMode(r createTopic) string {
	if m.topics[r.TopicID] == nil && r.FirstPartition == r.NumPartitions {
		return noError
	}
	config, _ := m.configAfter(r)
	before := config
	if x := m.tableOf(r.TopicID); x != nil {
		before = x.Config
	} else if config["table.enable"] != "true" {
		return noError
	}
	if !keepsTableMode(before, config) && m.wouldChange(r) {
		return invalidConfig
	}
	return noError
}

// wouldChange reports whether create-topics has an effect. One without any is accepted even if the topic's configs do not fit its
// table, since other operations change configs too.
func (m *Model) wouldChange(r createTopic) bool {
	trial := m.Clone()
	trial.changed = false
	trial.createTopic(r)
	return trial.changed
}

func keepsTableMode(before, after map[string]string) bool {
	if (before["table.format.version"] == "3") != (after["table.format.version"] == "3") {
		return false
	}
	if after["table.mode"] != "upsert" {
		return before["table.mode"] != "upsert"
	}
	keepsRows := number(after, "table.retention.ms") == none
	return before["table.mode"] == "upsert" && keepsRows && before["table.format"] == after["table.format"]
}

// configureTable follows a change of a topic by create-topics.
func (m *Model) configureTable(t *topic) {
	enable := t.config["table.enable"] == "true"
	x := m.tableOf(t.id)
	switch {
	case x == nil && !enable:
		return
	case x == nil:
		x = m.addTable(t)
	case !enable:
		x.enabledAt = 0
	}
	if enable && x.enabledAt == 0 {
		x.enabledAt = m.now
	}
	x.Config = maps.Clone(t.config)
	maps.DeleteFunc(x.Config, func(key, _ string) bool { return !strings.HasPrefix(key, "table.") || key == "table.enable" })
}

// addTable hashes the topic's id and the time for the table's id, and hashes that again while it is taken.
func (m *Model) addTable(t *topic) *table {
	x := &table{TopicID: t.id, TopicName: t.name, offsets: map[partition]tableOffset{}}
	seed, _ := hex.DecodeString(strings.ReplaceAll(string(t.id), "-", ""))
	seed = binary.BigEndian.AppendUint64(seed, uint64(m.now))
	for x.ID == "" || m.tables[x.ID] != nil {
		sum := sha256.Sum256(seed)
		seed = sum[:16]
		_ = x.ID.UnmarshalText(hex.AppendEncode(nil, seed)) // it has the length of an id
	}
	m.nameTable(x)
	if m.cfg.FeatureLevel >= tableLifeLevel {
		x.CreatedLevel = m.cfg.FeatureLevel
	}
	x.createdAt = m.now
	x.Folder = fmt.Sprintf("%s-%x", t.name, seed)
	for p, l := range t.logs {
		x.offsets[p] = tableOffset{Next: l.start}
	}
	m.tables[x.ID] = x
	return x
}

// tableWait reports whether a table still has time to read the records below end, which were appended by appendedAt.
type tableWait func(end, appendedAt int64) bool

func (m *Model) tableWait(at target, now int64) tableWait {
	x := m.tableOf(at.TopicID)
	return func(end, appendedAt int64) bool {
		isBehind := x != nil && x.enabledAt != 0 && end > x.offsets[at.Partition].Next
		return isBehind && (m.cfg.FeatureLevel >= unlimitedWaitLevel || now < max(appendedAt, x.enabledAt)+tableWaitMs)
	}
}

func (w tableWait) keeps(b batch) bool { return w(b.lastOffset+1, b.appendTimestamp) }

func (m *Model) tableState(x *table) string {
	t := m.topics[x.TopicID]
	switch {
	case x.mark == never:
		return "purging"
	case x.PurgeAt != 0:
		return "dropped"
	case t == nil || (t.deletedAt != live && (t.purgeAt == 0 || !m.tableNeedsRecords(t))):
		return "detached"
	case x.enabledAt == 0:
		return "paused"
	case t.migration.State != "":
		return "waiting"
	}
	return "active"
}

func (m *Model) tableRow(x *table) tableRow {
	row := x.tableRow
	row.State = m.tableState(x)
	row.Finishing = row.State == "active" && m.topics[x.TopicID].deletedAt != live
	if x.PurgeAt != 0 {
		row.Problem = ""
	}
	if len(x.waiting) > 0 {
		row.ErasureAt = x.waiting[0].RequestedAt
	}
	x.showGlue(&row)
	return row
}

func (m *Model) listTables(struct{}) (any, string) {
	rows := mapped(slices.Sorted(maps.Keys(m.tables)), func(id topicID) tableRow { return m.tableRow(m.tables[id]) })
	brokers := []string{}
	for _, id := range slices.Sorted(maps.Keys(m.brokers)) {
		if b := m.brokers[id]; len(rows) > 0 && b.node != "" && !b.fenced {
			brokers = append(brokers, b.node)
		}
	}
	return map[string]any{"tables": rows, "brokers": brokers}, ""
}

type tableRef struct {
	ID        topicID `json:"table_id,omitempty"`
	Name      string  `json:"name,omitempty"`
	TopicName string  `json:"topic_name,omitempty"`
}

type describedTable struct {
	Error string `json:"error"`
	tableRow
	Partitions []tablePartition `json:"partitions"`

	DeleteRetentionMs int64 `json:"delete_retention_ms,omitempty"`
	CreatedAt         int64 `json:"created_at,omitempty"`
	HasLevel13        bool  `json:"has_level_13,omitempty"`
	RemembersErasures bool  `json:"remembers_erasures,omitempty"`
}

type tablePartition struct {
	Partition partition `json:"partition"`
	tableOffset
	End          int64 `json:"end_offset"`
	PendingSince int64 `json:"pending_since"`
	PendingBytes int64 `json:"pending_bytes"`
	GapCompacted bool  `json:"gap_compacted,omitempty"`
}

func (m *Model) describeTable(r tableRef) (any, string) {
	if r == (tableRef{}) || !slices.Contains([]tableRef{{ID: r.ID}, {Name: r.Name}, {TopicName: r.TopicName}}, r) {
		return nil, invalidRequest
	}
	x := cmp.Or(m.tables[r.ID], m.tableNamed(r.Name))
	if t := m.topicNamed(r.TopicName); t != nil {
		x = m.tableOf(t.id)
	}
	if x == nil {
		missing := tableRow{ID: zeroTopicID, TopicID: zeroTopicID, Config: map[string]string{}}
		return describedTable{Error: notFound, tableRow: missing, Partitions: []tablePartition{}}, ""
	}
	described := describedTable{Error: noError, tableRow: m.tableRow(x), Partitions: []tablePartition{}}
	described.RemembersErasures = slices.ContainsFunc(m.erasures, func(e topicErasure) bool { return e.topic == x.TopicID })
	described.HasLevel13 = m.cfg.FeatureLevel >= tableLifeLevel
	if x.PurgeAt == 0 && described.State != "detached" {
		logs := m.topics[x.TopicID].logs
		explainsGaps := m.cfg.FeatureLevel >= tableColumnTypesLevel && x.Config["table.mode"] == "upsert"
		if explainsGaps && x.Version == 0 {
			described.CreatedAt = x.createdAt
		}
		for _, p := range slices.Sorted(maps.Keys(logs)) {
			at := x.position(p, logs[p])
			at.GapCompacted = explainsGaps && at.Passed > 0 && logs[p].start <= at.GapFrom
			if at.GapCompacted {
				described.DeleteRetentionMs = number(m.topics[x.TopicID].config, "delete.retention.ms")
			}
			described.Partitions = append(described.Partitions, at)
		}
	}
	return described, ""
}

func (x *table) position(p partition, l *log) tablePartition {
	at := tablePartition{Partition: p, tableOffset: x.offsets[p].passing(l.start)}
	at.Next = max(at.Next, l.start)
	at.End = max(at.Next, l.lastStable())
	if at.Next == at.End {
		return at
	}
	at.PendingBytes = (l.byteSize()/(l.highWatermark-l.start) + 1) * (at.End - at.Next)
	at.PendingSince = l.pendingSince(at.Next, at.mergedSince)
	return at
}

func (l *log) pendingSince(offset, mergedSince int64) int64 {
	i := slices.IndexFunc(l.batches, func(b batch) bool { return b.lastOffset >= offset })
	switch {
	case i < 0:
		return 1
	case offset <= l.batches[i].baseOffset:
		return l.batches[i].oldestAppend()
	}
	return max(l.batches[i].oldestAppend(), mergedSince)
}

// notePendingSince takes a merged log with the batches that the log had before the merge.
func (m *Model) notePendingSince(t target, merged *batch, before []batch) {
	x := m.tableOf(t.TopicID)
	if x == nil || m.cfg.FeatureLevel < tableColumnTypesLevel {
		return
	}
	at := x.offsets[t.Partition]
	if at.Next > merged.baseOffset && at.Next <= merged.lastOffset {
		at.mergedSince = (&log{batches: before}).pendingSince(at.Next, at.mergedSince)
		x.offsets[t.Partition] = at
	}
}
