package model

import (
	"maps"
	"slices"
)

type commitCopy struct {
	ObjectKey  string            `json:"object_key"`
	Uploader   int32             `json:"uploader_broker_id"`
	FileSize   int64             `json:"file_size"`
	Partitions []copiedPartition `json:"partitions"`
}

type copiedPartition struct {
	target
	Base         int64               `json:"base_offset"`
	Epoch        int32               `json:"source_leader_epoch"`
	CaughtUp     bool                `json:"caught_up"`
	Direct       bool                `json:"direct_write"`
	Rows         []copiedRow         `json:"rows"`
	Transactions []copiedTransaction `json:"transactions,omitempty"`
	Producers    []producerEntry     `json:"producer_states,omitempty"`
}

type copiedRow struct {
	ByteOffset int64 `json:"byte_offset"`
	ByteSize   int64 `json:"byte_size"`
	Last       int64 `json:"last_offset"`
	MaxTime    int64 `json:"max_timestamp"`
}

type copiedTransaction struct {
	Kind       string `json:"kind"`
	ProducerID int64  `json:"producer_id"`
	Offset     int64  `json:"offset"`
}

type copiedAnswer struct {
	Error         string `json:"error"`
	HighWatermark int64  `json:"high_watermark"`
}

// commitCopy takes well-formed requests with rows.
func (m *Model) commitCopy(r commitCopy) (any, string) {
	if !m.legalKey(r.ObjectKey) {
		return nil, invalidRequest
	}
	repeated := m.file(r.ObjectKey) != nil
	if _, fenced := m.fences[r.ObjectKey]; fenced && !repeated {
		return nil, keyFenced
	}
	if !repeated {
		m.nextFileID++
		m.changed = true
		m.files = append(m.files, &file{id: m.nextFileID, key: r.ObjectKey, format: 1, uploader: r.Uploader, size: r.FileSize,
			committedAt: m.now, markedAt: live, reason: "produce", replay: &replay{}})
	}
	answers := mapped(r.Partitions, func(p copiedPartition) copiedAnswer {
		l := m.log(p.target)
		switch {
		case l == nil:
			return copiedAnswer{unknownPartition, none}
		case !m.follows(p.target):
			return copiedAnswer{invalidRequest, l.highWatermark}
		case repeated || !l.continuedBy(p):
			return copiedAnswer{offsetOutOfRange, l.highWatermark}
		}
		m.appendCopied(l, p)
		return copiedAnswer{noError, l.highWatermark}
	})
	m.markFiles()
	return map[string]any{"partitions": answers}, ""
}

func (l *log) continuedBy(p copiedPartition) bool {
	spansStart := p.Base < l.highWatermark && l.highWatermark <= p.Rows[0].Last
	return p.Base == l.highWatermark || spansStart && len(l.batches) == 0 && l.copied.CaughtUpAt == 0
}

func (m *Model) appendCopied(l *log, p copiedPartition) {
	l.highWatermark = p.Base
	for _, row := range p.Rows {
		m.nextBatchID++
		l.batches = append(l.batches, batch{id: m.nextBatchID, fileID: m.nextFileID, byteOffset: row.ByteOffset, byteSize: row.ByteSize,
			baseOffset: l.highWatermark, lastOffset: row.Last, magic: 2, appendTimestamp: m.now, maxTime: row.MaxTime})
		l.highWatermark = row.Last + 1
	}
	for _, t := range p.Transactions {
		l.copyTransaction(t)
	}
	for _, e := range p.Producers {
		if known := l.producers[e.ProducerID]; known != nil && known.epoch != e.Epoch {
			delete(l.producers, e.ProducerID)
		}
		l.addSequence(e.ProducerID, e.Epoch, sequence{e.BaseSequence, e.LastSequence, e.Assigned, e.MaxTime}, m.now)
	}
	if p.Epoch != none {
		l.copied.Epoch = p.Epoch
	}
	if p.CaughtUp || l.copied.CaughtUpAt == 0 {
		l.copied.CaughtUpAt = m.now
	}
	if p.Direct {
		l.copied.DirectAt = m.now
	}
}

func (l *log) copyTransaction(t copiedTransaction) {
	switch open := l.spanOf(t.ProducerID); {
	case t.Kind == "begin" && open == nil:
		l.open = append(l.open, span{ProducerID: t.ProducerID, First: t.Offset})
	case t.Kind != "begin" && open != nil:
		if t.Kind == "abort" {
			l.aborted = append(l.aborted, span{t.ProducerID, open.First, t.Offset})
		}
		l.open = slices.DeleteFunc(l.open, func(s span) bool { return s.ProducerID == t.ProducerID })
	}
}

// following is the epoch of a copied offset until its group moves; then it is 0.
const following = -1

type copiedGroup struct {
	ID      string         `json:"group_id"`
	Offsets []copiedOffset `json:"offsets"`
	Move    bool           `json:"move"`
}

type copiedOffset struct {
	target
	Offset   int64  `json:"offset"`
	Metadata string `json:"metadata"`
}

func (m *Model) copyOffsets(r groupsOf[copiedGroup]) (any, string) {
	return groupsOf[any]{mapped(r.Groups, func(q copiedGroup) any {
		return map[string]any{"group_id": q.ID, "moved": m.copyGroup(q)}
	})}, ""
}

func (m *Model) copyGroup(q copiedGroup) (moved bool) {
	const refreshMs = 600_000
	g := m.groups[q.ID]
	if g == nil {
		g = &group{members: map[string]string{}, offsets: map[target]groupOffset{}, pending: map[pendingAt]groupOffset{}}
	}
	if g.Type == shareType {
		return true
	}
	location, first := m.locate(g)
	epoch, rows := int64(following), map[target]groupOffset{}
	if location == "here" || q.Move {
		epoch = 0
	}
	if q.Move && location == "source" {
		o := g.offsets[first]
		o.epoch = 0
		rows[first] = o
	}
	for _, o := range q.Offsets {
		t := m.migrating(o.TopicID)
		if t == nil || !t.migration.hasSource() || t.migration.Reverting || int(o.Partition) >= len(t.logs) {
			continue
		}
		old, known := g.offsets[o.target]
		outdated := old.Offset != o.Offset || old.Metadata != o.Metadata || m.now-old.CommittedAt >= refreshMs
		if !known || location != "here" && (outdated || q.Move) {
			rows[o.target] = groupOffset{o.Offset, none, o.Metadata, m.now, epoch, 0, false}
		}
	}
	if len(rows) > 0 && m.groups[q.ID] == nil {
		m.lastEpoch++
		g.groupInfo = groupInfo{ID: q.ID, Broker: none, BrokerEpoch: none, Epoch: m.lastEpoch, EmptySince: m.now}
		m.groups[q.ID] = g
	}
	maps.Copy(g.offsets, rows)
	m.changed = m.changed || len(rows) > 0
	return epoch == 0
}

// locate also returns the first partition that keeps a group at the source.
func (m *Model) locate(g *group) (location string, first target) {
	if g.Members > 0 || g.Type == shareType {
		return "here", first
	}
	for _, at := range slices.SortedFunc(maps.Keys(g.offsets), target.compare) {
		switch t := m.topics[at.TopicID]; {
		case t == nil || t.deletedAt != live:
		case g.offsets[at].epoch != following:
			return "here", first
		case location == "" && t.migration.hasSource():
			location, first = "source", at
		}
	}
	return location, first
}

// groupPartitionsLevel is the feature level from which an offset that is ahead of a copy is lowered too.
const groupPartitionsLevel = 9

func (m *Model) isAheadOfCopy(at target, offset int64) bool {
	l := m.log(at)
	return m.cfg.FeatureLevel >= groupPartitionsLevel && l != nil && m.migrating(at.TopicID) != nil && offset > l.highWatermark
}

// lowered bounds a copied offset by the seal.
func (m *Model) lowered(at target, o groupOffset) groupOffset {
	if l := m.log(at); l != nil && (o.epoch <= 0 || o.ahead) && l.copied != (logCopy{}) && l.copied.Seal != none {
		o.Offset = min(o.Offset, l.copied.Seal)
	}
	return o
}
