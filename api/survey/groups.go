package survey

import (
	"cmp"
	"math"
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
	Estimated      bool   `json:"estimated" doc:"True if the lag of any of its partitions is an upper bound."`
	WorstTopic     string `json:"worst_topic" doc:"With worst_partition: the partition with the highest lag; empty if there is no lag."`
	WorstPartition int32  `json:"worst_partition"`
	Trend          string `json:"trend" doc:"Trend of lag_ms within window_ms: growing, shrinking or steady; empty if not yet known."`
	RecordsRead    int64  `json:"records_read" doc:"Within window_ms; -1 when the group or some of its partitions are new."`
	CommittedAt    int64  `json:"committed_at" doc:"Unix ms of its last commit; -1 if there is none."`

	read   int64 // the sum of its offsets
	topics []string
	lags   []topicLag // of those
}

// topicLag is how far a group is behind in one topic.
type topicLag struct{ records, ms int64 }

// PartitionLag is how far a group is behind in one partition.
type PartitionLag struct {
	TopicName     string `json:"topic_name"`
	Partition     int32  `json:"partition"`
	Offset        int64  `json:"offset" doc:"The committed offset."`
	HighWatermark int64  `json:"high_watermark"`
	LagRecords    int64  `json:"lag_records" doc:"Excludes records that were deleted before being consumed."`
	LagMs         int64  `json:"lag_ms" doc:"Age of the oldest unconsumed record; 0 if there is none."`
	Estimated     bool   `json:"estimated" doc:"lag_ms is an upper bound: the oldest unconsumed record was merged with others, or is in another tier."`
	CommittedAt   int64  `json:"committed_at" doc:"Unix ms."`
}

// Lags calls fn for the live partitions that a group has committed, from a key on. It counts rows
// down for each offset, and returns where to go on if they were too few.
func Lags(
	tx *store.ReadTx, group uint64, from store.LogKey, rows *int, nowMs int64, fn func(PartitionLag),
) (next *store.LogKey, err error) {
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
		p := PartitionLag{
			TopicName: topic.Name, Partition: k.Partition, Offset: o.Offset, HighWatermark: l.HighWatermark, CommittedAt: o.CommittedAt,
		}
		if err = p.measure(tx, &topic, &l, o, nowMs); err == nil {
			fn(p)
		}
		return true, err
	})
	return next, err
}

// measure goes by the cluster's clock, since producers may put any time into their records.
func (p *PartitionLag) measure(tx *store.ReadTx, t *store.Topic, l *store.Log, o *store.GroupOffset, nowMs int64) error {
	start := l.LogStartOffset
	if l.RemoteLogStartOffset != store.Absent {
		start = min(start, l.RemoteLogStartOffset)
	}
	unread := max(p.Offset, start)
	if unread >= l.HighWatermark {
		return nil
	}
	earliest, latest, err := appendedBetween(tx, l, unread)
	if earliest == 0 {
		earliest = t.CreatedAt
	}
	earliest = min(max(earliest, o.UnreadSince), latest, nowMs)
	p.LagRecords, p.LagMs, p.Estimated = l.HighWatermark-unread, nowMs-earliest, earliest < latest && earliest < nowMs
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
		g.topics, g.lags = append(g.topics, p.TopicName), append(g.lags, topicLag{})
	}
	lag := &g.lags[len(g.lags)-1]
	lag.records, lag.ms = lag.records+p.LagRecords, max(lag.ms, p.LagMs)
}

func (w *walk) groups() error {
	var from string
	var sum GroupLag
	var next *store.LogKey // within sum's group, if the last transaction ended there
	all := &w.found.all
	err := w.inSteps(func(tx *store.ReadTx) error {
		return tx.Groups(from, func(id string, g *store.Group) (_ bool, err error) {
			if next == nil || sum.GroupID != id {
				sum, next = GroupLag{GroupID: id, Members: g.Members, EmptySince: g.EmptySince, RecordsRead: unknown, CommittedAt: unknown},
					&store.LogKey{}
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
