package recordbatch

import (
	"bytes"
	"slices"
)

const (
	// headerOverhead is what a header counts besides its bytes. It bounds the number of empty headers in a preview.
	headerOverhead = 64
	// searchStep bounds the bytes that are searched at once.
	searchStep = 32 << 10
)

// Head is the first bytes of a field. Size is that of the whole, and -1 for null.
type Head struct {
	Bytes []byte
	Size  int64
}

// Preview is the beginning of each field of a record.
type Preview struct {
	Offset, Timestamp int64
	Key, Value        Head
	Headers           [][2]Head // key and value
	HeaderCount       int64
}

// Previewer finds records that contain a text. It reads them in a stream, so its memory does not depend on their size.
type Previewer struct {
	// Decoded counts the bytes of records that were read, after decompression.
	Decoded int64
	// Also has the offsets that match whatever their records contain.
	Also map[int64]bool

	keep   int
	text   []byte
	found  bool
	window []byte // the end of the field so far, in lower case
	kept   []byte // of the present record
	record Preview
}

// NewPreviewer keeps the first keep bytes of a key, of a value, and of all headers together. The text may be empty; the case of
// its ASCII letters is ignored.
func NewPreviewer(keep int, text string) *Previewer {
	return &Previewer{keep: keep, text: appendLower(nil, []byte(text))}
}

func appendLower(dst, src []byte) []byte {
	at := len(dst)
	dst = append(dst, src...)
	for i, c := range dst[at:] {
		if c-'A' < 26 {
			dst[at+i] = c + 'a' - 'A'
		}
	}
	return dst
}

// Matches reports whether content contains the text.
func (p *Previewer) Matches(content []byte) bool {
	p.window = appendLower(p.window[:0], content)
	return bytes.Contains(p.window, p.text)
}

// Each calls fn with the matching records from offset from up to, but without, offset to, until it returns false. The batch
// begins at baseOffset. The preview is valid during the call, in which fn must neither wait nor read another batch.
func (p *Previewer) Each(b Batch, baseOffset, from, to int64, fn func(*Preview) bool) error {
	return b.read(func(r *reader) error {
		defer func() { p.Decoded += r.position() }()
		b.walk(r, baseOffset, from, func(at place) bool {
			if at.offset >= to {
				return false
			}
			p.readFields(r, at.end)
			p.record.Offset = at.offset
			p.record.Timestamp = at.timestamp
			matches := p.found || p.Also[at.offset]
			return r.err == nil && (!matches || fn(&p.record))
		})
		return r.err
	})
}

func (p *Previewer) readFields(r *reader, end int64) {
	p.kept = p.kept[:0]
	p.found = len(p.text) == 0
	record := &p.record
	record.Key = p.readField(r, end, p.keep)
	record.Value = p.readField(r, end, p.keep)
	record.Headers = record.Headers[:0]
	record.HeaderCount = r.number(varint)
	full := len(p.kept) + p.keep
	for i := int64(0); i < record.HeaderCount && r.err == nil; i++ {
		shown := len(p.kept) < full
		if !shown && p.found && r.position() <= end { // there may be millions more
			r.skip(end - r.position())
			break
		}
		if !shown {
			full = len(p.kept)
		}
		key := p.readField(r, end, full-len(p.kept))
		value := p.readField(r, end, full-len(p.kept))
		if shown {
			record.Headers = append(record.Headers, [2]Head{key, value})
			full -= headerOverhead
		}
	}
	if record.HeaderCount < 0 || r.position() != end {
		r.malformed(wrongLength)
	}
}

func (p *Previewer) readField(r *reader, end int64, keep int) Head {
	size := r.number(varint)
	at := len(p.kept)
	if size < -1 || max(size, 0) > end-r.position() {
		r.malformed(wrongLength)
	}
	p.window = p.window[:0]
	for left := size; left > 0 && r.err == nil; {
		if !r.more() {
			r.malformed(cutShort)
			break
		}
		part := r.chunk[r.at:][:min(left, int64(len(r.chunk)-r.at), searchStep)]
		r.at += len(part)
		left -= int64(len(part))
		p.kept = append(p.kept, part[:min(len(part), at+keep-len(p.kept))]...)
		p.search(part)
	}
	return Head{p.kept[at:], size}
}

// search takes the next part of a field. The text may begin in an earlier one.
func (p *Previewer) search(part []byte) {
	if p.found {
		return
	}
	overlap := min(len(p.window), len(p.text)-1)
	p.window = appendLower(slices.Delete(p.window, 0, len(p.window)-overlap), part)
	p.found = bytes.Contains(p.window, p.text)
}

// Codec names the compression of a batch as compression.type does.
func (b Batch) Codec() string {
	return [codecBits + 1]string{"none", "gzip", "snappy", "lz4", "zstd"}[b.attributes()&codecBits]
}
