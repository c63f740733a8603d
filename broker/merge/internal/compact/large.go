package compact

import (
	"context"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
)

// This file has the batches whose records are too large or too many to be held at once. They are read in a stream, several times.

// checkRecords returns why a batch of any size cannot be read, or nil.
func checkRecords(u *recordbatch.Unpacker, b sourceBatch) error {
	return u.Stream(b.Batch, b.base, b.base, func(*recordbatch.Record) bool { return true })
}

// indexLarge checks the whole batch first, because a record that consumers may never get must not replace another.
func (p *pass) indexLarge(ctx context.Context, b sourceBatch) (err error) {
	if checkRecords(&p.unpacker, b) != nil {
		p.unread = min(p.unread, b.base)
		return nil
	}
	_ = p.unpacker.Stream(b.Batch, b.base, b.base, func(r *recordbatch.Record) bool { // it was checked
		if r.Key() != nil {
			err = p.index.Add(ctx, p.index.Hash(r.Key()), r.Offset)
		}
		return err == nil
	})
	return err
}

// filterLarge leaves one batch, which is the stored one unless that loses a record.
// If the remaining records would exceed both its stored size and max.message.bytes, it stays whole, and later tombstones do not expire.
func (p *pass) filterLarge(ctx context.Context, w *window, b sourceBatch) (f filtered, err error) {
	f = filtered{sourceBatch: b, maxTime: recordbatch.NoTimestamp}
	var kept bitset // by position in the batch, since offsets may have gaps of billions
	unreadable := p.unpacker.Stream(b.Batch, b.base, b.base, func(r *recordbatch.Record) bool {
		var keeps bool
		keeps, err = p.keeps(ctx, w, r, p.index.Hash(r.Key()))
		if !keeps {
			f.removed++
			return err == nil
		}
		kept.add(f.count + f.removed)
		if f.count == 0 {
			f.firstTime = r.Timestamp
		}
		f.count++
		f.maxTime = max(f.maxTime, r.Timestamp)
		return true
	})
	if err != nil {
		return f, err
	}
	if unreadable == nil && f.count > 0 && f.removed > 0 {
		f.rewritten, unreadable = b.Filter(b.base, max(len(b.Batch), int(p.MaxMessageBytes)), func(index int, _ int64) bool {
			return kept.has(index)
		})
	}
	if unreadable != nil {
		p.recordUnread(b.base, unreadable)
		return unfiltered(b), nil
	}
	f.changed = f.removed > 0 || b.OfTransaction()
	f.verbatim = f.count > 0
	return f, nil
}

type bitset []uint64

func (s *bitset) add(i int) {
	for len(*s) <= i/64 {
		*s = append(*s, 0)
	}
	(*s)[i/64] |= 1 << (i % 64)
}

func (s *bitset) has(i int) bool { return i/64 < len(*s) && (*s)[i/64]&(1<<(i%64)) != 0 }
