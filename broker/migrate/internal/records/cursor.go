// Package records reads one partition of a migration record by record, in this cluster ([Local]) or at the source ([Remote]).
// No type is safe for concurrent use.
package records

import (
	"context"
	"fmt"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/store"
)

// pageBytes bounds one read, except for its first record batch or row.
const pageBytes = 4 << 20

// Log is a partition on either side.
type Log interface {
	// read returns no batches, and no error, if from is outside the log or, with committed, not below the last stable offset.
	read(ctx context.Context, from int64, committed bool) (page, error)
}

type page struct {
	start, stable, end int64               // the log start, last stable offset and high watermark
	batches            []recordbatch.Batch // intact, and as a consumer gets them
	aborted            []store.Abort       // by first offset
}

// Kind is what an offset holds.
type Kind string

// The kinds. Records outside transactions count as committed.
const (
	Committed Kind = "a committed record"
	Aborted   Kind = "an aborted record"
	Unstable  Kind = "an unstable record" // of a transaction, and not below the last stable offset
	Marker    Kind = "a transaction marker"
	Gap       Kind = "no record" // the last offset of an empty batch
)

// Record is valid until its cursor moves.
type Record struct {
	recordbatch.Record
	Kind  Kind
	Batch recordbatch.Batch
}

// Cursor moves forward through a log.
type Cursor struct {
	log      Log
	end      int64
	unread   int64 // the offset after the last batch that was unpacked
	page     page
	aborting map[int64]int64 // by producer: the offset up to which its records are aborted, unless a marker comes first
	unpacker recordbatch.Unpacker
	records  []recordbatch.Record // the rest of a portion of current.Batch
	resumeAt int64                // where its next portion begins; 0 if there is none
	current  Record
}

// NewCursor returns a cursor over the offsets below end.
func NewCursor(log Log, end int64) *Cursor {
	return &Cursor{log: log, end: end, aborting: map[int64]int64{}}
}

// Bounds returns the log start and the high watermark, as of the last read.
func (c *Cursor) Bounds() (start, end int64) { return c.page.start, c.page.end }

// Seek returns the first record at or after an offset, or nil if there is none. Offsets must not decrease between calls.
func (c *Cursor) Seek(ctx context.Context, offset int64) (*Record, error) {
	for {
		offset = max(offset, c.page.start)
		for len(c.records) > 0 && c.records[0].Offset < offset {
			c.records = c.records[1:]
		}
		switch from := max(offset, c.unread); {
		case len(c.records) > 0 && c.records[0].Offset < c.end:
			c.current.Record = c.records[0]
			return &c.current, nil
		case len(c.records) == 0 && c.resumeAt > 0 && offset < c.unread:
			if err := c.unpackFrom(max(offset, c.resumeAt)); err != nil {
				return nil, err
			}
		case from >= c.end:
			return nil, nil
		case len(c.page.batches) > 0:
			if err := c.unpack(); err != nil {
				return nil, err
			}
		default:
			if err := c.read(ctx, from); err != nil || from >= c.page.end {
				return nil, err
			}
		}
	}
}

func (c *Cursor) read(ctx context.Context, from int64) error {
	p, err := c.log.read(ctx, from, true)
	if err == nil && len(p.batches) == 0 && p.stable <= from && from < p.end {
		p, err = c.log.read(ctx, from, false)
		p.stable = 0 // it may have advanced, but this page lists no aborts
	}
	if err != nil {
		return err
	}
	if len(p.batches) == 0 && p.start <= from && from < p.end {
		return fmt.Errorf("a read at offset %d returned nothing, although the log ends at %d", from, p.end)
	}
	c.page = p
	clear(c.aborting)
	return nil
}

func (c *Cursor) unpack() error {
	b := c.page.batches[0]
	c.page.batches = c.page.batches[1:]
	c.unread = lastOffset(b) + 1
	c.resumeAt = 0
	c.current = Record{Batch: b, Kind: c.kindOf(b)}
	if b.Count() <= 0 {
		c.current.Kind = Gap
		c.records = []recordbatch.Record{{Offset: lastOffset(b)}}
		return nil
	}
	return c.unpackFrom(b.BaseOffset())
}

func (c *Cursor) unpackFrom(offset int64) error {
	b := c.current.Batch
	portion, more, err := c.unpacker.Portion(b, offset)
	if err != nil {
		return fmt.Errorf("the record batch at offset %d: %w", b.BaseOffset(), err)
	}
	c.records = portion
	c.resumeAt = 0
	if more {
		c.resumeAt = portion[len(portion)-1].Offset + 1
	}
	return nil
}

// kindOf must see all batches of a page in order, since Kafka tells only where an aborted transaction begins.
func (c *Cursor) kindOf(b recordbatch.Batch) Kind {
	for p := &c.page; len(p.aborted) > 0 && p.aborted[0].FirstOffset <= lastOffset(b); p.aborted = p.aborted[1:] {
		c.aborting[p.aborted[0].ProducerID] = p.aborted[0].LastOffset
	}
	switch {
	case !b.OfTransaction():
		return Committed
	case b.IsControl():
		delete(c.aborting, b.ProducerID())
		return Marker
	case b.BaseOffset() >= c.page.stable:
		return Unstable
	case b.BaseOffset() < c.aborting[b.ProducerID()]:
		return Aborted
	}
	return Committed
}

func lastOffset(b recordbatch.Batch) int64 { return b.BaseOffset() + int64(b.LastDelta()) }
