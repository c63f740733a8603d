package convert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	fetchBytes = 4 << 20
	// fetchPartitions limits the partitions in a fetch request. Each partition gets an equal share of the response, so that partitions
	// stored in the same objects are read together.
	fetchPartitions = 256
	// stallTimeout is how long a partition may return no records before the round continues without the partition.
	stallTimeout = 15 * time.Second
	// checkBytes is how many bytes of records are read between checks of whether the round is full. One response may decompress to many
	// gigabytes.
	checkBytes = 16 << 10
)

// cursor is a round's position in one partition.
type cursor struct {
	ops.TableRange // the offsets read so far
	topic          store.TopicID
	// shared holds the unread fetch results that a Share has prefetched for the partition.
	shared        []kmsg.FetchResponseTopicPartition
	end           int64     // the last stable offset when the round began
	stalledSince  time.Time // when the partition stopped returning records; zero while it makes progress
	largestBatch  int       // a fetch with a smaller limit for the partition would return nothing
	appendedBelow int64     // appendedAt is the append time of the current batch, which ends before this offset
	appendedAt    int64
	// latestMs is the latest timestamp read, or 0. beganMs is the value of latestMs before the last response that had records.
	latestMs, beganMs int64
	hasFailed         bool
}

// fetcher reads the records of a round.
type fetcher struct {
	connection
	pending []*cursor
	walker  recordbatch.Walker
	// inStep makes the partitions wait for the partition whose timestamps are furthest behind.
	inStep bool
	// isDone reports whether the round has read enough. It may be nil.
	isDone    func() bool
	unchecked int64 // the bytes of records read since the last call of isDone
	// failure is the reason why a partition was skipped, or nil.
	failure error
}

// errFull ends a round. The record for which errFull was returned is left for the next round.
var errFull = errors.New("the round is full")

// takeFunc receives a record, and must copy whatever it retains.
type takeFunc func(*cursor, *recordbatch.Entry) error

// fetchAll fetches until every cursor has reached its end or failed, or until the round has read enough.
func (f *fetcher) fetchAll(ctx context.Context, take takeFunc) (err error) {
	hasMore := func() bool { return len(f.pending) > 0 && !f.isDone() }
	for err == nil && hasMore() {
		err = f.fetch(ctx, take)
	}
	if errors.Is(err, errFull) {
		return nil
	}
	return err
}

// due moves the partitions that may be fetched now to the front of pending, and returns their number. With inStep, the partitions advance
// together by record timestamp. The slowest partition has the lowest latestMs (the highest timestamp read), and is always due. Another
// partition waits if beganMs, its latestMs before the last response, was already higher. An upsert table's round sets inStep, because
// endTogether discards the records that are ahead of the slowest partition.
func (f *fetcher) due() int {
	if !f.inStep {
		return len(f.pending)
	}
	slowest := slices.MinFunc(f.pending, func(a, b *cursor) int { return cmp.Compare(a.latestMs, b.latestMs) })
	var due, ahead []*cursor
	for _, c := range f.pending {
		if c.beganMs <= slowest.latestMs {
			due = append(due, c)
		} else {
			ahead = append(ahead, c)
		}
	}
	f.pending = slices.Concat(due, ahead)
	return len(due)
}

// fetch makes one request, and passes the returned records to take. Finished and failed partitions are removed from pending. The other
// requested partitions move to the back of pending: first the partitions that returned no records, and then the others.
func (f *fetcher) fetch(ctx context.Context, take takeFunc) error {
	count := min(f.due(), fetchPartitions)
	requested := f.pending[:count]
	results, err := f.nextResults(ctx, requested)
	if err != nil {
		return err
	}
	var served, unserved []*cursor
	for _, c := range requested {
		before := *c
		partitionErr, err := f.read(c, results[c], take)
		hasStalled := !c.stalledSince.IsZero() && time.Since(c.stalledSince) > stallTimeout
		switch {
		case err != nil:
			return err
		case c.To == c.end || errors.Is(partitionErr, kerr.OffsetOutOfRange): // the next round begins at the new log start offset
		case c.To > before.To:
			c.beganMs = before.latestMs
			c.stalledSince = time.Time{}
			served = append(served, c)
		case partitionErr != nil || hasStalled:
			partitionErr = cmp.Or(partitionErr, errors.New("the object store does not respond"))
			c.hasFailed = true
			f.failure = fmt.Errorf("partition %d cannot be read at offset %d: %w", c.Partition, c.To, partitionErr)
		default:
			unserved = append(unserved, c)
		}
	}
	for _, c := range unserved {
		if len(served) == 0 && c.stalledSince.IsZero() { // if another partition was served, the response may just have been full
			c.stalledSince = time.Now()
		}
	}
	f.pending = slices.Concat(f.pending[len(requested):], unserved, served)
	return nil
}

// nextResults returns the next results that a Share has prefetched for the partitions. Once the prefetched results are used up, nextResults
// fetches from the broker.
func (f *fetcher) nextResults(ctx context.Context, requested []*cursor) (results, error) {
	shared := results{}
	for _, c := range requested {
		if len(c.shared) > 0 {
			shared[c] = &c.shared[0]
			c.shared = c.shared[1:]
		}
	}
	if len(shared) > 0 {
		return shared, nil
	}
	return f.exchange(ctx, requested, fetchBytes/len(requested))
}

// read passes the committed records of a response to take, and advances the cursor past them. partitionErr is an error of the partition.
// err is an error from take, or errFull.
func (f *fetcher) read(c *cursor, result *kmsg.FetchResponseTopicPartition, take takeFunc) (partitionErr, err error) {
	if result == nil {
		return nil, nil
	}
	aborted := newAborts(result.AbortedTransactions)
	for batch := range batchesOf(result.RecordBatches) {
		if c.To == c.end {
			break
		}
		c.largestBatch = max(c.largestBatch, len(batch))
		if !aborted.hides(batch) && lastOffset(batch) >= c.To {
			if recordbatch.OtherFormat(batch) || !batch.Intact() {
				return recordbatch.ErrDamaged, nil
			}
			if err := f.readBatch(c, batch, take); err != nil {
				return nil, err
			}
		}
		c.To = min(max(c.To, lastOffset(batch)+1), c.end)
	}
	return kerr.ErrorForCode(result.ErrorCode), nil
}

// readBatch passes a batch's records to take, in order. The batch's checksum is valid, so a record that cannot be parsed now will never be
// readable. The unreadable offsets become a single record with the problem in LeftOut, and conversion continues after them.
func (f *fetcher) readBatch(c *cursor, batch recordbatch.Batch, take takeFunc) (err error) {
	f.walker.MayWait = true // take may wait for the schema registry or for a core
	unreadable := f.walker.Each(batch, c.To, func(record *recordbatch.Entry) bool {
		if record.Offset >= c.end {
			return false
		}
		err = f.pass(c, record, take)
		return err == nil
	})
	first := max(c.To, batch.BaseOffset())
	last := min(lastOffset(batch), c.end-1)
	if unreadable == nil || first > last {
		return err
	}
	reason := fmt.Sprintf("offsets %d to %d are omitted: %.300v", first, last, unreadable)
	return f.pass(c, &recordbatch.Entry{Offset: first, Timestamp: batch.MaxTimestamp(), LeftOut: reason}, take)
}

// pass hands a record to take and advances the cursor. After every checkBytes of records, pass returns errFull if the round has read
// enough.
func (f *fetcher) pass(c *cursor, record *recordbatch.Entry, take takeFunc) error {
	if f.unchecked >= checkBytes {
		f.unchecked = 0
		if f.isDone != nil && f.isDone() {
			return errFull
		}
	}
	if err := take(c, record); err != nil {
		return err
	}
	c.To = record.Offset + 1
	f.unchecked += record.Size()
	if record.LeftOut != "" { // the omitted part was decompressed too
		f.unchecked += checkBytes
	}
	return nil
}
