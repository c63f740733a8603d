package convert

import (
	"bytes"
	"context"
	"net"
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// An object written for producers contains a little of every topic, and the broker downloads the whole object. The broker reads the
// partitions of one consumer oldest first. One consumer for many topics therefore downloads each object once, whereas a consumer for each
// table would download each object once per table.

const (
	// These constants limit a fetch request for several tables. Those tables have few records, so each partition may fill a quarter of the
	// response.
	sharedPartitions, sharedPartitionBytes = 4096, fetchBytes / 4
	// maxSharedStall is how long a shared read may make no progress. After that, each table's round fetches the remaining records itself.
	maxSharedStall = 5 * time.Second
)

// Share holds the record batches of one table that were prefetched together with other tables' batches. The last batches may be missing.
type Share struct {
	table   *ops.DescribeTableResponse
	cursors []*cursor
	// unfinished counts the partitions that are still being read. bytesLeft is the remaining capacity for their batches.
	unfinished int
	bytesLeft  int64
}

// NewShare returns an empty share for the records that a table has not converted yet. The share holds at most about maxBytes.
func NewShare(t *ops.DescribeTableResponse, maxBytes int64) *Share {
	cursors := cursorsOf(t.TopicID, t.Partitions)
	return &Share{table: t, cursors: cursors, unfinished: len(cursors), bytesLeft: maxBytes}
}

// cursorsOf returns the cursors of a round. If the share begins at the table's offsets, the cursors get the share's batches and end
// offsets, because later records would make the round download objects for this table alone. s may be nil.
func (s *Share) cursorsOf(t *ops.DescribeTableResponse, partitions []ops.TablePartition) []*cursor {
	beginsAlike := func(a, b ops.TablePartition) bool { return a.Offset == b.Offset }
	if s == nil || !slices.EqualFunc(s.table.Partitions, partitions, beginsAlike) {
		return cursorsOf(t.TopicID, partitions)
	}
	partitions = slices.Clone(partitions)
	for i, p := range s.table.Partitions {
		partitions[i].EndOffset = min(partitions[i].EndOffset, p.EndOffset)
	}
	read := map[int32]*cursor{}
	for _, c := range s.cursors {
		read[c.Partition] = c
	}
	cursors := cursorsOf(t.TopicID, partitions)
	for _, c := range cursors {
		c.shared = read[c.Partition].shared
	}
	return cursors
}

// ReadTogether fills the shares through a single consumer. done is called with a share's index as soon as the share is finished, so that an
// unreadable table does not delay the others. ReadTogether reports no errors: the table's round encounters and handles the same error.
func ReadTogether(ctx context.Context, dial func() (net.Conn, error), shares []*Share, done func(int)) {
	r := &jointReader{shares: shares, done: done, owners: map[*cursor]int{}}
	for i, s := range shares {
		if s.unfinished == 0 {
			done(i)
		}
		for _, c := range s.cursors {
			r.owners[c] = i
			r.pending = append(r.pending, c)
		}
	}
	defer func() {
		for _, c := range r.pending {
			r.finish(c)
		}
	}()
	conn, err := dial()
	if err != nil {
		return
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	r.conn = conn
	r.progressAt = time.Now()
	hasMore := func() bool { return len(r.pending) > 0 && time.Since(r.progressAt) < maxSharedStall }
	for err == nil && hasMore() {
		err = r.fetch(ctx)
	}
}

// jointReader holds the state of one ReadTogether call.
type jointReader struct {
	connection
	shares     []*Share
	done       func(int)
	owners     map[*cursor]int // each cursor's index in shares
	pending    []*cursor
	progressAt time.Time
}

// fetch makes one fetch request for the partitions of several tables, and copies the returned batches to each table's Share. A partition is
// finished at the end offset, after an error, or when the Share is full. The other requested partitions move to the back of pending: first
// the partitions that returned no records, and then the others.
func (r *jointReader) fetch(ctx context.Context) error {
	requested := r.pending[:min(len(r.pending), sharedPartitions)]
	results, err := r.exchange(ctx, requested, sharedPartitionBytes)
	if err != nil {
		return err
	}
	var served, unserved []*cursor
	for _, c := range requested {
		share := r.shares[r.owners[c]]
		before := c.To
		hasFailed := share.keep(c, results)
		isOver := c.To == c.end || hasFailed || share.bytesLeft <= 0
		if c.To > before {
			r.progressAt = time.Now()
		}
		switch {
		case isOver:
			r.finish(c)
		case c.To > before:
			served = append(served, c)
		default:
			unserved = append(unserved, c)
		}
	}
	r.pending = slices.Concat(r.pending[len(requested):], unserved, served)
	return nil
}

// finish marks a partition as finished, and calls done if no other partition of the same Share is unfinished.
func (r *jointReader) finish(c *cursor) {
	at := r.owners[c]
	r.shares[at].unfinished--
	if r.shares[at].unfinished == 0 {
		r.done(at)
	}
}

// keep copies the batches that a response has for a partition, up to the cursor's end, and moves the cursor past them.
func (s *Share) keep(c *cursor, response results) (hasFailed bool) {
	result := response[c]
	if result == nil {
		return false
	}
	if result.ErrorCode != 0 {
		return true
	}
	size := 0
	for batch := range batchesOf(result.RecordBatches) {
		if c.To == c.end || s.bytesLeft <= 0 {
			break
		}
		size += len(batch)
		s.bytesLeft -= int64(len(batch))
		c.largestBatch = max(c.largestBatch, len(batch))
		c.To = min(max(c.To, lastOffset(batch)+1), c.end)
	}
	if size > 0 {
		kept := *result
		kept.RecordBatches = bytes.Clone(result.RecordBatches[:size])
		c.shared = append(c.shared, kept)
	}
	return false
}
