package browse

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

// recordOverhead is about what a record or a header takes besides its bytes.
const recordOverhead = 200

var (
	errMissing   = errors.New("the object is missing from the object store")
	errTruncated = errors.New("the object is truncated")
)

// part is the offsets from first to last of a row: some records of one record batch, or offsets that cannot be read.
type part struct {
	row         *row
	batch       recordbatch.Batch
	baseOffset  int64 // of batch
	first, last int64
	err         error
}

// decodeRows goes through the rows until the partition alone could fill the page.
func (s *scan) decodeRows(one *stream, rows []*row) {
	for _, r := range rows {
		if errors.Is(r.err, errStore) || errors.Is(r.err, errNoStore) { // unlike damage, it may pass, so nothing is skipped
			s.page.Limited = true
			s.page.Problem = r.err.Error()
			return
		}
		parts := partsOf(r, one.unread)
		if s.filter != nil {
			parts = s.filter.splitParts(parts, one.unread)
		}
		if one.backward {
			slices.Reverse(parts)
		}
		for _, p := range parts {
			if len(one.found) >= s.wanted() || s.spent() {
				return
			}
			s.decode(one, p)
		}
	}
}

// partsOf covers the offsets that a row and a range have in common.
func partsOf(r *row, in console.Range) (parts []part) {
	next := max(r.BaseOffset, in.From)
	end := min(r.LastOffset+1, in.To)
	err := r.err
	switch {
	case errors.Is(err, objectstore.ErrNotFound):
		err = errMissing
	case errors.Is(err, objectstore.ErrShort):
		err = errTruncated
	case err == nil:
		err = read.EachBatch(&r.FoundBatch, r.content, next, func(b recordbatch.Batch, offset int64) bool {
			next = offset + int64(b.LastDelta()) + 1
			parts = append(parts, part{row: r, batch: b, baseOffset: offset, first: offset, last: next - 1})
			return next < end
		})
	}
	if next < end {
		parts = append(parts, part{row: r, first: next, last: end - 1, err: err})
	}
	return parts
}

// decode adds the records of a part to its stream, as many as the page can take.
func (s *scan) decode(one *stream, p part) {
	room := s.wanted() - len(one.found)
	first := max(p.first, one.unread.From)
	last := min(p.last, one.unread.To-1)
	var records []console.Record
	var unsearched []unsearchedRecord
	if p.batch != nil {
		s.previewer.Also, unsearched = s.searchWhole(p, first, last+1)
		records, p.err = s.matches(one, p, first, last+1, room)
		one.isPastUntil = s.beginsPastUntil(p)
	}
	switch {
	case p.err != nil:
		records = []console.Record{{Partition: one.log.Partition, Offset: first, LastOffset: last, Timestamp: p.row.timestamp(),
			Kind: console.KindUnreadable, Problem: p.err.Error()}}
	case len(records) == room && one.backward: // the batch may have more
		first = records[0].Offset
	case len(records) == room:
		last = records[room-1].Offset
	}
	// A record that is listed needs no warning, as when the previewer found the text in bytes that could not be decoded.
	unsearched = slices.DeleteFunc(unsearched, func(u unsearchedRecord) bool {
		_, isListed := slices.BinarySearchFunc(records, u.offset, compareOffset)
		return isListed || p.err != nil || u.offset < first || u.offset > last
	})
	one.unsearched = append(one.unsearched, unsearched...)
	if one.backward {
		slices.Reverse(records)
	}
	one.unread = one.without(one.unread, first, last)
	one.found = append(one.found, records...)
}

// beginsPastUntil reports whether the first record of a part's batch is at or after the end of the time range.
func (s *scan) beginsPastUntil(p part) bool {
	if s.request.Until == 0 || s.request.Backward {
		return false
	}
	if p.row.TimestampType == 1 {
		return p.row.LogAppendTimestamp >= s.request.Until
	}
	// In a compacted batch, the first timestamp can be a delete horizon, which is later than all records.
	return min(p.batch.FirstTimestamp(), p.batch.MaxTimestamp()) >= s.request.Until
}

func compareOffset(r console.Record, offset int64) int { return cmp.Compare(r.Offset, offset) }

// matches returns the first or the last matching records among the offsets [from, to) of a batch, by offset.
func (s *scan) matches(one *stream, p part, from, to int64, room int) (records []console.Record, err error) {
	if p.batch.IsControl() && s.request.Filter+s.request.Field != "" {
		return nil, nil
	}
	each := func(fn func(*recordbatch.Preview) bool) error {
		return s.eachInTimeRange(s.previewer, p, from, to, func(r *recordbatch.Preview) bool {
			lacksField := s.request.Field != "" && !s.previewer.Also[r.Offset]
			return lacksField || fn(r)
		})
	}
	if one.backward && int(p.batch.Count()) > room { // a first pass finds where the last ones begin, and copies nothing
		latest := make([]int64, room)
		n := 0
		err = each(func(r *recordbatch.Preview) bool {
			latest[n%room] = r.Offset
			n++
			return true
		})
		if err != nil || n == 0 {
			return nil, err
		}
		from = latest[max(n-room, 0)%room]
	}
	err = each(func(r *recordbatch.Preview) bool {
		records = append(records, copyRecord(p, r, &s.left.held))
		return len(records) < room
	})
	return records, err
}

// eachInTimeRange is previewer.Each for the records whose timestamps are in the request's time range.
func (s *scan) eachInTimeRange(previewer *recordbatch.Previewer, p part, from, to int64, fn func(*recordbatch.Preview) bool) error {
	return previewer.Each(p.batch, p.baseOffset, from, to, func(r *recordbatch.Preview) bool {
		if p.row.TimestampType == 1 {
			r.Timestamp = p.row.LogAppendTimestamp
		}
		isEarly := s.request.Since > 0 && r.Timestamp < s.request.Since
		isLate := s.request.Until > 0 && r.Timestamp >= s.request.Until
		return isEarly || isLate || fn(r)
	})
}

// copyRecord takes the size of the copy from budget.
func copyRecord(p part, r *recordbatch.Preview, budget *int64) console.Record {
	field := func(h recordbatch.Head) console.Field {
		*budget -= int64(len(h.Bytes)) + recordOverhead/2
		return console.Field{Bytes: bytes.Clone(h.Bytes), Size: h.Size}
	}
	record := console.Record{Partition: p.row.Partition, Offset: r.Offset, LastOffset: r.Offset, Timestamp: r.Timestamp, Kind: kindOf(p, r),
		Key: field(r.Key), Value: field(r.Value), HeaderCount: r.HeaderCount, Codec: p.batch.Codec(), ProducerID: p.batch.ProducerID()}
	for _, h := range r.Headers {
		record.Headers = append(record.Headers, console.Header{Key: field(h[0]), Value: field(h[1])})
	}
	return record
}

// commitKey is the key of a commit marker: a version and a type.
var commitKey = []byte{0, 0, 0, 1}

func kindOf(p part, r *recordbatch.Preview) string {
	abortedBy := func(a store.Abort) bool {
		return a.ProducerID == p.batch.ProducerID() && a.FirstOffset <= r.Offset && r.Offset < a.LastOffset
	}
	switch {
	case !p.batch.OfTransaction():
		return ""
	case p.batch.IsControl() && bytes.Equal(r.Key.Bytes, commitKey):
		return console.KindCommit
	case p.batch.IsControl():
		return console.KindAbort
	case r.Offset >= p.row.lastStable:
		return console.KindUnstable
	case slices.ContainsFunc(p.row.aborted, abortedBy):
		return console.KindAborted
	}
	return ""
}
