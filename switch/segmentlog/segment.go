package segmentlog

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sort"
	"strconv"
	"strings"

	switchover "github.com/cpnode/cpnode/switch"
)

// segment is one file of a log, which holds consecutive batches and is named after its base offset. base and file never
// change. Log.stateMu guards the other fields.
type segment struct {
	base int64
	file *os.File
	next int64 // the offset that follows its last record
	size int64 // the size of its batches; the file may be longer while an append is in progress
	// index holds the position of one batch for about every indexInterval bytes. For a segment that has not been active
	// since Open, it is built on the first read, which sets indexed.
	index   []indexEntry
	indexed bool
}

type indexEntry struct{ offset, position int64 }

// indexInterval is the approximate distance between two index entries, in bytes.
const indexInterval = 4 << 10

const segmentSuffix = ".log"

// segmentName returns the file name of the segment with the given base offset.
func segmentName(base int64) string { return fmt.Sprintf("%020d%s", base, segmentSuffix) }

// parseSegmentName returns the base offset in a segment's file name, and false for any other name.
func parseSegmentName(name string) (int64, bool) {
	digits, found := strings.CutSuffix(name, segmentSuffix)
	base, err := strconv.ParseInt(digits, 10, 64)
	return base, found && err == nil && segmentName(base) == name
}

// add updates the segment's index, end offset and size for a batch that was written at its end.
func (s *segment) add(b switchover.Batch) {
	s.index = appendIndex(s.index, b.BaseOffset, s.size)
	s.next = b.NextOffset()
	s.size += FrameSize(b)
}

// appendIndex adds an entry to a sparse index, unless the last entry is less than indexInterval bytes before it.
func appendIndex(index []indexEntry, offset, position int64) []indexEntry {
	if n := len(index); n > 0 && position-index[n-1].position < indexInterval {
		return index
	}
	return append(index, indexEntry{offset, position})
}

// floorPosition returns the file position of the last indexed batch that begins at or before offset, or 0 if there is none.
func (s *segment) floorPosition(offset int64) int64 {
	i := sort.Search(len(s.index), func(i int) bool { return s.index[i].offset > offset })
	if i == 0 {
		return 0
	}
	return s.index[i-1].position
}

// dropFrom drops the batches from position on, in memory only. next is the base offset of the first dropped batch.
func (s *segment) dropFrom(next, position int64) {
	s.next = next
	s.size = position
	i := sort.Search(len(s.index), func(i int) bool { return s.index[i].position >= position })
	s.index = s.index[:i:i]
}

// fileRange is a range of bytes in a segment's file. It is valid only while the log has the same generation.
type fileRange struct {
	seg        *segment
	name       string
	from, to   int64 // file positions; a batch begins at from
	end        int64 // the offset that follows the range's last record
	generation uint64
}

func (p fileRange) reader() *Reader {
	return NewReader(p.name, io.NewSectionReader(p.seg.file, p.from, p.to-p.from), p.from)
}

// seek returns the file position and base offset of the batch that contains offset.
func (p fileRange) seek(offset int64) (position, base int64, err error) {
	r := p.reader()
	h, err := r.seek(offset)
	return r.Position(), h.batch.BaseOffset, p.eofAsCorrupt(r, err)
}

// read returns batches starting with the one that contains offset, as Log.Read does.
func (p fileRange) read(offset, limit int64, maxBytes int) ([]switchover.Batch, error) {
	r := p.reader()
	batches, err := r.From(offset, limit, maxBytes)
	return batches, p.eofAsCorrupt(r, err)
}

// eofAsCorrupt converts io.EOF to ErrCorrupt, because the range is known to hold the requested offset. It returns other
// errors unchanged.
func (p fileRange) eofAsCorrupt(r *Reader, err error) error {
	if errors.Is(err, io.EOF) {
		return corruptError(p.name, r.Position(), fmt.Sprintf("the file ends before offset %d", p.end))
	}
	return err
}

// scanIndex builds a sparse index from the frame headers in the range. It stops silently at damage, because a read that
// reaches the damage reports it.
func (p fileRange) scanIndex() []indexEntry {
	var index []indexEntry
	r := p.reader()
	for {
		h, err := r.readHeader()
		if err != nil {
			return index
		}
		index = appendIndex(index, h.batch.BaseOffset, r.Position())
		if r.skipPayload(h) != nil {
			return index
		}
	}
}
