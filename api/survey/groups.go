package survey

import (
	"cmp"
	"slices"

	"github.com/cpnode/cpnode/store"
)

// GroupLag is how far one consumer group is behind in the partitions that it has committed.
type GroupLag struct {
	GroupID        string `json:"group_id"`
	Members        int32  `json:"members"`
	EmptySince     int64  `json:"empty_since" doc:"Unix ms; -1 while it has members."`
	Partitions     int64  `json:"partitions"`
	LagRecords     int64  `json:"lag_records" doc:"The sum over its partitions."`
	LagMs          int64  `json:"lag_ms" doc:"The maximum over its partitions."`
	Estimated      bool   `json:"estimated" doc:"True if the lag of any of its partitions is an estimate."`
	WorstTopic     string `json:"worst_topic" doc:"With worst_partition: the partition with the highest lag; empty if there is no lag."`
	WorstPartition int32  `json:"worst_partition"`
	Trend          string `json:"trend" doc:"Trend of lag_ms within window_ms: growing, shrinking or steady; empty if not yet known."`
	RecordsRead    int64  `json:"records_read" doc:"Within window_ms; -1 when the group or some of its partitions are new."`
	CommittedAt    int64  `json:"committed_at" doc:"Unix ms of its last commit; -1 if there is none."`

	read   int64 // the sum of its offsets
	topics []string
}

// PartitionLag is how far a group is behind in one partition.
type PartitionLag struct {
	TopicName     string `json:"topic_name"`
	Partition     int32  `json:"partition"`
	Offset        int64  `json:"offset" doc:"The committed offset."`
	HighWatermark int64  `json:"high_watermark"`
	LagRecords    int64  `json:"lag_records" doc:"Excludes records that were deleted before being consumed."`
	LagMs         int64  `json:"lag_ms" doc:"Age of the oldest unconsumed batch in diskless storage; 0 if there is none."`
	Estimated     bool   `json:"estimated" doc:"lag_ms is an estimate: the oldest unconsumed record was merged with newer ones, or is in another tier."`
	CommittedAt   int64  `json:"committed_at" doc:"Unix ms."`
}

// Lags calls fn for the live partitions that a group has committed, from a key on. It counts rows
// down for each offset, and returns where to go on if they were too few.
func Lags(tx *store.ReadTx, group uint64, from store.LogKey, rows *int, nowMs int64, fn func(PartitionLag)) (next *store.LogKey, err error) {
	var id store.TopicID
	var topic store.Topic
	err = tx.GroupOffsets(group, from, func(k store.LogKey, o *store.GroupOffset) (bool, error) {
		if *rows == 0 {
			next = new(k)
			return false, nil
		}
		*rows--
		l, lives, err := tx.LiveLog(k)
		if err == nil && lives && k.Topic != id {
			id = k.Topic
			topic, _, err = tx.Topic(id)
		}
		if err != nil || !lives {
			return true, err
		}
		p := PartitionLag{TopicName: topic.Name, Partition: k.Partition, Offset: o.Offset, HighWatermark: l.HighWatermark, CommittedAt: o.CommittedAt}
		if err = p.measure(tx, &l, nowMs); err == nil {
			fn(p)
		}
		return true, err
	})
	return next, err
}

// measure goes by the cluster's clock, since producers may put any time into their records.
func (p *PartitionLag) measure(tx *store.ReadTx, l *store.Log, nowMs int64) error {
	start := l.LogStartOffset
	if l.RemoteLogStartOffset != store.Absent {
		start = min(start, l.RemoteLogStartOffset)
	}
	unread := max(p.Offset, start)
	if unread >= l.HighWatermark {
		return nil
	}
	p.LagRecords = l.HighWatermark - unread
	batches := tx.Batches(l, unread)
	if !batches.Next() {
		p.Estimated = true
		return batches.Err()
	}
	b := batches.Batch()
	merged, err := wasMerged(tx, l, b)
	written := b.LogAppendTimestamp
	if merged && p.Offset > b.BaseOffset {
		// A merged batch has the time of its newest record, perhaps hours later. The record before
		// the unread one was there when the group committed it.
		written = min(written, p.CommittedAt)
	}
	p.LagMs, p.Estimated = max(0, nowMs-written), merged || unread < b.BaseOffset
	return err
}

func wasMerged(tx *store.ReadTx, l *store.Log, b *store.Batch) (bool, error) {
	if l.BatchesOfLevel(0) == l.Batches() {
		return false, nil
	}
	f, _, err := tx.File(b.FileID)
	return f.Reason == store.FileReasonMerge, err
}

func (g *GroupLag) add(p PartitionLag) {
	g.Partitions++
	g.Estimated = g.Estimated || p.Estimated
	g.LagRecords += p.LagRecords
	g.read += min(max(0, p.Offset), p.HighWatermark) // a client may commit any number
	g.CommittedAt = max(g.CommittedAt, p.CommittedAt)
	if p.LagMs > g.LagMs {
		g.LagMs, g.WorstTopic, g.WorstPartition = p.LagMs, p.TopicName, p.Partition
	}
	if n := len(g.topics); n == 0 || g.topics[n-1] != p.TopicName {
		g.topics = append(g.topics, p.TopicName)
	}
}

func (w *walk) groups() error {
	var from string
	var sum GroupLag
	var next *store.LogKey // within sum's group, if the last transaction ended there
	all := &w.found.all
	err := w.inSteps(func(tx *store.ReadTx) error {
		return tx.Groups(from, func(id string, g *store.Group) (_ bool, err error) {
			if next == nil || sum.GroupID != id {
				sum, next = GroupLag{GroupID: id, Members: g.Members, EmptySince: g.EmptySince, RecordsRead: unknown, CommittedAt: unknown}, &store.LogKey{}
			}
			from = id
			if next, err = Lags(tx, g.ID, *next, &w.left, w.now(), sum.add); err != nil || next != nil {
				return false, err
			}
			all.Groups, from = append(all.Groups, sum), id+"\x00"
			return w.spend(), nil
		})
	})
	slices.SortFunc(all.Groups, func(a, b GroupLag) int {
		return cmp.Or(cmp.Compare(b.LagMs, a.LagMs), cmp.Compare(b.LagRecords, a.LagRecords), cmp.Compare(a.GroupID, b.GroupID))
	})
	for i := range all.Groups {
		w.found.groups[all.Groups[i].GroupID] = i
	}
	all.GroupCount = int64(len(all.Groups))
	return err
}
