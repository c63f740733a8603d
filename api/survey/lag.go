package survey

import (
	"math"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// PartitionLag is how far a group is behind in one partition. Of a share group, Offset is the start offset, and LagRecords
// counts the unfinished offsets after it.
type PartitionLag struct {
	TopicName     string `json:"topic_name"`
	Partition     int32  `json:"partition"`
	Offset        int64  `json:"offset" doc:"The committed offset; -1 without a commit, and then all records count as lag."`
	HighWatermark int64  `json:"high_watermark"`
	LagRecords    int64  `json:"lag_records" doc:"In offsets, so with transaction markers. Excludes records that were deleted."`
	LagMs         int64  `json:"lag_ms" doc:"Age of the oldest unconsumed record; 0 if there is none. Markers do not count."`
	Estimated     bool   `json:"estimated" doc:"lag_ms is an upper bound: that record was merged with others, or is in another tier."`
	CommittedAt   int64  `json:"committed_at" doc:"Unix ms; -1 without a commit."`
}

// Lags calls fn for the live partitions of the topics in which a group has committed, from a key on. It counts rows
// down for each partition, and returns where to go on if they were too few. [Surveyor.Lags] also knows the group's
// assignments, and the transaction markers that have left the state.
func Lags(
	tx *store.ReadTx, group uint64, from store.LogKey, rows *int, nowMs int64, fn func(PartitionLag),
) (next *store.LogKey, err error) {
	q := lagQuery{tx: tx, group: group, gaps: new(gaps), rows: rows, nowMs: nowMs, fn: fn}
	return q.run(from)
}

// Lags is like the function [Lags], and also covers the topics that are assigned to the members of the group. While a share
// group has an assignment, it lags in no other topic: its rows never expire, so a topic that it has dropped would lag for ever.
func (s *Surveyor) Lags(
	tx *store.ReadTx, id string, g *store.Group, from store.LogKey, rows *int, nowMs int64, fn func(PartitionLag),
) (next *store.LogKey, err error) {
	q := lagQuery{tx: tx, group: g.ID, share: g.Share, gaps: &s.gaps, rows: rows, nowMs: nowMs, fn: fn}
	if assigned := s.currentSources().AssignedTopics; assigned != nil && g.Members > 0 {
		if err := q.assign(assigned(tx, id)); err != nil {
			return nil, err
		}
	}
	return q.run(from)
}

// lagQuery reads the lag of one group in one transaction.
type lagQuery struct {
	tx       *store.ReadTx
	group    uint64
	share    bool
	assigned []store.TopicID // sorted
	gaps     *gaps
	rows     *int
	nowMs    int64
	fn       func(PartitionLag)
}

func (q *lagQuery) assign(topics []string) error {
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

func (q *lagQuery) run(from store.LogKey) (*store.LogKey, error) {
	for more := true; more; {
		topic, ok, err := q.topicFrom(from.Topic)
		if err != nil || !ok {
			return nil, err
		}
		if topic != from.Topic {
			from = store.LogKey{Topic: topic}
		}
		if next, err := q.partitions(from); err != nil || next != nil {
			return next, err
		}
		from.Partition = 0
		from.Topic, more = successor(topic)
	}
	return nil, nil
}

// successor returns the next higher id, unless id is the highest.
func successor(id store.TopicID) (store.TopicID, bool) {
	for i := range slices.Backward(id[:]) {
		id[i]++
		if id[i] != 0 {
			return id, true
		}
	}
	return id, false
}

// topicFrom returns the first topic, from an id on, in which the group has a commit or an assignment.
func (q *lagQuery) topicFrom(from store.TopicID) (topic store.TopicID, ok bool, err error) {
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

// partitions covers the rest of one topic. A topic that is deleted or has no logs costs one row.
func (q *lagQuery) partitions(from store.LogKey) (next *store.LogKey, err error) {
	if *q.rows == 0 {
		return &from, nil
	}
	before := *q.rows
	t, ok, err := q.tx.Topic(from.Topic)
	if ok && !t.Deleted {
		err = q.tx.LogsOfTopic(from.Topic, from.Partition-1, func(k store.LogKey, l *store.Log) (bool, error) {
			if *q.rows == 0 {
				next = &k
				return false, nil
			}
			*q.rows--
			return true, q.partition(&t, k, l)
		})
	}
	*q.rows = min(*q.rows, before-1)
	return next, err
}

func (q *lagQuery) partition(t *store.Topic, k store.LogKey, l *store.Log) error {
	if q.share {
		return q.sharePartition(t, k, l)
	}
	o, committed, err := q.tx.GroupOffset(q.group, k)
	if err != nil || l.Deleted {
		return err
	}
	if !committed {
		o = store.GroupOffset{Offset: unknown, CommittedAt: unknown}
	}
	p := PartitionLag{
		TopicName: t.Name, Partition: k.Partition, Offset: o.Offset, HighWatermark: l.HighWatermark, CommittedAt: o.CommittedAt,
	}
	if err := q.measure(&p, t, k, l, &o); err != nil {
		return err
	}
	q.fn(p)
	return nil
}

// sharePartition takes the start offset for a commit, and leaves out the records after it that are finished. A partition
// without one has no lag, since it starts at its end by default.
func (q *lagQuery) sharePartition(t *store.Topic, k store.LogKey, l *store.Log) error {
	row, ok, err := q.tx.SharePartition(q.group, k)
	if err != nil || l.Deleted {
		return err
	}
	p := PartitionLag{TopicName: t.Name, Partition: k.Partition, Offset: unknown, HighWatermark: l.HighWatermark, CommittedAt: unknown}
	if ok && row.StartOffset >= 0 {
		p.Offset = max(row.StartOffset, l.LogStartOffset)
		p.CommittedAt = row.AdvancedAt
	}
	if lag := row.Lag(l); ok && lag > 0 {
		if err := q.measure(&p, t, k, l, &store.GroupOffset{CommittedAt: row.AdvancedAt, UnreadSince: row.UnreadSince}); err != nil {
			return err
		}
		p.LagRecords = lag
	}
	q.fn(p)
	return nil
}

// measure goes by the cluster's clock, since producers may put any time into their records.
func (q *lagQuery) measure(p *PartitionLag, t *store.Topic, k store.LogKey, l *store.Log, o *store.GroupOffset) error {
	start := l.LogStartOffset
	if l.RemoteLogStartOffset != store.Absent {
		start = min(start, l.RemoteLogStartOffset)
	}
	unread := max(p.Offset, start)
	if unread >= l.HighWatermark {
		return nil
	}
	p.LagRecords = l.HighWatermark - unread
	at := position{gapKey{q.group, l.ID}, t.Name, k.Partition, unread}
	known := q.gaps.end(at, q.nowMs)
	first, err := skipMarkers(q.tx, l, known)
	if err != nil {
		return err
	}
	if first > known {
		q.gaps.extend(at, first, q.nowMs)
	}
	if first >= l.HighWatermark {
		return nil
	}
	earliest, latest, err := appendedBetween(q.tx, l, first)
	if earliest == 0 {
		earliest = t.CreatedAt
	}
	earliest = min(max(earliest, o.UnreadSince), latest, q.nowMs)
	p.LagMs = q.nowMs - earliest
	p.Estimated = earliest < latest && earliest < q.nowMs
	if err != nil || p.LagMs < standstillMs {
		return err
	}
	likely, err := gapIsLikely(q.tx, k, l, first)
	if likely {
		q.gaps.suspect(at, o.CommittedAt, q.nowMs)
	}
	return err
}

// appendedBetween bounds the time at which a record was appended; earliest is 0 if the log does not tell.
func appendedBetween(tx *store.ReadTx, l *store.Log, offset int64) (earliest, latest int64, err error) {
	batches := tx.Batches(l, offset)
	if !batches.Next() {
		return 0, math.MaxInt64, batches.Err()
	}
	b := *batches.Batch()
	if offset < b.BaseOffset { // it is in another tier
		return 0, b.LogAppendTimestamp, nil
	}
	if earliest, err = tx.AppendedFrom(l, &b); err != nil || earliest != 0 {
		if offset == b.BaseOffset {
			return earliest, earliest, err
		}
		return earliest, b.LogAppendTimestamp, err
	}
	if batches = tx.Batches(l, max(0, b.BaseOffset-1)); batches.Next() && batches.Batch().ID != b.ID {
		earliest = batches.Batch().LogAppendTimestamp
	}
	return earliest, b.LogAppendTimestamp, batches.Err()
}
