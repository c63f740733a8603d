package deadletter

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"sort"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/internal/read"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

// maxReadBytes bounds the batches that a source holds, apart from the first, and also the copies that it has taken from them.
const maxReadBytes = 1 << 20

// source finds the records of an order, in ascending order. They were delivered a moment ago, so most come from the cache.
type source struct {
	order   *Order
	feed    *read.Feed
	batches []read.FeedBatch // of the last read
	// found has the records that the order wants of the offsets that were last looked at, which end before next. A batch is thus
	// decompressed once for many letters.
	found map[int64]*content
	next  int64
}

func newSource(reader *read.Reader, order *Order) *source {
	return &source{order: order, feed: reader.NewFeed(nil), found: map[int64]*content{}}
}

func (s *source) close() { s.feed.Close() }

// find returns nil for a record that is deleted, compacted away, undecodable, or larger than maxBytes. An error means that the record
// may exist, but cannot be read now.
func (s *source) find(ctx context.Context, offset int64, maxBytes int) (*content, error) {
	if offset >= s.next {
		b, err := s.batchAt(ctx, offset)
		if err != nil {
			return nil, fmt.Errorf("read offset %d of %s-%d: %w", offset, s.order.SourceTopic, s.order.Log.Partition, err)
		}
		s.unpack(b, offset, maxBytes)
	}
	return s.found[offset], nil
}

// batchAt returns the batch that covers an offset. For deleted offsets that is one without bytes.
func (s *source) batchAt(ctx context.Context, offset int64) (read.FeedBatch, error) {
	for {
		for _, b := range s.batches {
			if offset < b.Next {
				return b, nil
			}
		}
		if err := s.readFrom(ctx, offset); err != nil {
			return read.FeedBatch{}, err
		}
	}
}

// readFrom waits until the batches from an offset on are in memory. It reads uncommitted records too, since they were delivered.
func (s *source) readFrom(ctx context.Context, offset int64) error {
	// The size limits the read, and not an offset: only the batch after a hole shows that compaction has removed the records.
	const usualRecordBytes = 1 << 10
	following := s.order.Ranges[len(s.order.Ranges)-1].Next - 1 - offset
	maxBytes := int(min(following, maxReadBytes/usualRecordBytes))*usualRecordBytes + 1
	s.feed.Seek(read.Position{Log: s.order.Log, Offset: offset, Limit: math.MaxInt64, MaxBytes: maxBytes, Report: true})
	for ctx.Err() == nil {
		// A portion without any of this comes from a state that lags, and another follows when the log grows there.
		for _, portion := range s.feed.Read(ctx, false, maxReadBytes) {
			switch {
			case portion.Code != 0:
				return kerr.ErrorForCode(portion.Code)
			case offset < portion.LogStart:
				s.batches = []read.FeedBatch{{First: offset, Next: portion.LogStart}}
				return nil
			case len(portion.Batches) > 0:
				s.batches = portion.Batches
				return nil
			}
		}
	}
	return ctx.Err()
}

// unpack copies the wanted records of a batch from an offset on, until it has maxReadBytes of them.
func (s *source) unpack(b read.FeedBatch, from int64, maxBytes int) {
	clear(s.found)
	s.next = b.Next
	if b.Bytes == nil || recordbatch.Batch(b.Bytes).IsControl() {
		return
	}
	held := 0
	// No later attempt could decode more, so the letters of the remaining records go without copies.
	_ = new(recordbatch.Unpacker).Stream(b.Bytes, b.First, from, func(r *recordbatch.Record) bool {
		size := len(r.Key()) + len(r.Value())
		if !s.order.wants(r.Offset) || r.Oversize || size > maxBytes {
			return true
		}
		if held >= maxReadBytes {
			s.next = r.Offset
			return false
		}
		s.found[r.Offset] = &content{bytes.Clone(r.Key()), bytes.Clone(r.Value())}
		held += size
		return true
	})
}

func (o *Order) wants(offset int64) bool {
	i := sort.Search(len(o.Ranges), func(i int) bool { return o.Ranges[i].Next > offset })
	return i < len(o.Ranges) && o.Ranges[i].First <= offset
}
