package survey

import (
	"math"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// PartitionLag describes how far a group is behind in one partition. For a share group, Offset is the start offset, and
// LagRecords counts the unfinished offsets after it.
type PartitionLag struct {
	TopicName     string `json:"topic_name"`
	Partition     int32  `json:"partition"`
	Offset        int64  `json:"offset" doc:"The committed offset; -1 without a commit, and then all records count as lag."`
	HighWatermark int64  `json:"high_watermark"`
	LagRecords    int64  `json:"lag_records" doc:"In offsets, so including transaction markers. Excludes deleted records and offset gaps."`
	LagMs         int64  `json:"lag_ms" doc:"Age of the oldest unconsumed record; 0 if there is none. Markers do not count."`
	Estimated     bool   `json:"estimated" doc:"lag_ms is an upper bound: that record was merged with others, or is in another tier."`
	CommittedAt   int64  `json:"committed_at" doc:"Unix ms; -1 without a commit."`
	GapOffsets    int64  `json:"gap_offsets,omitzero" doc:"The offsets after offset that restores have skipped; absent = 0."`

	topicID store.TopicID
	trashed bool
}

// Log identifies the partition.
func (p *PartitionLag) Log() ops.LogRef {
	return ops.LogRef{TopicID: p.topicID, Partition: p.Partition}
}

// IsTrashed reports whether the topic is in the trash. The group then has an offset, but no lag.
func (p *PartitionLag) IsTrashed() bool { return p.trashed }

// Lags calls fn with a group's lag in each live partition of the topics in which it has committed, starting at from. It
// decrements *rows for each partition. If *rows runs out, it returns the key at which to resume, and otherwise nil.
// Lags also covers the topics that are assigned to the group's members. For a share group that has an assignment, it covers only
// the assigned topics. The rows of a share group never expire, so a topic that it has unsubscribed from would otherwise lag for ever.
// In a topic in the trash, Lags reports only the partitions in which the group has an offset.
func (s *Surveyor) Lags(
	tx *store.ReadTx, id string, g *store.Group, from store.LogKey, rows *int, nowMs int64, fn func(PartitionLag),
) (next *store.LogKey, err error) {
	q := lagQuery{tx: tx, groupID: id, group: g.ID, share: g.Share, gaps: &s.gaps, rows: rows, nowMs: nowMs, fn: fn}
	if assigned := s.currentSources().AssignedTopics; assigned != nil && g.Members > 0 {
		if err := q.setAssignedTopics(assigned(tx, id)); err != nil {
			return nil, err
		}
	}
	return q.run(from)
}

// lagQuery reads the lag of one group in one transaction.
type lagQuery struct {
	tx       *store.ReadTx
	groupID  string
	group    uint64
	share    bool
	assigned []store.TopicID // sorted
	gaps     *gapCache
	rows     *int
	nowMs    int64
	fn       func(PartitionLag)

	// These are read only if a share partition has no start offset. hasStarted has the last topic that was looked up.
	hasStarted  map[store.TopicID]bool
	offsetReset *groupconfig.OffsetReset
}

// setAssignedTopics resolves topic names to ids, and stores them sorted in q.assigned. It skips unknown topics.
func (q *lagQuery) setAssignedTopics(topics []string) error {
	for _, name := range topics {
		id, ok, err := q.tx.TopicByName(name)
		if err != nil {
			return err
		}
		if ok {
			q.assigned = append(q.assigned, id)
		}
	}
	slices.SortFunc(q.assigned, store.TopicID.Compare)
	return nil
}

// run reports the lag of the group's partitions in key order, starting at from. It returns the key at which to resume if the
// row budget runs out, and otherwise nil.
func (q *lagQuery) run(from store.LogKey) (*store.LogKey, error) {
	for more := true; more; {
		topic, ok, err := q.firstTopicFrom(from.Topic)
		if err != nil || !ok {
			return nil, err
		}
		if topic != from.Topic {
			from = store.LogKey{Topic: topic}
		}
		if next, err := q.reportTopic(from); err != nil || next != nil {
			return next, err
		}
		from.Partition = 0
		from.Topic, more = nextTopicID(topic)
	}
	return nil, nil
}

// nextTopicID returns id plus one. It returns false if id is the highest possible id.
func nextTopicID(id store.TopicID) (store.TopicID, bool) {
	for i := range slices.Backward(id[:]) {
		id[i]++
		if id[i] != 0 {
			return id, true
		}
	}
	return id, false
}

// firstTopicFrom returns the topic with the lowest id at or after from in which the group has a commit or an assignment.
func (q *lagQuery) firstTopicFrom(from store.TopicID) (topic store.TopicID, ok bool, err error) {
	first := func(k store.LogKey) (bool, error) {
		topic = k.Topic
		ok = true
		return false, nil
	}
	start := store.LogKey{Topic: from}
	switch {
	case !q.share:
		err = q.tx.GroupOffsets(q.group, start, func(k store.LogKey, _ *store.GroupOffset) (bool, error) { return first(k) })
	case len(q.assigned) == 0:
		err = q.tx.SharePartitions(q.group, start, func(k store.LogKey, _ *store.SharePartition) (bool, error) { return first(k) })
	}
	i, _ := slices.BinarySearchFunc(q.assigned, from, store.TopicID.Compare)
	if i < len(q.assigned) && (!ok || q.assigned[i].Compare(topic) < 0) {
		return q.assigned[i], true, err
	}
	return topic, ok, err
}

// reportTopic reports the lag of one topic's partitions, starting at from. It returns the key at which to resume if the row
// budget runs out.
func (q *lagQuery) reportTopic(from store.LogKey) (next *store.LogKey, err error) {
	if *q.rows == 0 {
		return &from, nil
	}
	before := *q.rows
	t, ok, err := q.tx.Topic(from.Topic)
	if ok && (!t.Deleted || t.PurgeAt != 0) {
		err = q.tx.LogsOfTopic(from.Topic, from.Partition-1, func(k store.LogKey, l *store.Log) (bool, error) {
			if *q.rows == 0 {
				next = &k
				return false, nil
			}
			*q.rows--
			return true, q.reportPartition(&t, k, l)
		})
	}
	// A topic that is deleted or has no logs still costs one row, so that the work of a transaction stays bounded.
	*q.rows = min(*q.rows, before-1)
	return next, err
}

// reportPartition calls q.fn with the group's lag in one partition, unless its log is deleted permanently.
func (q *lagQuery) reportPartition(t *store.Topic, k store.LogKey, l *store.Log) error {
	if l.Deleted && !t.Deleted {
		return nil
	}
	p := PartitionLag{
		TopicName: t.Name, Partition: k.Partition, Offset: unknown, HighWatermark: l.HighWatermark, CommittedAt: unknown,
		topicID: k.Topic, trashed: t.Deleted,
	}
	measure := q.measureCommit
	if q.share {
		measure = q.measureShare
	}
	if err := measure(&p, t, k, l); err != nil {
		return err
	}
	if !p.trashed || p.Offset >= 0 {
		q.fn(p)
	}
	return nil
}

// measureCommit sets the offset and the lag of a group that commits offsets.
func (q *lagQuery) measureCommit(p *PartitionLag, t *store.Topic, k store.LogKey, l *store.Log) error {
	o, committed, err := q.tx.GroupOffset(q.group, k)
	if !committed {
		o = store.GroupOffset{Offset: unknown, CommittedAt: unknown}
	}
	p.Offset = o.Offset
	p.CommittedAt = o.CommittedAt
	if err != nil || p.trashed {
		return err
	}
	return q.measureLag(p, t, k, l, &o)
}

// measureLag sets the lag fields of p from p.Offset. The time lag is based on the append times of the cluster's clock,
// because producers may put any timestamp into their records.
func (q *lagQuery) measureLag(p *PartitionLag, t *store.Topic, k store.LogKey, l *store.Log, o *store.GroupOffset) error {
	start := l.LogStartOffset
	if l.RemoteLogStartOffset != store.Absent {
		start = min(start, l.RemoteLogStartOffset)
	}
	unread := max(p.Offset, start)
	p.GapOffsets = l.LeaderEpochs().GapOffsets(unread, l.HighWatermark)
	if p.LagRecords = l.OffsetsOutsideGaps(unread, l.HighWatermark); p.LagRecords == 0 {
		return nil
	}
	// Markers and aborted records do not count as time lag. Skip those that the cache knows, and then those that the state
	// still identifies.
	at := position{gapKey{q.group, l.ID}, t.Name, k.Partition, unread, o.Offset}
	known := q.gaps.knownEnd(at, q.nowMs)
	first, batch, err := skipMarkers(q.tx, l, known)
	if err != nil {
		return err
	}
	if first > known {
		q.gaps.extend(at, first, q.nowMs)
	}
	if first >= l.HighWatermark {
		return nil
	}
	earliest, latest, err := appendTimeBounds(q.tx, l, batch, first)
	if earliest == 0 {
		earliest = t.CreatedAt
	}
	// The append time may be known only as an interval. Using its start makes the lag an upper bound, which Estimated flags.
	earliest = min(max(earliest, o.UnreadSince), latest, q.nowMs)
	p.LagMs = q.nowMs - earliest
	p.Estimated = earliest < latest && earliest < q.nowMs
	if err != nil || p.LagMs < stalledAfterMs {
		return err
	}
	likely, err := gapIsLikely(q.tx, k, l, first)
	if likely {
		q.gaps.requestRead(at, o.CommittedAt, q.nowMs)
	}
	return err
}

// appendTimeBounds returns the earliest and latest time, in Unix ms, at which the record at offset can have been appended.
// They can differ, because a merged batch does not keep the append time of each record. earliest is 0 if the log gives no
// lower bound. b is the first batch from offset on, or nil.
func appendTimeBounds(tx *store.ReadTx, l *store.Log, b *store.Batch, offset int64) (earliest, latest int64, err error) {
	if b == nil {
		return 0, math.MaxInt64, nil
	}
	if offset < b.BaseOffset { // the record is in another tier
		return 0, b.LogAppendTimestamp, nil
	}
	if earliest, err = tx.AppendedFrom(l, b); err != nil || earliest != 0 {
		if offset == b.BaseOffset {
			return earliest, earliest, err
		}
		return earliest, b.LogAppendTimestamp, err
	}
	// The batch has no lower bound of its own, but it was not appended before the previous batch.
	batches := tx.Batches(l, max(0, b.BaseOffset-1))
	if batches.Next() && batches.Batch().ID != b.ID {
		earliest = batches.Batch().LogAppendTimestamp
	}
	return earliest, b.LogAppendTimestamp, batches.Err()
}
