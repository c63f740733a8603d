package browse

import (
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// stream is one partition of a scan.
type stream struct {
	log      store.LogKey
	backward bool
	end      int64 // of the log
	// unread is the part of asked that was not decoded yet.
	asked, unread console.Range
	// next is the timestamp of the first row of unread, if peeked.
	next   int64
	peeked bool
	// found are the records that wait for their turn, in the order of the scan.
	found []console.Record
	// unsearched are the decoded records for which the filter has no result.
	unsearched []unsearchedRecord
	// reached is the timestamp of the last record that was taken from found.
	reached int64
	// isPastUntil is true if the last decoded batch began at or after the end of the time range.
	isPastUntil bool
	// leastRows is how many rows the last round took, even if fewer had enough offsets.
	leastRows int
}

// row is consecutive record batches, with what the state knows of their transactions.
type row struct {
	ops.FoundBatch
	lastStable int64
	aborted    []store.Abort

	content []byte
	err     error // of reading it
}

func (r *row) inline() bool { return len(r.Bytes) > 0 }

// timestamp is the largest in the row.
func (r *row) timestamp() int64 {
	if r.TimestampType == 1 {
		return r.LogAppendTimestamp
	}
	return r.BatchMaxTimestamp
}

func isEmpty(r console.Range) bool { return r.From >= r.To }

// without is what is left of a range after the scan has passed the offsets from first to last.
func (s *stream) without(r console.Range, first, last int64) console.Range {
	if s.backward {
		r.To = max(r.From, min(r.To, first))
	} else {
		r.From = min(r.To, max(r.From, last+1))
	}
	return r
}

// rest is what the page does not cover.
func (s *stream) rest() console.Range {
	r := s.unread
	switch {
	case len(s.found) == 0:
	case s.backward:
		r.To = s.found[0].LastOffset + 1
	default:
		r.From = s.found[0].Offset
	}
	return r
}

// unsearchedOutside counts the unsearched records, except those that the next page covers again.
func (s *stream) unsearchedOutside(rest console.Range) (count console.Unsearched) {
	for _, r := range s.unsearched {
		if r.offset < rest.From || r.offset >= rest.To {
			count.Add(console.Unsearched{Records: 1, Reason: r.reason})
		}
	}
	return count
}

// find returns the first row of a range in the order of the scan; nil if retention has deleted it.
func (s *stream) find(tx *store.ReadTx, in console.Range) (*row, error) {
	offset := in.From
	if s.backward {
		offset = in.To - 1
	}
	found, err := s.query(tx, offset, false)
	if err == nil && !s.backward && offset < found.LogStartOffset && found.LogStartOffset < in.To {
		found, err = s.query(tx, found.LogStartOffset, false)
	}
	if err != nil || len(found.Batches) == 0 || found.Batches[0].BaseOffset >= in.To {
		return nil, err
	}
	r := &row{FoundBatch: found.Batches[0], lastStable: found.LastStableOffset}
	if found, err = s.query(tx, max(r.BaseOffset, found.LogStartOffset), true); err == nil {
		r.aborted = found.Aborted
	}
	return r, err
}

func (s *stream) query(tx *store.ReadTx, offset int64, committed bool) (*ops.FoundBatches, error) {
	request := ops.FindBatchesRequest{MaxBatchesPerPartition: 1, Inline: true, LastStable: true, ReadCommitted: committed,
		Requests: []ops.FindBatches{{TopicID: s.log.Topic, Partition: s.log.Partition, StartingOffset: offset}}}
	response, err := request.Query(tx, ops.DefaultLimits())
	if err != nil {
		return nil, err
	}
	return &response.(*ops.FindBatchesResponse).Responses[0], nil
}
