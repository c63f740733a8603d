package read

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
)

// MaxTimestamp asks for the record with the largest timestamp.
const MaxTimestamp = -3

const (
	// lookupTimeout is below the timeouts of clients. Partitions without a result by then get a retriable error.
	lookupTimeout = 25 * time.Second
	// lookupsAtOnce bounds the rows that one request holds.
	lookupsAtOnce = 2048
)

// Lookup asks for the first record of a log with a timestamp or a later one, or for one of Kafka's special offsets.
type Lookup struct {
	Log  ops.LogRef
	Time int64

	// The result. Offset and Timestamp are -1 if there is no such record.
	Offset, Timestamp int64
	LeaderEpoch       int32 // at Offset
	Code              int16
}

// search is a lookup by time that must read records: the control plane knows only the largest timestamp of each row.
type search struct {
	cursor
	*Lookup
	finished bool
	// listed is where the control plane has the first match, or the end of the log.
	listed int64
	// keptFrom is an offset that the leader had not deleted when the search began, or math.MaxInt64 if none is known.
	keptFrom int64
	// limit is the offset from which on no record is found.
	limit int64
	verifyBudget
	candidates
}

// Offsets resolves the lookups of all partitions together. It reads linearizably, because a client treats an end below its
// position as truncation. isolationLevel is Kafka's. Markers and aborted records are found like any other, as in Kafka.
func (r *Reader) Offsets(ctx context.Context, lookups []*Lookup, isolationLevel int8) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var searches []*search
	for some := range slices.Chunk(lookups, r.config.Limits.Items) {
		searches = append(searches, r.listOffsets(ctx, some, isolationOf(isolationLevel))...)
	}
	ahead := readAhead{reader: r, ready: make(chan struct{}, 1)}
	defer ahead.release()
	for some := range slices.Chunk(searches, lookupsAtOnce) {
		for len(some) > 0 && ctx.Err() == nil {
			r.advance(ctx, some, &ahead)
			some = filter(some, func(s *search) bool { return !s.finished })
		}
		for _, s := range some {
			s.end(kerr.RequestTimedOut.Code)
		}
	}
	for _, s := range searches {
		if s.Offset >= s.limit {
			s.Offset = -1
			s.Timestamp = -1
		}
	}
	r.rejectDeleted(ctx, searches)
}

// rejectDeleted gives a retriable error to the searches whose result lies below the log start.
//
// A search reads this node's state, which may not have the latest deletion yet. A consumer that seeks to a deleted offset resets its
// position, by default to the end of the log, and so skips records. The leader's own match is in the log, so only a result before that
// match costs a further linearizable read.
func (r *Reader) rejectDeleted(ctx context.Context, searches []*search) {
	doubtful := filter(searches, func(s *search) bool { return s.Offset >= 0 && s.Offset < s.keptFrom })
	cursors := make([]*cursor, len(doubtful))
	for i, s := range doubtful {
		cursors[i] = &cursor{log: s.log, offset: s.Offset}
	}
	r.query(ctx, cursors, rowLimits{rows: 1})
	for i, s := range doubtful {
		if c := cursors[i]; c.code == kerr.NotLeaderForPartition.Code || s.Offset < c.logStart {
			s.end(kerr.NotLeaderForPartition.Code)
		}
	}
}

// listOffsets resolves what the control plane can, and returns searches for the rest.
func (r *Reader) listOffsets(ctx context.Context, lookups []*Lookup, level isolation) (searches []*search) {
	request := &ops.ListOffsetsRequest{
		Requests: make([]ops.ListOffset, len(lookups)), ReadCommitted: level == readCommitted,
	}
	for i, l := range lookups {
		request.Requests[i] = ops.ListOffset{TopicID: l.Log.TopicID, Partition: l.Log.Partition, Timestamp: l.Time}
	}
	response, err := r.plane.ListOffsets(ctx, request)
	var probes []*probe
	for i, l := range lookups {
		l.Offset = -1
		l.Timestamp = -1
		if err != nil {
			l.Code = kerr.NotLeaderForPartition.Code
			continue
		}
		listed := &response.Responses[i]
		s := &search{log: l.Log, offset: listed.Offset, Lookup: l, listed: listed.Offset, limit: math.MaxInt64}
		s.claimed = listed.Timestamp
		s.keptFrom = listed.Offset
		if listed.Offset < 0 {
			s.keptFrom = math.MaxInt64
		}
		if request.ReadCommitted {
			s.limit = listed.LastStableOffset
		}
		if l.Code = errcode.Of(listed.Error); l.Code != 0 || (l.Time < 0 && l.Time != MaxTimestamp) {
			l.Offset = listed.Offset
			l.Timestamp = listed.Timestamp
			l.LeaderEpoch = listed.LeaderEpoch
			continue
		}
		searches = append(searches, s)
		if l.Time > 0 {
			probes = append(probes, newProbe(s))
		}
	}
	r.bisect(ctx, probes)
	return filter(searches, func(s *search) bool { return s.offset >= 0 })
}

func (s *search) end(code int16) {
	s.finished = true
	s.Code = code
	if code != 0 {
		s.Offset = -1
		s.Timestamp = -1
	}
}

// advance reads the next row of as many searches as the memory allows.
func (r *Reader) advance(ctx context.Context, searches []*search, ahead *readAhead) {
	var all, unknown []*cursor
	for _, s := range searches {
		if len(s.rows) == 0 {
			unknown = append(unknown, &s.cursor)
		}
	}
	one := rowLimits{rows: 1, total: lookupsAtOnce}
	r.findStale(ctx, unknown, one)
	// The offsets came from the leader, and this node's state may not have them yet.
	r.query(ctx, filter(unknown, func(c *cursor) bool { return c.code == 0 && len(c.rows) == 0 }), one)
	r.skipRows(ctx, filter(searches, func(s *search) bool { return len(s.rows) > 0 && !s.mayMatch(s.rows[0]) }))
	for _, s := range searches {
		if len(s.rows) > 0 && s.needsRecords(s.rows[0]) {
			all = append(all, &s.cursor)
		}
	}
	for try := 0; try == 0 || (try == 1 && r.relocate(ctx, all)); try++ {
		ahead.plan(all, nil, math.MaxInt32)
		for r.cache.poll(ahead.pinned); mustAwaitSpan(ahead.pinned); r.cache.poll(ahead.pinned) {
			if wake.Wait(ctx, ahead.ready) != nil {
				return
			}
		}
	}
	for _, s := range searches {
		r.step(s)
		if s.pending {
			r.nextCandidate(ctx, s)
		}
	}
	r.skipAhead(ctx, filter(searches, func(s *search) bool { return !s.finished && s.passed >= maxPassedRows }))
}

// mustAwaitSpan reports whether to wait for a span. A span that is queued for memory may need that of the finished spans, so
// these are scanned and unpinned first.
func mustAwaitSpan(spans []*span) bool {
	some := slices.ContainsFunc(spans, func(s *span) bool { return s.done && s.head })
	return slices.ContainsFunc(spans, func(s *span) bool { return !s.done && s.head && !(s.queued && some) })
}

// step scans a search's first row, if that was read.
func (r *Reader) step(s *search) {
	switch {
	case s.code == kerr.OffsetOutOfRange.Code && s.offset < s.logStart: // the row was deleted meanwhile
		s.offset = s.logStart
		return
	case s.code != 0 || s.offset >= s.highWatermark:
		s.end(s.code)
		return
	case len(s.rows) == 0: // the response had no room for its inline records
		return
	}
	row := s.rows[0]
	var err error
	switch {
	case row.BaseOffset >= s.limit:
		s.end(0)
		return
	case row.TimestampType == 1: // all of its records have that time
		s.offer(max(row.BaseOffset, s.logStart), row.LogAppendTimestamp)
	case s.needsRecords(row):
		var content [][]byte
		if content, err = row.content(); err == nil && len(content) == 0 {
			return
		}
		if err == nil {
			err = s.scan(row, content)
		}
	default:
		s.passed++
	}
	if err != nil {
		s.end(r.reportReadError(row, err))
		return
	}
	// The row's only match may lie below the log start, or compaction may have removed it. The search then continues after it.
	s.finished = s.Offset >= 0
	s.offset = row.LastOffset + 1
	s.rows = nil
	if s.Time == MaxTimestamp {
		s.checkCandidate(row)
	}
}

// needsRecords is false if the row's metadata is enough to decide.
func (s *search) needsRecords(row row) bool {
	return row.TimestampType != 1 && row.BaseOffset < s.limit && (s.claims(row) || s.verifyBudget.shouldVerify(row))
}

// claims reports whether a row has a match according to its own timestamp.
func (s *search) claims(row row) bool { return row.timestamp() >= s.Time }

func (r row) timestamp() int64 {
	if r.TimestampType == 1 {
		return r.LogAppendTimestamp
	}
	return r.BatchMaxTimestamp
}

func (s *search) mayMatch(row row) bool { return s.claims(row) || s.needsRecords(row) }

func (s *search) scan(row row, content [][]byte) (err error) {
	from := max(row.BaseOffset, s.logStart)
	misstamped := false
	damage := row.eachBatch(content, from, func(b placedBatch) bool {
		// Some clients leave the largest timestamp out of the header, and earlier releases stored that.
		if largest := b.MaxTimestamp(); largest > 0 && (largest < s.Time || !s.beats(b.offset, largest)) {
			return true
		}
		stored := b.BaseOffset()
		err = b.EachRecord(func(offset, timestamp int64) bool {
			misstamped = misstamped || timestamp > max(b.MaxTimestamp(), 0)
			offset = offset + b.offset - stored
			return offset < from || s.offer(offset, timestamp)
		})
		return err == nil && (s.Offset < 0 || s.Time == MaxTimestamp)
	})
	if !misstamped {
		s.verifyBudget.charge(row)
	}
	if err != nil {
		return err
	}
	return damage
}

// offer keeps a record if it is a better result, and reports whether a later one could be better still.
func (s *search) offer(offset, timestamp int64) (more bool) {
	if (s.Time == MaxTimestamp && s.beats(offset, timestamp)) || (s.Time >= 0 && timestamp >= s.Time) {
		s.LeaderEpoch = s.epochs.At(offset)
		s.Timestamp = timestamp
		s.Offset = offset
	}
	return s.Offset < 0 || s.Time == MaxTimestamp
}
