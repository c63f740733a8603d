package giveback

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/broker/migrate/internal/records"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// progress is stored as ops.LogCopy.RevertProgress.
type progress struct {
	// The committed records below Next are at the source. Those from there up to Pending are in flight; 0 = none.
	Next    int64 `json:"next"`
	Pending int64 `json:"pending"`

	ProducerID int64 `json:"producer_id"`
	Sequence   int32 `json:"sequence"` // of the record at Next

	// The appended records lie between these offsets of the source. Both are the seal until there is one.
	SourceFirst int64 `json:"source_first"`
	SourceNext  int64 `json:"source_next"`
	// Foreign is the source's first record above the seal that another producer wrote; -1 = none was seen.
	Foreign int64 `json:"foreign"`
}

// acknowledge notes that the source has stored the batch in flight at an offset.
func (p *progress) acknowledge(b recordbatch.Batch, offset int64) {
	if p.SourceFirst == p.SourceNext {
		p.SourceFirst = offset
	}
	count := b.LastDelta() + 1 // which outlasts compaction
	p.Next = p.Pending
	p.Pending = 0
	p.SourceNext = offset + int64(count)
	p.Sequence = (p.Sequence + count) & math.MaxInt32
}

// newProducer takes an id that Kafka never issues. No batch may be in flight.
func (p *progress) newProducer() {
	p.ProducerID = ops.MinProducerID + rand.Int64N(math.MaxInt64-ops.MinProducerID)
	p.Sequence = 0
}

// Returned is what a revert has appended to a partition of the source.
type Returned struct {
	End        int64 // the offset after the last batch that was acknowledged
	ProducerID int64 // of the batch that may follow; -1 = none
	Foreign    bool  // another producer has written between the seal and End
}

// ReturnedOf reads the progress that a canceled revert has left in a log, if any.
func ReturnedOf(l *ops.LogCopy) (Returned, error) {
	if l.RevertProgress == "" {
		return Returned{End: l.Seal, ProducerID: -1}, nil
	}
	var p progress
	if err := json.Unmarshal([]byte(l.RevertProgress), &p); err != nil {
		return Returned{}, fmt.Errorf("the stored progress is unreadable: %w", err)
	}
	return Returned{End: p.SourceNext, ProducerID: p.ProducerID, Foreign: p.Foreign >= 0}, nil
}

// partition gives one log back.
type partition struct {
	progress
	log        ops.LogInfo
	here       records.Local
	source     *records.Remote
	batchBytes int
	builder    recordbatch.Builder
}

func (p *partition) run(ctx context.Context, groupOffsets []*int64) error {
	if err := p.resume(ctx); err != nil {
		return err
	}
	if err := p.appendAll(ctx); err != nil {
		return err
	}
	return p.translate(ctx, groupOffsets)
}

func (p *partition) resume(ctx context.Context) error {
	end, err := p.source.End(ctx)
	if err != nil {
		return err
	}
	if p.log.Copy.RevertProgress == "" {
		first := min(p.log.Copy.Seal, end) // the markers of a forced switch are only here
		p.progress = progress{Next: p.log.Copy.Seal, SourceFirst: first, SourceNext: first, Foreign: -1}
	} else if err := json.Unmarshal([]byte(p.log.Copy.RevertProgress), &p.progress); err != nil {
		return fmt.Errorf("the stored progress is unreadable: %w", err)
	}
	if p.Pending > 0 {
		err = p.findPending(ctx, end)
	}
	if p.Pending == 0 {
		p.newProducer() // the source may have forgotten the last one
	}
	return err
}

// findPending acknowledges the batch in flight if the source has it. Sending it again would not always tell: the source forgets
// idle producers, and compaction here may have changed the batch.
func (p *partition) findPending(ctx context.Context, end int64) error {
	return p.scanSource(ctx, end, func(b recordbatch.Batch) bool {
		if b.ProducerID() == p.ProducerID && b.Sequence() == p.Sequence {
			p.acknowledge(b, b.BaseOffset())
		}
		return p.Pending > 0
	})
}

// scanSource passes the batches after the last acknowledged one to more, until that returns false. It notes foreign records.
func (p *partition) scanSource(ctx context.Context, end int64, more func(recordbatch.Batch) bool) error {
	cursor := records.NewCursor(p.source, end)
	for offset := p.SourceNext; ; {
		r, err := cursor.Seek(ctx, offset)
		if r == nil {
			return err
		}
		if p.Foreign < 0 && r.Batch.ProducerID() != p.ProducerID && (r.Kind == records.Committed || r.Kind == records.Unstable) {
			p.Foreign = r.Offset
		}
		if !more(r.Batch) {
			return nil
		}
		offset = r.Batch.BaseOffset() + int64(r.Batch.LastDelta()) + 1
	}
}

func (p *partition) appendAll(ctx context.Context) error {
	cursor := records.NewCursor(p.here, p.log.HighWatermark)
	for {
		b, end, err := p.build(ctx, cursor)
		switch {
		case err != nil:
			return err
		case b != nil:
			p.Pending = end
			if err := p.send(ctx, b); err != nil {
				return err
			}
		case p.Pending > 0: // its records were removed here, and its sequence must not stand for others
			p.Next = p.Pending
			p.Pending = 0
			p.newProducer()
		case p.log.Copy.RevertProgress == "": // there was nothing to append
			return nil
		default:
			return p.save(ctx)
		}
	}
}

// build returns the batch in flight or else the next one, and the offset after it. The batch is nil if it would have no record.
func (p *partition) build(ctx context.Context, cursor *records.Cursor) (b recordbatch.Batch, end int64, err error) {
	var count int64
	var oversize *records.Record
	err = eachCommitted(ctx, cursor, p.Next, cmp.Or(p.Pending, p.log.HighWatermark), func(r *records.Record) bool {
		if r.Oversize { // it gets a batch of its own
			oversize = r
			return false
		}
		if count == 0 {
			p.builder.Begin(0, r.Batch)
		} else if p.Pending == 0 && recordbatch.MaxBytesInAnyCodec(int64(p.builder.Size()+r.Size())) > int64(p.batchBytes) {
			return false
		}
		renumbered := r.Record
		renumbered.Offset = count
		p.builder.Add(&renumbered)
		count++
		end = r.Offset + 1
		return true
	})
	if err != nil {
		return nil, 0, err
	}
	switch {
	case oversize == nil:
		end = max(end, p.Pending)
	case count == 0:
		b, err = oversize.Batch.Extract(oversize.Offset, 2*len(oversize.Batch)+p.batchBytes)
		return b, oversize.Offset + 1, err
	}
	b, err = p.builder.Finish(nil)
	return b, end, err
}

func (p *partition) send(ctx context.Context, b recordbatch.Batch) error {
	if err := p.save(ctx); err != nil {
		return err
	}
	b.SetProducer(p.ProducerID, p.Sequence)
	offset, err := p.source.Append(ctx, b)
	if err != nil {
		return fmt.Errorf("cannot append offsets %d to %d%s: %w", p.Next, p.Pending-1, cureFor(err, b), err)
	}
	if offset > p.SourceNext && p.Foreign < 0 {
		if err := p.scanSource(ctx, offset, func(recordbatch.Batch) bool { return p.Foreign < 0 }); err != nil {
			return err
		}
	}
	p.acknowledge(b, offset)
	return nil
}

func cureFor(err error, b recordbatch.Batch) string {
	switch {
	case errors.Is(err, kerr.MessageTooLarge):
		return fmt.Sprintf(" (%d bytes; raise max.message.bytes at the source)", len(b))
	case errors.Is(err, kerr.InvalidTimestamp):
		return " (raise message.timestamp.before.max.ms or .after.max.ms at the source)"
	case errors.Is(err, kerr.InvalidRecord):
		return " (a source with cleanup.policy=compact rejects records without a key)"
	}
	return ""
}

// save fails if another raft leader has advanced the partition, or the revert was canceled.
func (p *partition) save(ctx context.Context) error {
	encoded, err := json.Marshal(p.progress)
	if err != nil {
		return err
	}
	response, err := p.here.Plane.UpdateMigration(ctx, &ops.UpdateMigrationRequest{
		TopicID: p.here.Log.TopicID, Action: ops.MigrationRevertProgress,
		Progress: []ops.RevertProgress{{Partition: p.log.Partition, From: p.log.Copy.RevertProgress, To: string(encoded)}},
	})
	if err != nil {
		return err
	}
	if response.Error != ops.None {
		return ops.Errorf(response.Error, "%s", response.Message)
	}
	p.log.Copy.RevertProgress = string(encoded)
	return nil
}

// eachCommitted calls fn with the committed records in the offsets [from, to), until it returns false.
func eachCommitted(ctx context.Context, cursor *records.Cursor, from, to int64, fn func(*records.Record) bool) error {
	for {
		r, err := cursor.Seek(ctx, from)
		switch {
		case r == nil || r.Offset >= to:
			return err
		case r.Kind == records.Unstable:
			return fmt.Errorf("a transaction is open at offset %d", r.Offset)
		case r.Kind == records.Committed && !fn(r):
			return nil
		}
		from = r.Offset + 1
	}
}
