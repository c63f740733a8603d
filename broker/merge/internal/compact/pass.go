package compact

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"

	"github.com/cpnode/cpnode/broker/merge/internal/latest"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// errPassLost ends a pass that cannot continue now. When its lease has expired, a worker resumes it at its stored position.
var errPassLost = errors.New("the pass cannot continue")

// errUnreadableEnd ends a pass before its end offset.
var errUnreadableEnd = errors.New("an unreadable row reaches beyond the pass")

// pass compacts one partition: it indexes the keys of the dirty records, and then filters the log from its start.
type pass struct {
	ops.CompactionPass
	*workspace
	lost   atomic.Bool
	loaded *window // all its rows, if they fit into memory

	// unread is the lowest offset whose record could not be read. It may have a key that a later tombstone deletes, or
	// belong to an aborted transaction, so no tombstone or marker from there on is removed.
	unread int64
	// unindexed are the rows whose keys are not in the index. They stay as they are, even if they can be read later.
	unindexed     []offsetRange
	tombstonesEnd int64
}

type offsetRange struct{ from, to int64 }

// maxUnindexed bounds pass.unindexed: further rows are taken together with all between them.
const maxUnindexed = 1024

func newPass(w *workspace, plan ops.CompactionPass) *pass {
	p := &pass{CompactionPass: plan, workspace: w, unread: plan.UnreadOffset}
	p.MaxMessageBytes = min(p.MaxMessageBytes, int64(w.config.MaxMessageBytes)) // the broker's holds for a topic without its own
	if p.unread == store.Absent {
		p.unread = store.AllRead
	}
	return p
}

func (p *pass) sameAs(other ops.CompactionPass) bool {
	return other.TopicID == p.TopicID && other.Partition == p.Partition && other.Pass == p.Pass
}

func (p *pass) run(ctx context.Context) error {
	if err := p.indexKeys(ctx); err != nil {
		return err
	}
	p.output.begin(p)
	err := p.source.scan(ctx, p, offsetRange{p.Position, p.EndOffset}, func(w *window, r *sourceRow, from int64) error {
		return p.filterRow(ctx, w, r, from)
	})
	if err != nil && !errors.Is(err, errUnreadableEnd) {
		return err
	}
	return p.output.end(ctx)
}

func (p *pass) indexKeys(ctx context.Context) error {
	add := func(from, to int64) error {
		return p.source.scan(ctx, p, offsetRange{from, to}, func(w *window, r *sourceRow, from int64) error {
			return p.indexRow(ctx, w, r, from, to)
		})
	}
	p.index.Reset(max(p.EndOffset-p.KeysFrom, 0))
	err := add(p.KeysFrom, p.EndOffset)
	if err == nil && p.index.Spilled() {
		err = add(p.Position, p.KeysFrom)
	}
	if err != nil {
		return err
	}
	return p.index.Seal(ctx)
}

func (p *pass) indexRow(ctx context.Context, w *window, r *sourceRow, from, to int64) error {
	if r.Damage != nil {
		p.skipIndexing(offsetRange{max(r.base, from), r.end})
		return nil
	}
	for b := range r.batches(from, to) {
		if b.end <= w.logStart || b.IsControl() || w.isAborted(b) {
			continue
		}
		records, err := p.unpacker.Unpack(b.Batch, b.base)
		if errors.Is(err, recordbatch.ErrOverBudget) {
			if err := p.indexLarge(ctx, b); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			p.unread = min(p.unread, b.base)
			continue
		}
		for record, key := range p.hashed(records) {
			if record.Key() == nil {
				continue
			}
			if err := p.index.Add(ctx, key, record.Offset); err != nil {
				return err
			}
		}
	}
	return nil
}

// hashed yields records with the hashes of their keys, and prefetches their slots in the index.
func (p *pass) hashed(records []recordbatch.Record) iter.Seq2[*recordbatch.Record, latest.Key] {
	return func(yield func(*recordbatch.Record, latest.Key) bool) {
		var keys [64]latest.Key
		for some := range slices.Chunk(records, len(keys)) {
			for i := range some {
				keys[i] = p.index.Hash(some[i].Key())
			}
			p.index.Warm(keys[:len(some)])
			for i := range some {
				if !yield(&some[i], keys[i]) {
					return
				}
			}
		}
	}
}

func (p *pass) skipIndexing(r offsetRange) {
	p.unread = min(p.unread, r.from)
	if n := len(p.unindexed); n == maxUnindexed || (n > 0 && p.unindexed[n-1].to == r.from) {
		last := &p.unindexed[n-1]
		last.from = min(last.from, r.from)
		last.to = max(last.to, r.to)
		return
	}
	p.unindexed = append(p.unindexed, r)
}

// filterRow writes what is left of a row. A full one is copied only from its first change on, since it may have none.
func (p *pass) filterRow(ctx context.Context, w *window, r *sourceRow, from int64) error {
	if r.Damage != nil || slices.ContainsFunc(p.unindexed, func(u offsetRange) bool { return u.from < r.end && max(r.base, from) < u.to }) {
		return p.keepUnread(ctx, r, from)
	}
	stays := !r.inline && r.base >= from && r.end <= p.EndOffset && len(r.Content) >= p.sizes.row/2
	var unchanged []filtered
	for b := range r.batches(from, p.EndOffset) {
		f, err := p.filter(ctx, w, b)
		if err != nil {
			return err
		}
		if stays = stays && !f.changed; stays {
			f.records = nil
			f.verbatim = true
			unchanged = append(unchanged, f)
			continue
		}
		for i := range unchanged {
			if err := p.output.add(ctx, w, r, &unchanged[i]); err != nil {
				return err
			}
		}
		unchanged = nil
		if err := p.output.add(ctx, w, r, &f); err != nil {
			return err
		}
	}
	if stays {
		return p.output.keep(ctx, r)
	}
	return nil
}

func (p *pass) keepUnread(ctx context.Context, r *sourceRow, from int64) error {
	switch {
	case r.base < from:
		return fmt.Errorf("%w: an unreadable row was merged meanwhile", errPassLost)
	case r.end > p.EndOffset:
		return errUnreadableEnd
	case r.inline:
		return fmt.Errorf("%w: an unreadable row must be flushed first", errPassLost)
	}
	p.recordUnread(r.base, r.Damage)
	return p.output.keep(ctx, r)
}

func (p *pass) recordUnread(offset int64, reason error) {
	p.unread = min(p.unread, offset)
	p.countUnreadable(p.totals, store.LogKey{Topic: p.TopicID, Partition: p.Partition}, offset, reason)
}

// filtered is what becomes of a record batch.
type filtered struct {
	sourceBatch
	changed  bool // it loses a record or its transaction
	verbatim bool // it is copied whole
	// What is left:
	records            []recordbatch.Record
	count              int
	size               int // of those, without compression
	firstTime, maxTime int64
	removed            int
	// rewritten is copied in place of a verbatim batch, if that is too large for records.
	rewritten recordbatch.Batch
}

// unfiltered is a batch whose records are not looked at.
func unfiltered(b sourceBatch) filtered {
	return filtered{sourceBatch: b, verbatim: true, count: 1, firstTime: b.MaxTimestamp(), maxTime: b.MaxTimestamp()}
}

// content is what is copied of a verbatim batch.
func (f *filtered) content() recordbatch.Batch {
	if f.rewritten != nil {
		return f.rewritten
	}
	return f.Batch
}

// joinBelow is the size without compression from which a batch that loses no record is not worth encoding again.
const joinBelow = 16 << 10

func (p *pass) filter(ctx context.Context, w *window, b sourceBatch) (f filtered, err error) {
	f = filtered{sourceBatch: b, maxTime: recordbatch.NoTimestamp}
	whole := unfiltered(b)
	switch {
	case b.IsControl() && b.end > w.logStart && (b.base >= p.unread || b.end == p.HighWatermark):
		return whole, nil
	case b.IsControl() || b.end <= w.logStart || w.isAborted(b):
		f.changed = true
		f.removed = int(max(b.Count(), 0))
		return f, nil
	}
	records, err := p.unpacker.Unpack(b.Batch, b.base)
	if errors.Is(err, recordbatch.ErrOverBudget) {
		return p.filterLarge(ctx, w, b)
	}
	if err != nil {
		p.recordUnread(b.base, err)
		return whole, nil
	}
	f.records = records[:0]
	for r, key := range p.hashed(records) {
		if keeps, err := p.keeps(ctx, w, r, key); err != nil {
			return f, err
		} else if keeps {
			f.records = append(f.records, *r)
			f.size += r.Size()
			f.maxTime = max(f.maxTime, r.Timestamp)
		}
	}
	f.count = len(f.records)
	f.removed = len(records) - len(f.records)
	f.changed = f.removed > 0 || b.OfTransaction()
	if f.count > 0 {
		f.firstTime = f.records[0].Timestamp
		f.verbatim = f.removed == 0 && int64(f.size) >= min(joinBelow, p.MaxMessageBytes/2)
	}
	return f, nil
}

func (p *pass) keeps(ctx context.Context, w *window, r *recordbatch.Record, key latest.Key) (bool, error) {
	if r.Key() == nil || r.Offset < w.logStart {
		return r.Offset >= w.logStart, nil
	}
	if replaced, err := p.index.Replaced(ctx, key, r.Offset); err != nil || replaced {
		return false, err
	}
	switch {
	case !r.Tombstone || r.Offset >= p.unread || r.Offset == p.HighWatermark-1:
	case r.Offset < p.ExpiredBelow:
		return false, nil
	default:
		p.tombstonesEnd = r.Offset + 1
	}
	return true, nil
}
