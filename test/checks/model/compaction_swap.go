package model

import (
	"math"
	"slices"
)

const maxHorizons = 16

type compactRequest struct {
	ObjectKey string         `json:"object_key"`
	Uploader  int32          `json:"uploader_broker_id"`
	FileSize  natural        `json:"file_size"`
	Batches   []compactBatch `json:"batches"`
}

type compactBatch struct {
	target
	Pass          int64   `json:"pass"`
	Base          natural `json:"base_offset"`
	End           int64   `json:"end_offset"`
	Replaced      natural `json:"replaced"`
	ReplacedBytes natural `json:"replaced_bytes"`
	ByteOffset    int64   `json:"byte_offset"`
	ByteSize      natural `json:"byte_size"`
	MaxTime       int64   `json:"max_timestamp"`
	Extends       bool    `json:"extends"`
	TombstonesEnd natural `json:"tombstones_end"`
	Unread        int64   `json:"unread_offset"`
	Last          bool    `json:"last"`
}

func (b compactBatch) empty() bool { return b.End == int64(b.Base) }

func (m *Model) compactBatches(r compactRequest) (any, string) {
	malformed := func(b compactBatch) bool {
		outside := b.ByteOffset < inPlace || b.ByteOffset != inPlace && uint64(b.ByteOffset)+uint64(b.ByteSize) > uint64(r.FileSize)
		return b.End < int64(b.Base) || int64(b.TombstonesEnd) > b.End || b.Unread < none ||
			!b.empty() && (b.Replaced < 1 || b.Replaced > maxReplaced || b.ByteSize == 0 || outside)
	}
	if !m.legalKey(r.ObjectKey) || slices.ContainsFunc(r.Batches, malformed) {
		return nil, invalidRequest
	}
	return m.swap(r, &file{key: r.ObjectKey, format: 1, uploader: r.Uploader, size: int64(r.FileSize)}, len(r.Batches), func(f *file, i int) itemAnswer {
		return itemAnswer{r.Batches[i].target, m.compactBatch(f, r.Batches[i])}
	})
}

func (m *Model) compactBatch(f *file, b compactBatch) string {
	l := m.compactedLog(b.target)
	if l == nil {
		return unknownPartition
	}
	c := l.compaction()
	if !c.running || c.number != b.Pass || int64(b.Base) != l.passPosition() || !b.empty() && b.End <= l.start {
		return offsetOutOfRange
	}
	if b.Last && b.End < l.cleanEnd() || !b.empty() && (b.End > c.end || !m.rewrite(l, f, b)) {
		return invalidRequest
	}
	if b.Unread != none {
		c.unreadAt = min(c.unreadAt, b.Unread)
	}
	c.renewedAt, c.tombstonesEnd, c.abortsFrom = m.now, max(c.tombstonesEnd, int64(b.TombstonesEnd)), max(c.abortsFrom, min(b.End, c.unreadAt))
	if b.Last {
		for i := range l.above(clean) {
			l.batches[i].merges = clean
		}
		c = compaction{endedAt: m.now, abortsFrom: c.abortsFrom, unread: c.unreadAt, horizons: c.horizonsAfterPass(m.now), number: c.number}
	}
	l.compacted = &c
	return noError
}

// rewrite replaces a range of offsets, unless its batches are not what the request says.
func (m *Model) rewrite(l *log, f *file, b compactBatch) bool {
	from, to := l.above(clean), countWhile(l.batches, func(x batch) bool { return x.baseOffset < b.End })
	old := l.batches[from:to]
	rest := old[len(old)-1]
	restBytes := (&log{batches: old}).byteSize() - int64(b.ReplacedBytes)
	cuts := rest.lastOffset >= b.End
	if len(old) > int(b.Replaced) || !cuts && restBytes != 0 || cuts && (restBytes <= 0 || restBytes >= rest.byteSize || rest.byteOffset > math.MaxInt64-(rest.byteSize-restBytes)) {
		return false
	}
	into := old[0]
	if b.ByteOffset == inPlace {
		if len(old) > 1 || cuts || m.bytesOf(into) != nil {
			return false
		}
	} else {
		if int64(b.ByteSize) > math.MaxInt64-l.byteSize() {
			return false
		}
		into = batch{fileID: f.id, byteOffset: b.ByteOffset, byteSize: int64(b.ByteSize), baseOffset: int64(b.Base), lastOffset: b.End - 1, magic: 2, maxTime: b.MaxTime}
		into.appendedFrom = old[0].oldestAppend()
		for _, x := range old {
			into.appendTimestamp = max(into.appendTimestamp, x.appendTimestamp)
		}
	}
	m.nextBatchID++
	into.id, into.merges = m.nextBatchID, rewritten
	with := []batch{into}
	if cuts {
		rest.baseOffset, rest.byteOffset, rest.byteSize = b.End, rest.byteOffset+rest.byteSize-restBytes, restBytes
		with = append(with, rest)
	}
	l.batches = slices.Concat(l.batches[:from], with, l.batches[to:])
	if b.Extends && b.ByteOffset != inPlace {
		l.joinAt(from)
	}
	return true
}

// horizonsAfterPass keeps the time of the tombstones that an earlier pass has passed, and gives the others that of this
// one. Those behind what could not be read get none.
func (c *compaction) horizonsAfterPass(now int64) (kept []horizon) {
	below := c.expiredBelow
	for _, h := range append(slices.Clone(c.horizons), horizon{never, now}) {
		if h.below = min(h.below, c.tombstonesEnd, c.unreadAt); h.below > below {
			kept, below = append(kept, h), h.below
		}
	}
	if len(kept) <= maxHorizons {
		return kept
	}
	closest := 1 // the one whose neighbours are closest in time gives its tombstones to the next
	for i := 2; i < maxHorizons; i++ {
		if kept[i+1].at-kept[i-1].at < kept[closest+1].at-kept[closest-1].at {
			closest = i
		}
	}
	return slices.Delete(kept, closest, closest+1)
}
