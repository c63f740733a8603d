package model

import (
	"math"
	"slices"
)

// reclaimLevel is the feature level that added move-batches.
const reclaimLevel = 8

// lostRecordsLevel is the one that added its field lost.
const lostRecordsLevel = 11

type moveRequest struct {
	ObjectKey string      `json:"object_key"`
	Uploader  int32       `json:"uploader_broker_id"`
	FileSize  int64       `json:"file_size"`
	Batches   []moveBatch `json:"batches"`
}

type moveBatch struct {
	target
	FileID      int64 `json:"file_id"`
	BaseOffset  int64 `json:"base_offset"`
	LastOffset  int64 `json:"last_offset"`
	ByteOffset  int64 `json:"byte_offset"`
	ByteSize    int64 `json:"byte_size"`
	ErasedBelow int64 `json:"erased_below"`
	Unmerged    bool  `json:"unmerged"`
	Lost        bool  `json:"lost,omitempty"`
}

func (m *Model) moveBatches(r moveRequest) (any, string) {
	malformed := func(b moveBatch) bool {
		return min(b.FileID, b.BaseOffset, b.LastOffset, b.ByteOffset, b.ErasedBelow, int64(b.Partition)) < 0 ||
			b.ByteSize <= 0 || b.ByteOffset > r.FileSize-b.ByteSize
	}
	if !m.legalKey(r.ObjectKey) || r.FileSize < 0 || slices.ContainsFunc(r.Batches, malformed) {
		return nil, invalidRequest
	}
	object := &file{key: r.ObjectKey, format: 1, uploader: r.Uploader, size: r.FileSize}
	return m.swap(r, object, len(r.Batches), func(f *file, i int) itemAnswer {
		return itemAnswer{r.Batches[i].target, m.moveBatch(f, r.Batches[i])}
	})
}

// moveBatch has a batch lie in another file, or returns why it cannot.
func (m *Model) moveBatch(f *file, b moveBatch) string {
	l := m.anyLog(b.target)
	if l == nil {
		return unknownPartition
	}
	at := slices.IndexFunc(l.batches, func(x batch) bool {
		return x.fileID == b.FileID && x.baseOffset == b.BaseOffset && x.lastOffset == b.LastOffset
	})
	if at < 0 {
		return offsetOutOfRange
	}
	x := &l.batches[at]
	erases := b.ErasedBelow > b.BaseOffset || b.Lost
	size := int64(0)
	for _, one := range l.batches {
		size += one.byteSize
	}
	if x.fileID == f.id || b.ErasedBelow > l.start || b.ByteSize != x.byteSize && !erases || b.ByteSize-x.byteSize > math.MaxInt64-size {
		return invalidRequest
	}
	if x.merges == 0 && b.Unmerged {
		m.raise(m.topics[b.TopicID], l, at)
	}
	if x.merges == 0 {
		return offsetOutOfRange
	}
	x.appendedFrom = x.oldestAppend()
	x.fileID, x.byteOffset, x.byteSize = f.id, b.ByteOffset, b.ByteSize
	if c := l.compaction(); erases && c.running {
		c.number++
		l.compacted = &c
	}
	return noError
}

// raise merges the unmerged batches up to one in place, as far as that is possible.
func (m *Model) raise(t *topic, l *log, last int) {
	first := slices.IndexFunc(l.batches, func(x batch) bool { return x.merges == 0 })
	for i := first; i <= last && i < first+maxReplaced && m.bytesOf(l.batches[i]) == nil; i++ {
		t.noteDirtySince(l)
		m.nextBatchID++
		l.batches[i].id, l.batches[i].merges, m.changed = m.nextBatchID, 1, true
	}
}

// moveBatches usually names batches that exist, and often the first one without its deleted records.
func (g *Gen) moveBatches(m *Model) any {
	r := moveRequest{ObjectKey: g.key(m), Uploader: int32(g.r.Intn(3)), Batches: []moveBatch{}}
	for range 1 + g.r.Intn(3) {
		b := moveBatch{target: g.target(m), ByteOffset: r.FileSize, ByteSize: 1, Unmerged: !g.one(4)}
		if l := m.anyLog(b.target); l != nil && len(l.batches) > 0 {
			x := pick(g, l.batches[0], pick(g, l.batches...))
			b.FileID, b.BaseOffset, b.LastOffset, b.ByteSize = x.fileID, x.baseOffset, x.lastOffset, x.byteSize
			b.ErasedBelow = pick(g, 0, l.start, l.start, l.start, min(l.start, math.MaxInt64-1)+1)
			b.Lost = m.cfg.FeatureLevel >= lostRecordsLevel && g.one(8)
			if b.ErasedBelow > b.BaseOffset || b.Lost || g.one(20) {
				b.ByteSize = 1 + g.upTo(300)
			}
		}
		r.Batches, r.FileSize = append(r.Batches, b), r.FileSize+b.ByteSize
	}
	return r
}
