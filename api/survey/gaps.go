package survey

import (
	"context"
	"maps"
	"sync"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/store"
)

// Many clients commit the offset after their last record, and so never pass a transaction marker or an aborted
// transaction at the end of a log. Such a gap is no lag in time. The state identifies a marker only until it is flushed
// to an object, so a node remembers the gaps that it has seen, and reads the records where it suspects one.

const (
	// standstillMs is how long a group must be behind at one offset before the records there are read. Consumers that
	// are running commit more often, so they cost no request to the object store.
	standstillMs = 60_000
	// maxMarkers bounds the markers that one query skips, and the lag in records that may be nothing but markers.
	maxMarkers = 32
	// maxGaps bounds the pairs of a group and a partition that are remembered, at about 150 bytes each.
	maxGaps = 100_000
	// gapRetentionMs is how long a gap is remembered after the last query that passed it.
	gapRetentionMs = 15 * 60_000
	// maxGapPages bounds the reads for one gap before the others have their turn.
	maxGapPages = 16
)

// skipMarkers returns the first offset, from one on, that the state does not identify as a marker.
func skipMarkers(tx *store.ReadTx, l *store.Log, offset int64) (int64, error) {
	for range maxMarkers {
		batches := tx.Batches(l, offset)
		if !batches.Next() {
			return offset, batches.Err()
		}
		b := batches.Batch()
		if b.ByteSize != store.MarkerBytes || b.BaseOffset != offset {
			break
		}
		f, _, err := tx.File(b.FileID)
		if err != nil || f.Reason != store.FileReasonMarker {
			return offset, err
		}
		offset++
	}
	return offset, nil
}

// gapIsLikely reports whether the rest of a log, from an offset on, may be markers and aborted records alone.
func gapIsLikely(tx *store.ReadTx, k store.LogKey, l *store.Log, offset int64) (bool, error) {
	switch {
	case offset < max(l.LogStartOffset, l.DisklessStartOffset): // it is in another tier
		return false, nil
	case l.HighWatermark-offset <= maxMarkers:
		return true, nil
	case !l.HasAborts():
		return false, nil
	}
	aborts, _, err := tx.Aborts(k, offset, offset, offset+maxMarkers, 1)
	return len(aborts) > 0, err
}

type gapKey struct{ group, log uint64 }

// position is the first offset that a group has not consumed in a partition.
type position struct {
	gapKey
	topic     string
	partition int32
	offset    int64
}

// gap is the offsets from a position up to end, none of which has a record to consume. It may be empty.
type gap struct {
	position
	end    int64
	closed bool  // there is a record at end
	wanted bool  // the records at end are to be read
	since  int64 // when the position was first seen
	usedAt int64
	readAt int64 // of the last read that did not advance end
}

// gaps is safe for concurrent use. The zero value is empty.
type gaps struct {
	mu  sync.Mutex
	all map[gapKey]*gap
}

// end returns where the gap at a position ends, as far as that is known.
func (g *gaps) end(at position, nowMs int64) int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	known := g.all[at.gapKey]
	if known == nil || known.offset != at.offset {
		return at.offset
	}
	known.usedAt = nowMs
	return known.end
}

// extend notes that the gap at a position reaches end.
func (g *gaps) extend(at position, end, nowMs int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	known := g.entry(at, nowMs)
	known.end = max(known.end, end)
}

// suspect asks for the records at the end of a gap to be read, once the group has stood still.
func (g *gaps) suspect(at position, committedAt, nowMs int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	known := g.entry(at, nowMs)
	known.wanted = !known.closed && nowMs-max(min(known.since, committedAt), known.readAt) >= standstillMs
}

// entry returns the gap at a position. If there is no room, changes to it are lost.
func (g *gaps) entry(at position, nowMs int64) *gap {
	known := g.all[at.gapKey]
	if known != nil && known.offset == at.offset {
		return known
	}
	fresh := &gap{position: at, end: at.offset, since: nowMs, usedAt: nowMs}
	if g.all == nil {
		g.all = map[gapKey]*gap{}
	}
	if known != nil || len(g.all) < maxGaps {
		g.all[at.gapKey] = fresh
	}
	return fresh
}

// due drops the gaps that nobody has used of late, and returns copies of those that are to be read.
func (g *gaps) due(nowMs int64) (wanted []gap) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.all, func(_ gapKey, known *gap) bool { return nowMs-known.usedAt > gapRetentionMs })
	for _, known := range g.all {
		if known.wanted {
			wanted = append(wanted, *known)
		}
	}
	return wanted
}

// finishRead stores what was read, unless the group has moved on.
func (g *gaps) finishRead(read *gap, nowMs int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	known := g.all[read.gapKey]
	if known == nil || known.offset != read.offset {
		return
	}
	if read.end <= known.end {
		known.readAt = nowMs
	}
	known.end = max(known.end, read.end)
	known.closed = read.closed
	known.wanted = false
}

// readGaps reads the suspected gaps, one at a time.
func (s *Surveyor) readGaps(ctx context.Context) {
	records := s.currentSources().Records
	for _, wanted := range s.gaps.due(s.clock.Now().UnixMilli()) {
		if records == nil || ctx.Err() != nil {
			return
		}
		wanted.read(ctx, records)
		s.gaps.finishRead(&wanted, s.clock.Now().UnixMilli())
	}
}

// read advances end. After a failure the lag stays an upper bound, and the read is repeated a minute later.
func (g *gap) read(ctx context.Context, records RecordReader) {
	const fieldBytes = 4 // the key of a marker
	for i := range maxGapPages {
		page, err := records(ctx, &console.RecordsRequest{
			Topic: g.topic, Partition: &g.partition, Offset: g.end, Limit: min(1<<i, console.MaxRecords), FieldBytes: fieldBytes,
		})
		if err != nil {
			return
		}
		for _, r := range page.Records {
			if r.Kind != console.KindCommit && r.Kind != console.KindAbort && r.Kind != console.KindAborted {
				// which may yet be aborted
				g.end = max(g.end, r.Offset)
				g.closed = r.Kind != console.KindUnstable
				return
			}
		}
		g.end += page.Scanned
		if len(page.Rest) == 0 || page.Problem != "" {
			return
		}
	}
}
