package model

import (
	"cmp"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// inlineLevel is the feature level that added inline commits.
const inlineLevel = 6

// inlineCompressionLevel added their compression, for up to maxCompressedFile bytes.
const inlineCompressionLevel, maxCompressedFile = 8, 16 << 20

// Without options these cannot fail.
var (
	zstdEncoder, _ = zstd.NewWriter(nil)
	zstdDecoder, _ = zstd.NewReader(nil)
)

func (r commitRequest) knownCompression() bool {
	return r.Compression == "" || r.Compression == "zstd" && len(r.Bytes) > 0 && r.FileSize > 0 && r.FileSize <= maxCompressedFile
}

// content is nil for damaged bytes.
func (r commitRequest) content() []byte {
	if r.Compression == "" {
		return r.Bytes
	}
	content, err := zstdDecoder.DecodeAll(r.Bytes, nil)
	if err != nil {
		return nil
	}
	return content
}

func (f *file) inline() bool { return len(f.bytes) > 0 }

func (r commitRequest) holdsItsBatches() bool {
	end := int64(0)
	for _, b := range r.Batches {
		if b.ByteOffset < end || uint64(b.ByteOffset)+uint64(b.ByteSize) > uint64(r.FileSize) {
			return false
		}
		end = b.ByteOffset + b.ByteSize
	}
	return r.Compression != "" || r.FileSize == int64(len(r.Bytes))
}

func (m *Model) takesBytes(r commitRequest) bool {
	held := int(r.FileSize)
	for _, f := range m.files {
		if f.state() == "inline" {
			held += int(f.size)
		}
	}
	return int64(held) <= m.cfg.InlineBytes && !slices.ContainsFunc(r.Batches, func(b commitBatch) bool {
		t := m.topics[b.TopicID]
		return t != nil && t.config["diskless.latency"] == "bucket"
	})
}

// bytesOf is nil for a batch in an object.
func (m *Model) bytesOf(b batch) []byte {
	for _, f := range m.files {
		if f.id == b.fileID && f.inline() {
			return f.bytes[b.byteOffset:][:b.byteSize]
		}
	}
	return nil
}

// anyLog returns a log, even of a deleted topic, or nil.
func (m *Model) anyLog(at target) *log {
	if t := m.topics[at.TopicID]; t != nil {
		return t.logs[at.Partition]
	}
	return nil
}

// joinAt coalesces a batch with the previous one if they are adjacent in their object.
func (l *log) joinAt(i int) {
	if i == 0 {
		return
	}
	a, b := &l.batches[i-1], l.batches[i]
	if a.fileID != b.fileID || a.merges != b.merges || a.magic != b.magic || a.byteOffset+a.byteSize != b.byteOffset {
		return
	}
	if a.maxTime != -1 || b.maxTime != -1 {
		a.maxTime = max(a.timestamp(), b.timestamp())
	}
	a.id, a.lastOffset, a.byteSize, a.appendTimestamp = b.id, b.lastOffset, a.byteSize+b.byteSize, max(a.appendTimestamp, b.appendTimestamp)
	l.batches = slices.Delete(l.batches, i, i+1)
}

func (m *Model) expireGathered(r expireRequest) (any, string) {
	past := slices.DeleteFunc(slices.Clone(m.files), func(f *file) bool {
		return f.state() != "gathered" || m.now-f.markedAt <= m.cfg.ForgottenKeyRetentionMs
	})
	slices.SortStableFunc(past, func(a, b *file) int { return cmp.Compare(a.markedAt, b.markedAt) })
	past = past[:withinCap(len(past), r.MaxRows)]
	m.files = slices.DeleteFunc(m.files, func(f *file) bool { return slices.Contains(past, f) })
	m.changed = len(past) > 0
	return expireAnswer{Removed: len(past)}, ""
}

var inlineGenerators = []generator{
	{op: "merge-batches", make: (*Gen).gather},
	{op: "find-batches", make: (*Gen).findInline},
	{op: "expire-gathered", make: (*Gen).expire},
}

// addBytes makes a commit inline, occasionally with too few bytes.
func (g *Gen) addBytes(r *commitRequest, size int64) {
	if g.one(30) {
		size /= 2
	}
	r.FileSize = min(max(size, 1), 10_000)
	r.Bytes = make([]byte, r.FileSize)
	for i := range r.Bytes {
		r.Bytes[i] = byte(g.r.Intn(256))
	}
}

// compress compresses the bytes of a commit, and occasionally damages them or their size.
func (g *Gen) compress(r *commitRequest) {
	r.Bytes, r.Compression = zstdEncoder.EncodeAll(r.Bytes, nil), "zstd"
	switch {
	case g.one(20):
		r.Bytes[len(r.Bytes)-1]++
	case g.one(20):
		r.FileSize++
	}
}

func (g *Gen) findInline(m *Model) any {
	r := g.findBatches(m).(findRequest)
	r.Inline = true
	return r
}

// gather selects a log's unmerged batches, one by one.
func (g *Gen) gather(m *Model) any {
	r, at := mergeRequest{ObjectKey: g.key(m), Format: 1, Gathers: true, Batches: []mergeBatch{}}, g.target(m)
	l := m.anyLog(at)
	for i := 0; l != nil && i < len(l.batches) && !g.one(20); i++ {
		x := l.batches[i]
		if x.merges > 0 {
			continue
		}
		b := mergeBatch{target: at, First: x.id, Replaced: 1, ByteOffset: inPlace, ByteSize: x.byteSize}
		if m.bytesOf(x) != nil {
			b.ByteOffset, r.FileSize = r.FileSize, r.FileSize+x.byteSize+g.upTo(4)/4
		}
		r.Batches = append(r.Batches, b)
	}
	return r
}
