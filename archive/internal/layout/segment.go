package layout

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
	"github.com/klauspost/compress/zstd"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// segmentHeader begins a segment's object, which has this layout:
//
//	| segmentHeader | zstd frames of entries | CRC-32C 4 over all before it |
//	entry: | type 1 | term uvarint | length uvarint | data |
type segmentHeader struct {
	Magic       [7]byte
	Format      uint8
	Cluster     [32]byte
	First, Last uint64
	// Digest is the hexadecimal digest of the leader's state at DigestIndex. A DigestIndex of 0 means that there is no digest.
	DigestIndex uint64
	Digest      [32]byte
}

const (
	// A segment with segmentBytes of entries is uploaded without waiting for the interval.
	segmentBytes = 16 << 20
	// maxSegmentBytes allows for one more entry of the largest size.
	maxSegmentBytes = segmentBytes + 65<<20
	// frameBytes of entries are compressed at a time. Compressing a whole segment in one call would keep a core from processing commits
	// for too long.
	frameBytes = 512 << 10
	// compressionWindow limits zstd's memory, for both compression and decompression.
	compressionWindow = 1 << 20
)

var (
	segmentMagic = [7]byte{'c', 'p', 'n', 'o', 'd', 'e', 'S'}
	castagnoli   = crc32.MakeTable(crc32.Castagnoli)

	encoderOptions = []zstd.EOption{
		zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(compressionWindow), zstd.WithSingleSegment(false),
	}
	// Decoders are pooled, and each PendingSegment has its own encoder. Both contain channels, so a process-wide instance would be
	// bound to the first test on simulated time that used it. The pools are emptied after each such test.
	segmentDecoders = sync.Pool{New: func() any {
		d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxSegmentBytes)) // the options are valid
		return d
	}}
)

// PendingSegment collects committed entries until they are uploaded.
type PendingSegment struct {
	Segment
	frames      []byte // the compressed entries
	framed      int    // the uncompressed size of frames
	entries     []byte // the entries not yet compressed
	Changes     bool   // at least one entry is a restorable change, which justifies a PUT
	DigestIndex uint64
	Digest      store.Digest
	encoder     *zstd.Encoder // nil until first used
}

// Full reports whether the segment is large enough to be uploaded immediately.
func (p *PendingSegment) Full() bool { return p.framed+len(p.entries) >= segmentBytes }

// Reset empties the segment for reuse. The encoder is always kept. The entry buffer is kept only under high load, so that an idle cluster
// frees the memory.
func (p *PendingSegment) Reset() {
	buffer := p.entries
	// A segment that filled at least one zstd frame indicates high load. An unusually large buffer is dropped even then.
	busy := p.framed > 0
	*p = PendingSegment{encoder: p.encoder}
	if busy && cap(buffer) <= 4*frameBytes {
		p.entries = buffer[:0]
	}
}

// Add appends the next Raft log entry, and records whether the entry changes what a restore brings back. Once frameBytes of entries have
// accumulated, Add compresses them into one zstd frame.
func (p *PendingSegment) Add(entry *raft.Log) error {
	if entry.Type == raft.LogCommand {
		op, timeMs, err := ops.Peek(entry.Data)
		if err != nil {
			return fmt.Errorf("entry %d: %w", entry.Index, err)
		}
		p.Changes = p.Changes || ops.Restorable(op)
		p.timeMs = max(p.timeMs, timeMs)
	}
	if p.First == 0 {
		p.First = entry.Index
	}
	p.Last = entry.Index
	p.entries = binary.AppendUvarint(append(p.entries, byte(entry.Type)), entry.Term)
	p.entries = append(binary.AppendUvarint(p.entries, uint64(len(entry.Data))), entry.Data...)
	if len(p.entries) >= frameBytes {
		if cap(p.frames)-len(p.frames) < len(p.entries) { // append grows by only a quarter
			p.frames = slices.Grow(p.frames, max(len(p.entries), min(len(p.frames), segmentBytes/2)))
		}
		p.frames = p.appendFrame(p.frames)
		p.framed = p.framed + len(p.entries)
		p.entries = p.entries[:0]
	}
	return nil
}

// appendFrame compresses the uncompressed entries into one zstd frame, and appends the frame to the given slice.
func (p *PendingSegment) appendFrame(to []byte) []byte {
	if p.encoder == nil {
		p.encoder, _ = zstd.NewWriter(nil, encoderOptions...) // the options are constant, so it cannot fail
	}
	return p.encoder.EncodeAll(p.entries, to)
}

// Encode returns the content of the segment's object.
func (p *PendingSegment) Encode(at Location) []byte {
	h := segmentHeader{Magic: segmentMagic, Format: Format, First: p.First, Last: p.Last, DigestIndex: p.DigestIndex}
	copy(h.Cluster[:], at)
	copy(h.Digest[:], p.Digest.String())
	content, _ := binary.Append(make([]byte, 0, len(p.frames)+len(p.entries)+1<<10), binary.BigEndian, h) // h has a fixed size
	content = p.appendFrame(append(content, p.frames...))
	return binary.BigEndian.AppendUint32(content, crc32.Checksum(content, castagnoli))
}

// corruptSegment returns a function for building an ErrDamaged with the segment's key and a reason.
func corruptSegment(at Location, s Segment) func(why string) error {
	return func(why string) error { return fmt.Errorf("%s %w: %s", at.Segment(s), ErrDamaged, why) }
}

// OpenSegment verifies the header and the checksum of content, the downloaded object of the segment s, and returns the header and the
// compressed entries.
func OpenSegment(at Location, s Segment, content []byte) (h segmentHeader, frames []byte, _ error) {
	corrupt := corruptSegment(at, s)
	end := len(content) - crc32.Size
	n, err := binary.Decode(content[:max(end, 0)], binary.BigEndian, &h)
	switch {
	case err != nil || h.Magic != segmentMagic:
		return h, nil, corrupt("it has no segment header")
	case crc32.Checksum(content[:end], castagnoli) != binary.BigEndian.Uint32(content[end:]):
		return h, nil, corrupt("checksum mismatch")
	case h.Format > Format:
		return h, nil, checkFormat(at.Segment(s), int(h.Format))
	case !bytes.Equal(h.Cluster[:], []byte(at)) || h.First != s.First || h.Last != s.Last:
		return h, nil, corrupt(fmt.Sprintf("it holds entries %d to %d of cluster %q", h.First, h.Last, h.Cluster))
	}
	return h, content[n:end], nil
}

// DecodeSegment verifies content, the downloaded object of the segment s, and returns the header and the Raft log entries.
func DecodeSegment(at Location, s Segment, content []byte) (_ segmentHeader, entries []*raft.Log, _ error) {
	h, frames, err := OpenSegment(at, s, content)
	if err != nil {
		return h, nil, err
	}
	corrupt := corruptSegment(at, s)
	decoder := segmentDecoders.Get().(*zstd.Decoder)
	defer segmentDecoders.Put(decoder)
	raw, err := decoder.DecodeAll(frames, nil)
	if err != nil {
		return h, nil, corrupt(err.Error())
	}
	for index := h.First; len(raw) > 0 && index <= h.Last; index++ {
		entry := &raft.Log{Index: index}
		if raw = cutEntry(raw, entry); raw == nil {
			return h, nil, corrupt("an entry is truncated")
		}
		entries = append(entries, entry)
	}
	if len(raw) > 0 || uint64(len(entries)) != h.Last-h.First+1 {
		return h, nil, corrupt("it has the wrong number of entries")
	}
	return h, entries, nil
}

// cutEntry decodes the first log entry of raw, and returns the rest, or nil if the entry is truncated. An entry consists of a type byte,
// the Raft term and the data's length as uvarints, and the data.
func cutEntry(raw []byte, entry *raft.Log) (rest []byte) {
	term, n := binary.Uvarint(raw[1:])
	if n <= 0 {
		return nil
	}
	size, m := binary.Uvarint(raw[1+n:])
	if m <= 0 || size > uint64(len(raw)-1-n-m) {
		return nil
	}
	rest = raw[1+n+m:]
	entry.Type = raft.LogType(raw[0])
	entry.Term = term
	entry.Data = rest[:size]
	return rest[size:]
}
