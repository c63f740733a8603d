package copier

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
)

// position is how far a partition has been fetched.
type position struct {
	next     int64
	epoch    int32 // of the batch before next; -1 if there is none
	logStart int64
	// caughtUpAt is when the copy last was at the source's end, or else when it began; zero before that. recordedAt is
	// the latest that the state was told.
	caughtUpAt, recordedAt time.Time

	atEnd     bool      // as of the latest response
	atEndAt   time.Time // unlike caughtUpAt, it is not set when a copy begins
	inBacklog bool      // in the fetch that is in progress
}

func positionOf(l *ops.LogInfo) position {
	p := position{next: l.HighWatermark, epoch: l.Copy.SourceLeaderEpoch, logStart: l.LogStartOffset}
	if l.Copy.CaughtUpAt != 0 {
		p.caughtUpAt = time.UnixMilli(l.Copy.CaughtUpAt)
		p.recordedAt = p.caughtUpAt
		p.atEndAt = p.caughtUpAt
	}
	return p
}

// chunk is consecutive batches of a partition, and what is to happen once they are committed.
type chunk struct {
	partition *partition
	commit    ops.CopiedPartition // without rows
	batches   []recordbatch.Batch
	bytes     int
	open      map[int64]bool // the producers whose transaction the chunk has begun

	logStart int64 // 0 unless it has moved
	stop     *ops.UpdateMigrationRequest
}

func (p *partition) newChunk() *chunk {
	commit := ops.CopiedPartition{TopicID: p.log.TopicID, Partition: p.log.Partition, BaseOffset: p.next, SourceLeaderEpoch: -1}
	return &chunk{partition: p, commit: commit}
}

// items is what the chunk adds to the lists of a commit, at most.
func (c *chunk) items() int {
	return 1 + c.bytes/rowBytes + len(c.commit.Transactions) + len(c.commit.ProducerStates)
}

// stopRequest returns the request that stops the copy of the partition's topic.
func (p *partition) stopRequest(cause, format string, args ...any) *ops.UpdateMigrationRequest {
	message := fmt.Sprintf("partition %d: %s", p.log.Partition, fmt.Sprintf(format, args...))
	return &ops.UpdateMigrationRequest{TopicID: p.log.TopicID, Action: ops.MigrationStop, Cause: cause, Message: message}
}

// truncated returns a chunk that stops the copy, because the source's log now ends at end.
func (p *partition) truncated(end int64) *chunk {
	c := p.newChunk()
	c.stop = p.stopRequest(ops.StopTruncated,
		"it is copied up to offset %d, and the source's log was truncated to %d or below", p.next, end)
	return c
}

// cut turns what a fetch has returned into chunks, and advances the position. The last batch may be incomplete.
func (p *partition) cut(fetched *kmsg.FetchResponseTopicPartition, maxItems int, now time.Time) iter.Seq[*chunk] {
	return func(yield func(*chunk) bool) {
		c := p.newChunk()
		for rest, more := fetched.RecordBatches, true; more && c.stop == nil; {
			if c.items() >= maxItems {
				if !yield(c) {
					return
				}
				c = p.newChunk()
			}
			rest, more = c.addFirst(rest, now)
		}
		if c.complete(fetched, now) {
			yield(c)
		}
	}
}

// addFirst adds the first batch of a response, unless the copy must stop at it.
func (c *chunk) addFirst(batches []byte, now time.Time) (rest []byte, ok bool) {
	p := c.partition
	b, rest, ok := recordbatch.Cut(batches)
	switch {
	case recordbatch.OtherFormat(batches):
		c.stop = p.stopRequest(ops.StopFormat, "offset %d has message format 0 or 1", p.next)
	case !ok:
	case !b.Intact() || b.LastDelta() < 0 || b.BaseOffset() < 0 || b.BaseOffset()-p.next > maxGap:
		c.stop = p.stopRequest(ops.StopChecksum, "the record batch at offset %d is corrupt", p.next)
	case b.BaseOffset()+int64(b.LastDelta()) < p.next: // tiered storage may begin a response early
	case b.BaseOffset() < p.next && (p.next != p.logStart || !p.caughtUpAt.IsZero()):
		c.stop = p.stopRequest(ops.StopTruncated, "the source has a different record batch "+
			"than the one copied at offset %d", b.BaseOffset())
	case p.mayHaveMissed(b, now):
		c.stop = p.stopRequest(ops.StopGap,
			"offset %d was compacted while the copy lagged for longer than delete.retention.ms; raise that config at the source", p.next)
	default:
		c.add(b)
		p.caughtUpAt = cmp.Or(p.caughtUpAt, now)
	}
	return rest, ok
}

// maxGap bounds the batches that fill a gap. No checksum covers a base offset.
const maxGap = 1 << 48

// mayHaveMissed reports whether compaction may have removed, before or within a batch, a tombstone or a marker for
// records that were copied.
func (p *partition) mayHaveMissed(b recordbatch.Batch, now time.Time) bool {
	compacted := b.BaseOffset() > p.next || b.Count() <= b.LastDelta()
	return compacted && !p.caughtUpAt.IsZero() && now.Sub(p.caughtUpAt).Milliseconds() > p.deleteRetentionMs()
}

func (p *partition) deleteRetentionMs() int64 {
	return topicconfig.DeleteRetentionMs.Of(p.topic.Load().Config)
}

// add appends a record batch, after empty ones for the offsets that the source skips before it.
func (c *chunk) add(b recordbatch.Batch) {
	p := c.partition
	c.commit.BaseOffset = min(c.commit.BaseOffset, b.BaseOffset()) // the log start may lie inside the first batch
	for gap := recordbatch.AppendGap(nil, b.BaseOffset()-p.next); len(gap) > 0; gap = gap[recordbatch.HeaderBytes:] {
		c.batches = append(c.batches, gap[:recordbatch.HeaderBytes])
		c.bytes += recordbatch.HeaderBytes
	}
	stored := withoutDeleted(b, p.next)
	c.batches = append(c.batches, stored)
	c.bytes += len(stored)
	p.next = b.BaseOffset() + int64(b.LastDelta()) + 1
	p.epoch = max(-1, b.LeaderEpoch())
	c.commit.SourceLeaderEpoch = p.epoch
	c.recordProducer(b)
	if b.ProducerID() >= 0 {
		c.recordTransaction(b)
	}
}

// withoutDeleted keeps the records below the source's log start out of the bucket, where no deletion would ever reach them.
func withoutDeleted(b recordbatch.Batch, logStart int64) recordbatch.Batch {
	if b.BaseOffset() >= logStart {
		return b
	}
	erased, err := recordbatch.EraseBelow(b, b.BaseOffset(), logStart)
	kept, rest, _ := recordbatch.Cut(erased)
	if err != nil || len(rest) > 0 { // consumers may read what cannot be rewritten here
		return b
	}
	return kept
}

// recordProducer marks the commit if a batch was written to the source directly. For a forwarded batch it keeps the producer state
// that makes a retry after the seal a duplicate.
func (c *chunk) recordProducer(b recordbatch.Batch) {
	switch {
	case b.IsControl(), b.IsMarkedForwarded():
	case b.ProducerID() < ops.MinProducerID:
		c.commit.DirectWrite = true
	case b.ProducerEpoch() >= 0 && b.Sequence() >= 0:
		c.commit.ProducerStates = append(c.commit.ProducerStates, ops.ProducerState{
			ProducerID: b.ProducerID(), ProducerEpoch: b.ProducerEpoch(),
			BaseSequence: b.Sequence(), LastSequence: (b.Sequence() + b.LastDelta()) & math.MaxInt32,
			AssignedOffset: b.BaseOffset(), BatchMaxTimestamp: b.MaxTimestamp(),
		})
	}
}

// recordTransaction adds the beginning or the end of a transaction to the commit. It ignores an empty batch, which compaction has
// left only for its producer's state.
func (c *chunk) recordTransaction(b recordbatch.Batch) {
	kind := ops.CopiedBegin
	if b.IsControl() {
		kind = markerKind(b)
	}
	if !b.OfTransaction() || b.Count() == 0 || kind == "" || (kind == ops.CopiedBegin && c.open[b.ProducerID()]) {
		return
	}
	if c.open == nil {
		c.open = map[int64]bool{}
	}
	c.open[b.ProducerID()] = kind == ops.CopiedBegin
	c.commit.Transactions = append(c.commit.Transactions,
		ops.CopiedTransaction{Kind: kind, ProducerID: b.ProducerID(), Offset: b.BaseOffset()})
}

// markerKind is empty for a control batch that ends no transaction. The key of its record is a version and a type.
func markerKind(b recordbatch.Batch) string {
	var record kmsg.Record
	if record.ReadFrom(b[recordbatch.HeaderBytes:]) != nil || len(record.Key) < 4 {
		return ""
	}
	switch binary.BigEndian.Uint16(record.Key[2:]) {
	case 0:
		return ops.CopiedAbort
	case 1:
		return ops.CopiedCommit
	}
	return ""
}

// complete ends the last chunk of a fetch, and reports whether it has anything to tell the state.
func (c *chunk) complete(fetched *kmsg.FetchResponseTopicPartition, now time.Time) bool {
	p := c.partition
	if start := min(fetched.LogStartOffset, p.next); start > p.logStart {
		c.logStart = start
		p.logStart = start
	}
	if p.next >= fetched.HighWatermark && c.stop == nil {
		p.caughtUpAt = now
		// Whoever takes over an idle partition must not think that it has lagged.
		const minIdleMs = 1000
		if c.bytes > 0 || now.Sub(p.recordedAt).Milliseconds() > max(p.deleteRetentionMs()/4, minIdleMs) {
			c.commit.CaughtUp = true
			p.recordedAt = now
		}
	}
	return c.needsCommit() || c.logStart > 0 || c.stop != nil
}

// needsCommit reports whether the chunk has records, or must record that the copy has caught up.
func (c *chunk) needsCommit() bool { return c.bytes > 0 || c.commit.CaughtUp }
