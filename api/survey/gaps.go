package survey

import (
	"context"
	"maps"
	"sync"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/store"
)

// A gap is a run of offsets that holds only transaction markers and aborted records, which consumers never receive. Many
// clients commit the offset after the last record that they received, so they never move past a gap at the end of a log.
// Such a gap must not count as time lag, or an idle group would appear to fall further and further behind.
//
// The state identifies a marker only until it is flushed to an object. A node therefore caches the gaps that it has seen,
// and reads the records from the object store where it suspects one.

const (
	// stalledAfterMs is how long a group must lag at the same offset before the records there are read. Running consumers
	// commit more often than that, so they cause no requests to the object store.
	stalledAfterMs = 60_000
	// maxMarkers limits the markers that one query skips. A lag of at most this many offsets is suspected to be only
	// markers.
	maxMarkers = 32
	// maxGaps bounds the pairs of a group and a partition that are remembered, at about 150 bytes each.
	maxGaps = 100_000
	// gapRetentionMs is how long a gap is remembered after the last query that passed it.
	gapRetentionMs = 15 * 60_000
	// maxGapPages limits the pages that are read for one gap at a time, so that a long gap does not delay the others.
	maxGapPages = 16
)

// skipMarkers returns the first offset at or after offset that the state does not identify as a transaction marker, or as
// part of a restore's offset gap. It skips at most maxMarkers markers. It also returns the first batch from there on, or nil.
func skipMarkers(tx *store.ReadTx, l *store.Log, offset int64) (int64, *store.Batch, error) {
	for skipped := 0; ; skipped++ {
		offset = l.LeaderEpochs().SkipGap(offset)
		batches := tx.Batches(l, offset)
		if !batches.Next() {
			return offset, nil, batches.Err()
		}
		b := batches.Batch()
		if b.ByteSize != store.MarkerBytes || b.BaseOffset != offset || skipped == maxMarkers {
			return offset, b, nil
		}
		f, _, err := tx.File(b.FileID)
		if err != nil || f.Reason != store.FileReasonMarker {
			return offset, b, err
		}
		offset++
	}
}

// gapIsLikely reports whether the log from offset on may hold only markers and aborted records. That is so if few offsets
// remain, or if an aborted transaction is nearby.
func gapIsLikely(tx *store.ReadTx, k store.LogKey, l *store.Log, offset int64) (bool, error) {
	switch {
	case offset < max(l.LogStartOffset, l.DisklessStartOffset): // the offset is in another tier
		return false, nil
	case l.OffsetsOutsideGaps(offset, l.HighWatermark) <= maxMarkers:
		return true, nil
	case !l.HasAborts():
		return false, nil
	}
	aborts, _, err := tx.Aborts(k, offset, offset, offset+maxMarkers, 1)
	return len(aborts) > 0, err
}

// gapKey identifies a group and a partition by their numeric ids in the state.
type gapKey struct{ group, log uint64 }

// position is the first offset that a group has not consumed in a partition.
type position struct {
	gapKey
	topic     string
	partition int32
	offset    int64
	// committed is the group's committed offset, which identifies its gap. It is below offset once the log start has passed it.
	// Retention then moves offset all the time, and a new gap for each move would have the records of every abandoned group read again
	// and again. So a gap that was closed stays closed until the group commits, and the lag remains an upper bound.
	committed int64
}

// gap is the offsets from a group's position up to end, none of which holds a record for the consumer. It may be empty. Its
// times are in Unix ms.
type gap struct {
	position
	end       int64
	closed    bool  // a consumable record is at end, so the gap cannot grow
	needsRead bool  // readGaps should read the records at end
	since     int64 // when the position was first seen
	usedAt    int64 // when a lag query last used the gap
	readAt    int64 // when a read last failed to advance end
}

// gapCache holds at most one gap for each group and partition. It is safe for concurrent use, and its zero value is empty.
type gapCache struct {
	// mu guards the map and the gaps in it. It is never held during I/O, and no other lock is taken under it.
	mu  sync.Mutex
	all map[gapKey]*gap
}

// knownEnd returns the offset up to which the gap at a position is known to reach, or the position's own offset if no gap is
// cached.
func (g *gapCache) knownEnd(at position, nowMs int64) int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	known := g.all[at.gapKey]
	if known == nil || known.committed != at.committed {
		return at.offset
	}
	known.usedAt = nowMs
	known.end = max(known.end, at.offset)
	return known.end
}

// extend records that the gap at a position reaches at least to end.
func (g *gapCache) extend(at position, end, nowMs int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	known := g.findOrAdd(at, nowMs)
	known.end = max(known.end, end)
}

// requestRead marks a gap for readGaps, if the group has been stalled there for stalledAfterMs. It does not mark a closed
// gap, or one that was read without progress within that time.
func (g *gapCache) requestRead(at position, committedAt, nowMs int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	known := g.findOrAdd(at, nowMs)
	known.needsRead = !known.closed && nowMs-max(min(known.since, committedAt), known.readAt) >= stalledAfterMs
}

// findOrAdd returns the gap at a position, and replaces a gap at the group's previous position. If the cache is full, it
// returns a new gap without storing it, so changes to that gap are lost. The caller holds mu.
func (g *gapCache) findOrAdd(at position, nowMs int64) *gap {
	known := g.all[at.gapKey]
	if known != nil && known.committed == at.committed {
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

// dueReads evicts the gaps that no query has used for gapRetentionMs, and returns copies of those that should be read.
func (g *gapCache) dueReads(nowMs int64) (wanted []gap) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.all, func(_ gapKey, known *gap) bool { return nowMs-known.usedAt > gapRetentionMs })
	for _, known := range g.all {
		if known.needsRead {
			wanted = append(wanted, *known)
		}
	}
	return wanted
}

// finishRead stores the result of reading a copy from dueReads, unless the group has committed another offset in the meantime.
func (g *gapCache) finishRead(read *gap, nowMs int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	known := g.all[read.gapKey]
	if known == nil || known.committed != read.committed {
		return
	}
	if read.end <= known.end {
		known.readAt = nowMs
	}
	known.end = max(known.end, read.end)
	known.closed = read.closed
	known.needsRead = false
}

// readGaps reads the suspected gaps, one at a time.
func (s *Surveyor) readGaps(ctx context.Context) {
	records := s.currentSources().Records
	for _, wanted := range s.gaps.dueReads(s.clock.Now().UnixMilli()) {
		if records == nil || ctx.Err() != nil {
			return
		}
		wanted.scanRecords(ctx, records)
		s.gaps.finishRead(&wanted, s.clock.Now().UnixMilli())
	}
}

// scanRecords reads the records from end on, and advances end to the first one that a consumer may receive. The page size
// starts at 1 and doubles. After a failure, the reported lag remains an upper bound, and the read is retried a minute later.
func (g *gap) scanRecords(ctx context.Context, records RecordReader) {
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
				// The gap ends here for now. An unstable record may still be aborted, so it does not close the gap.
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
