package kafkaclient

import (
	"fmt"
	"time"

	"github.com/prometheus/common/model"
	"github.com/twmb/franz-go/pkg/kgo"
)

// pastRecordsToStop is how many consecutive records must be past a time range and its lateness before a partition is left. It is large so
// that a burst from a producer with a wrong clock does not end the search, and so that a small topic is searched to its end.
const pastRecordsToStop = 10_000

// timeRange selects records by their timestamps. The zero value selects all records.
//
// Timestamps come from the producers' clocks, so they are not ordered by offset. No record of the range precedes the first record at or
// after its start, but records of the range can follow any number of later records. Kafka has no lookup for the last record before a
// time, so the consumer reads on until the partition's timestamps are steadily past the range.
type timeRange struct {
	// from, until and horizon are in Unix ms. horizon is until plus the lateness.
	from, until, horizon int64
	hasFrom, hasUntil    bool
	// pastRecords counts, by partition, the consecutive records at or after the horizon.
	pastRecords map[int32]int
	// unsearched counts the offsets that remained when partitions were left.
	unsearched int64
}

func newTimeRange(from, until Position, lateness time.Duration) timeRange {
	return timeRange{
		from: from.n, hasFrom: from.kind == atTime,
		until: until.n, hasUntil: until.kind == atTime,
		horizon: until.n + lateness.Milliseconds(), pastRecords: map[int32]int{},
	}
}

// selectByTime reports whether a record is in the time range. If the partition is past the range, its span then ends at this record.
func (r *consumer) selectByTime(record *kgo.Record) bool {
	t, timestamp := &r.times, TimestampMillis(record)
	if t.hasUntil && t.isPast(record.Partition, timestamp) {
		s := r.spans[record.Partition]
		if isCreateTime := record.Attrs.TimestampType() == 0; isCreateTime { // the brokers' timestamps are ordered
			t.unsearched += s.end - (record.Offset + 1)
		}
		r.spans[record.Partition] = span{s.start, record.Offset + 1}
	}
	isEarly := t.hasFrom && timestamp < t.from
	isLate := t.hasUntil && timestamp >= t.until
	return !isEarly && !isLate
}

// precedesStart reports whether a record that existed at the start is before the partition's first record at or after a start time.
// The broker's lookup can end at an earlier transaction marker, which has the time of the commit instead of the records' time.
func (r *consumer) precedesStart(record *kgo.Record) bool {
	hasStartTime := r.From.kind == atTime && r.Group == ""
	if !hasStartTime || r.started[record.Partition] || record.Offset >= r.spans[record.Partition].end {
		return false
	}
	r.started[record.Partition] = TimestampMillis(record) >= r.From.n
	return !r.started[record.Partition]
}

// isPast takes the timestamp of a partition's next record, and reports whether the search of the partition ends.
func (t *timeRange) isPast(partition int32, timestamp int64) bool {
	if timestamp < t.horizon {
		t.pastRecords[partition] = 0
		return false
	}
	t.pastRecords[partition]++
	return t.pastRecords[partition] == pastRecordsToStop
}

func (r *consumer) warnOfUnsearchedEnd() {
	if r.times.unsearched > 0 {
		r.Warn(fmt.Sprintf("the last %d offsets of topic %s were not searched, so records that were written more than %s after the "+
			"range may be missing; --lateness searches further", r.times.unsearched, r.Topic, model.Duration(r.Lateness)))
	}
}
