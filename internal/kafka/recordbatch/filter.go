package recordbatch

import (
	"encoding/binary"
	"io"
)

// Filter returns a copy of a batch that begins at baseOffset, with only the records that keeps accepts. The copy covers the same offsets
// and has the same codec, producer and transaction; it is nil if no record is left. The records are streamed, so the copy is all the
// memory that it takes, and the error is ErrExceedsLimit as soon as that has over maxBytes. keeps is called twice for each record, and
// must neither wait nor read another batch.
func (b Batch) Filter(baseOffset int64, maxBytes int, keeps func(index int, offset int64) bool) (Batch, error) {
	return b.rewrite(selection{baseOffset: baseOffset, newBase: baseOffset, keeps: keeps}, maxBytes)
}

// Extract is Filter for one record, which becomes a batch of one offset.
func (b Batch) Extract(offset int64, maxBytes int) (Batch, error) {
	isWanted := func(_ int, at int64) bool { return at == offset }
	one, err := b.rewrite(selection{baseOffset: b.BaseOffset(), newBase: offset, keeps: isWanted}, maxBytes)
	if one != nil {
		one.Place(0, 0)
		binary.BigEndian.PutUint32(one[atLastDelta:], 0)
		one.seal(one.attributes())
	}
	return one, err
}

// selection is the records of a batch that a copy gets.
type selection struct {
	baseOffset, newBase int64
	keeps               func(index int, offset int64) bool

	count              int32
	size               int64 // without compression
	firstTime, maxTime int64
}

func (b Batch) rewrite(s selection, maxBytes int) (Batch, error) {
	if err := s.write(b, io.Discard); err != nil || s.count == 0 { // the encoder must know the size
		return nil, err
	}
	out := boundedBuffer{limit: maxBytes}
	if _, err := out.Write(b[:HeaderBytes]); err != nil {
		return nil, err
	}
	fill := func(w io.Writer) error { return s.write(b, w) }
	if err := compressionOf(b.attributes()&codecBits, nil).encode(&out, s.size, fill); err != nil {
		return nil, err
	}
	binary.BigEndian.PutUint64(out.bytes[atFirstTimestamp:], uint64(s.firstTime))
	binary.BigEndian.PutUint64(out.bytes[atMaxTimestamp:], uint64(s.maxTime))
	binary.BigEndian.PutUint32(out.bytes[atRecords:], uint32(s.count))
	Batch(out.bytes).seal(b.attributes() & (codecBits | logAppendTimeBit | transactionalBit))
	return out.bytes, nil
}

// write writes the records without compression, and counts them.
func (s *selection) write(b Batch, w io.Writer) error {
	s.count = 0
	s.size = 0
	s.maxTime = NoTimestamp
	index := -1
	var deltas, start []byte
	return b.read(func(r *reader) error {
		b.walk(r, s.baseOffset, s.baseOffset, func(at place) bool {
			index++
			if !s.keeps(index, at.offset) {
				return true
			}
			if s.count == 0 {
				s.firstTime = at.timestamp
			}
			fields := at.end - r.position()
			deltas = binary.AppendVarint(binary.AppendVarint(append(deltas[:0], 0), at.timestamp-s.firstTime), at.offset-s.newBase)
			start = append(binary.AppendVarint(start[:0], int64(len(deltas))+fields), deltas...)
			if _, err := w.Write(start); err != nil {
				r.fail(err)
			}
			r.copyTo(w, fields)
			s.count++
			s.size += int64(len(start)) + fields
			s.maxTime = max(s.maxTime, at.timestamp)
			return true
		})
		r.checkEnd()
		return r.err
	})
}
