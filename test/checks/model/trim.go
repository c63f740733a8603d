package model

import (
	"cmp"
	"maps"
	"slices"
)

// cut removes the oldest n batches of a log and returns their size.
func (m *Model) cut(l *log, n int) (bytes int64) {
	for _, b := range l.batches[:n] {
		bytes += b.byteSize
	}
	l.batches = l.batches[n:]
	m.changed = m.changed || n > 0
	m.markFiles()
	return bytes
}

// moveStart advances the log start offset, and reports whether it moved.
func (m *Model) moveStart(l *log, offset int64) bool {
	if offset <= l.start {
		return false
	}
	l.start = offset
	m.changed = true
	return true
}

// deletedBelow advances a known remote log start offset past records that were deleted in every tier.
func (m *Model) deletedBelow(l *log, offset int64) {
	if m.knowsTiers() && l.remoteStart != none && l.remoteStart < offset {
		l.remoteStart = offset
		m.changed = true
	}
}

// firstBase is the base offset of the first retained batch; the high watermark when there is none.
func (l *log) firstBase() int64 {
	if len(l.batches) == 0 {
		return l.highWatermark
	}
	return l.batches[0].baseOffset
}

type deleteRecords struct {
	target
	Offset  int64 `json:"offset"`
	Follows bool  `json:"follows_source,omitempty"`
}

type deleteRecordsAnswer struct {
	target
	Error    string `json:"error"`
	LogStart int64  `json:"log_start_offset"`
}

func (m *Model) deleteRecords(r requests[deleteRecords]) (any, string) {
	return each(r.Requests, func(q deleteRecords) deleteRecordsAnswer {
		l := m.log(q.target)
		if l == nil {
			return deleteRecordsAnswer{q.target, unknownPartition, none}
		}
		if q.Follows && !m.follows(q.target) || !q.Follows && m.closed(q.TopicID) {
			return deleteRecordsAnswer{q.target, invalidRequest, none}
		}
		if q.Follows && q.Offset > l.highWatermark {
			l.highWatermark, l.open = q.Offset, nil
			l.copied.Epoch, l.copied.CaughtUpAt = none, 0
		}
		offset := q.Offset
		if offset == -1 {
			offset = l.highWatermark
		}
		if offset < 0 || offset > l.highWatermark {
			return deleteRecordsAnswer{q.target, offsetOutOfRange, none}
		}
		m.moveStart(l, offset)
		m.deletedBelow(l, offset)
		m.cut(l, countWhile(l.batches, func(b batch) bool { return b.lastOffset < l.start }))
		return deleteRecordsAnswer{q.target, noError, l.start}
	}), ""
}

// countWhile returns how many leading batches satisfy the condition.
func countWhile(batches []batch, condition func(batch) bool) int {
	n := slices.IndexFunc(batches, func(b batch) bool { return !condition(b) })
	if n < 0 {
		return len(batches)
	}
	return n
}

// SetBack records a rollback of the state: from now on, remote storage may not match the existing topics.
func (m *Model) SetBack() {
	m.doubt++
	m.doubtMs = m.lastClockMs
}

// blocked reports whether remote storage may list other records than the log has, until an operator confirms it.
func (m *Model) blocked(at target) bool {
	l := m.log(at)
	if l == nil {
		return false
	}
	t := m.topics[at.TopicID]
	r := t.parts[at.Partition]
	return m.doubt > 0 && t.createdAt <= m.doubtMs && l.vouched <= m.doubt ||
		t.origin == classic && r != nil && r.seal >= 0 && r.sealedBy == nobody && l.vouched == 0
}

type prune struct {
	target
	HighestRemote int64 `json:"highest_remote_offset"`
}

type pruneRequest struct {
	Requests   []prune `json:"requests"`
	MaxBatches natural `json:"max_batches"`
}

type pruneAnswer struct {
	target
	Error      string `json:"error"`
	LogStart   int64  `json:"log_start_offset"`
	Batches    int    `json:"batches_deleted"`
	Bytes      int64  `json:"bytes_deleted"`
	MoreRemain bool   `json:"more_remain"`
	Blocked    bool   `json:"blocked,omitempty"`
}

func (m *Model) pruneDisklessLogs(r pruneRequest) (any, string) {
	return each(r.Requests, func(q prune) pruneAnswer {
		l := m.log(q.target)
		if l == nil {
			return pruneAnswer{q.target, unknownPartition, none, none, none, false, false}
		}
		t := m.topics[q.TopicID]
		early := t.parts[q.Partition] != nil && t.onlyLocal(t.parts[q.Partition])
		if blocked := m.blocked(q.target); blocked || early { // at any level, the leader proposes nothing
			return pruneAnswer{q.target, noError, l.start, 0, 0, false, blocked}
		}
		if m.knowsTiers() && q.HighestRemote >= l.highWatermark {
			return pruneAnswer{q.target, offsetOutOfRange, none, none, none, false, false}
		}
		if len(l.written()) > 0 {
			q.HighestRemote = min(q.HighestRemote, l.lastStable()-1)
		}
		found := countWhile(l.batches, func(b batch) bool { return b.lastOffset <= q.HighestRemote })
		n := withinCap(found, r.MaxBatches)
		bytes := m.cut(l, n)
		m.movePrunedStart(l, q.HighestRemote)
		return pruneAnswer{q.target, noError, l.start, n, bytes, n < found, false}
	}), ""
}

func withinCap(n int, limit natural) int {
	if capped(n, limit) {
		return int(limit)
	}
	return n
}

// movePrunedStart advances the log start after a prune. EARLIEST does not change, because tiered storage still has the
// records.
func (m *Model) movePrunedStart(l *log, highestRemote int64) {
	old := l.start
	offset := l.firstBase()
	if len(l.batches) == 0 && highestRemote < l.highWatermark {
		offset = highestRemote + 1
	}
	if m.knowsTiers() {
		offset = min(offset, highestRemote+1)
	}
	if (m.moveStart(l, offset) || m.knowsTiers() && highestRemote >= 0) && l.remoteStart == none {
		l.remoteStart = old
		m.changed = true
	}
}

type retention struct {
	target
	Bytes int64 `json:"retention_bytes"`
	Ms    int64 `json:"retention_ms"`
}

type retentionRequest struct {
	Requests    []retention `json:"requests"`
	MaxBatches  natural     `json:"max_batches_per_request"`
	KeepAtLeast bool        `json:"keep_at_least,omitempty"`
}

// retentionLevel is the feature level that added keep_at_least and retains a classic prefix.
const retentionLevel = 7

type retentionAnswer struct {
	target
	Error    string `json:"error"`
	Batches  int    `json:"batches_deleted"`
	Bytes    int64  `json:"bytes_deleted"`
	LogStart int64  `json:"log_start_offset"`
}

func (m *Model) enforceRetention(r retentionRequest) (any, string) {
	return each(r.Requests, func(q retention) retentionAnswer {
		l := m.log(q.target)
		if l == nil {
			return retentionAnswer{q.target, unknownPartition, none, none, none}
		}
		if m.leftToLeader(q.target) || m.closed(q.TopicID) {
			return retentionAnswer{q.target, noError, 0, 0, l.start}
		}
		n := withinCap(m.expired(l, q, r.KeepAtLeast), r.MaxBatches)
		bytes := m.cut(l, n)
		if n > 0 {
			m.moveStart(l, l.firstBase())
			m.deletedBelow(l, l.start)
		}
		return retentionAnswer{q.target, noError, n, bytes, l.start}
	}), ""
}

// leftToLeader reports whether a log has older records outside diskless storage.
func (m *Model) leftToLeader(at target) bool {
	l, p := m.log(at), m.topics[at.TopicID].parts[at.Partition]
	if l.remoteStart != none {
		return m.knowsTiers() && (l.remoteStart < l.start || l.remoteStart < l.disklessStart)
	}
	return m.cfg.FeatureLevel >= retentionLevel && p != nil && l.start < min(p.seal, l.disklessStart)
}

// expired counts the batches before the first that both retention policies keep.
func (m *Model) expired(l *log, q retention, keepAtLeast bool) int {
	retained, now := l.byteSize(), m.now
	if m.knowsTiers() {
		now = m.asked
	}
	compacted := l.above(maxMerges) > 0
	return countWhile(l.batches, func(b batch) bool {
		tooLarge := q.Bytes >= 0 && retained > q.Bytes
		tooOld := q.Ms >= 0 && b.timestamp() < now-q.Ms
		if compacted && b.timestamp() == 0 && (keepAtLeast || b.merges > 0) { // a gap
			tooOld = tooOld && b.appendTimestamp < now-q.Ms
		}
		retained -= b.byteSize
		if (keepAtLeast || b.merges > 0 && m.cfg.FeatureLevel >= inlineLevel) && retained < q.Bytes {
			tooLarge = false
		}
		return (tooLarge || tooOld) && !m.tableWait(q.target, now).keeps(b)
	})
}

type purgeRequest struct {
	MaxBatches natural `json:"max_batches"`
}

type purgeAnswer struct {
	Batches    int   `json:"batches_deleted"`
	Logs       int   `json:"logs_purged"`
	Files      int64 `json:"files_marked"`
	MoreRemain bool  `json:"more_remain"`
	CapReached bool  `json:"cap_reached"`
}

func (m *Model) purgeDeletedLogs(r purgeRequest) (any, string) {
	var answer purgeAnswer
	due := m.releaseDue(r.MaxBatches)
	window := m.deletedLogs()
	window = window[:withinCap(len(window), r.MaxBatches)]
	m.changed = m.forgetErasures() || len(window) > 0
	before := len(window)
	window = slices.DeleteFunc(window, m.dropIfEmpty)
	answer.Logs = before - len(window)
	for _, at := range window {
		l := m.topics[at.TopicID].logs[at.Partition]
		n := len(l.batches)
		if r.MaxBatches > 0 {
			n = min(n, int(r.MaxBatches)-answer.Batches)
		}
		l.batches = l.batches[n:]
		answer.Batches += n
		if m.dropIfEmpty(at) {
			answer.Logs++
		}
	}
	answer.Files = m.markFiles()
	answer.MoreRemain = due || len(m.deletedLogs()) > 0
	answer.CapReached = answer.MoreRemain && r.MaxBatches > 0
	return answer, ""
}

// deletedLogs returns the soft-deleted logs outside the trash, in order of deletion.
func (m *Model) deletedLogs() []target {
	found := slices.DeleteFunc(m.allLogs(), func(at target) bool {
		t := m.topics[at.TopicID]
		return t.deletedAt == live || t.purgeAt != 0
	})
	slices.SortStableFunc(found, func(a, b target) int { return cmp.Compare(m.topics[a.TopicID].finalAt, m.topics[b.TopicID].finalAt) })
	return found
}

// dropIfEmpty removes a soft-deleted log without batches, and its topic with the last log.
func (m *Model) dropIfEmpty(at target) bool {
	t := m.topics[at.TopicID]
	if len(t.logs[at.Partition].batches) > 0 {
		return false
	}
	delete(t.logs, at.Partition)
	if len(t.logs) == 0 {
		delete(m.topics, at.TopicID)
	}
	return true
}

type expireProducersRequest struct {
	IdleBefore int64   `json:"idle_before"`
	MaxRows    natural `json:"max_rows"`
}

type expireAnswer struct {
	Removed int    `json:"removed"`
	Next    string `json:"next"`
}

// expireProducers removes all idle producers: a bounded call would depend on the real key order and an opaque cursor.
func (m *Model) expireProducers(r expireProducersRequest) (any, string) {
	var answer expireAnswer
	for _, t := range m.topics {
		for _, l := range t.logs {
			before := len(l.producers)
			maps.DeleteFunc(l.producers, func(id int64, p *producer) bool { return p.updatedAt < r.IdleBefore && !m.inTransaction(l, id) })
			answer.Removed += before - len(l.producers)
		}
	}
	m.changed = answer.Removed > 0
	return answer, ""
}
