package model

import (
	"encoding/json"
	"reflect"
	"slices"
)

// mergesLevel is the feature level that added merge-batches. A batch can be merged maxMerges times.
const (
	mergesLevel = 4
	maxMerges   = 3
	maxReplaced = 256
	inPlace     = -1
)

type mergeRequest struct {
	ObjectKey string       `json:"object_key"`
	Format    int64        `json:"format"`
	Uploader  int32        `json:"uploader_broker_id"`
	FileSize  int64        `json:"file_size"`
	Batches   []mergeBatch `json:"batches"`
	Gathers   bool         `json:"gathers,omitempty"`
}

// UnmarshalJSON fills in the defaults.
func (r *mergeRequest) UnmarshalJSON(text []byte) error {
	type plain mergeRequest
	*r = mergeRequest{Format: 1}
	return json.Unmarshal(text, (*plain)(r))
}

type mergeBatch struct {
	target
	First      int64 `json:"first_batch_id"`
	Replaced   int64 `json:"replaced"`
	ByteOffset int64 `json:"byte_offset"`
	ByteSize   int64 `json:"byte_size"`
}

type mergeAnswer struct {
	Batches  []itemAnswer `json:"batches"`
	Replayed bool         `json:"replayed"`
}

// mergeReplay returns the original response of a retried merge.
type mergeReplay struct {
	request any // of merge-batches or compact-batches
	answer  mergeAnswer
}

func (m *Model) mergeBatches(r mergeRequest) (any, string) {
	malformed := func(b mergeBatch) bool {
		return b.Replaced < 1 || b.Replaced > maxReplaced || b.ByteSize <= 0 || b.ByteOffset < inPlace || b.ByteOffset == inPlace && b.Replaced > 1
	}
	if !m.legalKey(r.ObjectKey) || slices.ContainsFunc(r.Batches, malformed) {
		return nil, invalidRequest
	}
	return m.swap(r, &file{key: r.ObjectKey, format: r.Format, uploader: r.Uploader, size: r.FileSize}, len(r.Batches), func(f *file, i int) itemAnswer {
		return itemAnswer{r.Batches[i].target, m.mergeBatch(f, r.Batches[i], r.Gathers)}
	})
}

// swap commits an object whose batches replace older ones, unless its key is known.
func (m *Model) swap(r any, f *file, batches int, replace func(f *file, i int) itemAnswer) (any, string) {
	answer := mergeAnswer{Batches: []itemAnswer{}}
	if batches == 0 {
		return answer, ""
	}
	if known := m.file(f.key); known != nil {
		if known.merge == nil || !reflect.DeepEqual(known.merge.request, r) {
			return nil, keyConflict
		}
		return mergeAnswer{known.merge.answer.Batches, true}, ""
	}
	if _, fenced := m.fences[f.key]; fenced { // even if the fence has expired
		return nil, keyFenced
	}
	f.id, f.committedAt, f.markedAt, f.reason = m.nextFileID+1, m.now, live, "merge"
	for i := range batches {
		answer.Batches = append(answer.Batches, replace(f, i))
		m.changed = m.changed || answer.Batches[i].Error == noError
	}
	if m.references()[f.id] > 0 {
		f.merge = &mergeReplay{r, answer}
		m.nextFileID = f.id
		m.files = append(m.files, f)
	}
	m.markFiles()
	return answer, ""
}

// mergeBatch replaces batches by one, or returns why it cannot.
func (m *Model) mergeBatch(f *file, b mergeBatch, gathers bool) string {
	l := m.log(b.target)
	if gathers {
		l = m.anyLog(b.target)
	}
	if l == nil {
		return unknownPartition
	}
	from := slices.IndexFunc(l.batches, func(x batch) bool { return x.id == b.First })
	if from < 0 || from > 0 && l.batches[from-1].merges == l.batches[from].merges || from+int(b.Replaced) > len(l.batches) {
		return offsetOutOfRange
	}
	old := l.batches[from : from+int(b.Replaced)]
	into := old[0]
	if into.merges >= maxMerges || old[len(old)-1].merges != into.merges {
		return offsetOutOfRange
	}
	into.byteSize = 0
	for i, x := range old {
		if x.magic != into.magic || x.fileID == f.id && b.ByteOffset != inPlace || m.bytesOf(x) != nil && b.ByteOffset == inPlace {
			return invalidRequest
		}
		if b.ByteOffset != inPlace { // the records carry their own append times
			if x.timestampType == 1 {
				x.maxTime = x.appendTimestamp
			}
			x.timestampType = 0
			if i == 0 {
				into.maxTime, into.timestampType = x.maxTime, 0
			}
		}
		if i > 0 && (into.maxTime != -1 || x.maxTime != -1) {
			into.maxTime = max(into.timestamp(), x.timestamp())
		}
		into.appendTimestamp = max(into.appendTimestamp, x.appendTimestamp)
		into.lastOffset = x.lastOffset
		into.byteSize += x.byteSize
	}
	if into.byteSize != b.ByteSize || b.ByteOffset+b.ByteSize < 0 {
		return invalidRequest
	}
	if b.ByteOffset != inPlace {
		into.fileID, into.byteOffset = f.id, b.ByteOffset
		into.appendedFrom = old[0].oldestAppend()
	}
	m.topics[b.TopicID].noteDirtySince(l)
	m.nextBatchID++
	into.id = m.nextBatchID
	into.merges++
	before := l.batches
	l.batches = slices.Concat(l.batches[:from], []batch{into}, l.batches[from+len(old):])
	if gathers && b.ByteOffset != inPlace {
		l.joinAt(from)
	}
	merged := slices.IndexFunc(l.batches, func(x batch) bool { return x.lastOffset == into.lastOffset })
	m.notePendingSince(b.target, &l.batches[merged], before)
	return noError
}

// mergeBatches usually requests a valid merge: a run of the oldest batches of one level.
func (g *Gen) mergeBatches(m *Model) any {
	r := mergeRequest{ObjectKey: g.key(m), Format: 1, Uploader: int32(g.r.Intn(3)), FileSize: g.upTo(10_000), Batches: []mergeBatch{}}
	if len(m.files) > 0 && g.one(6) { // the same again
		if f := pick(g, m.files...); f.merge != nil {
			if again, ok := f.merge.request.(mergeRequest); ok {
				return again
			}
		}
	}
	offset := int64(0)
	for range 1 + g.r.Intn(3) {
		b := mergeBatch{target: g.target(m), First: 1, Replaced: 1, ByteOffset: offset, ByteSize: 1}
		if l := m.log(b.target); l != nil && len(l.batches) > 0 {
			g.mergeRun(l, &b)
		}
		r.Batches = append(r.Batches, b)
		offset += b.ByteSize
	}
	return r
}

func (g *Gen) mergeRun(l *log, b *mergeBatch) {
	from := g.r.Intn(len(l.batches))
	for from > 0 && l.batches[from-1].merges == l.batches[from].merges && !g.one(20) {
		from--
	}
	b.First, b.ByteSize = l.batches[from].id, l.batches[from].byteSize
	for _, x := range l.batches[from+1:] {
		same := x.merges == l.batches[from].merges && x.magic == l.batches[from].magic
		if !same && !g.one(10) || g.one(8) {
			break
		}
		b.Replaced++
		b.ByteSize += x.byteSize
	}
	if b.Replaced == 1 && g.one(2) {
		b.ByteOffset = inPlace
	}
	if g.one(30) {
		b.ByteSize++
	}
}
