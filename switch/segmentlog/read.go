package segmentlog

import (
	"fmt"
	"path/filepath"
	"sort"

	switchover "github.com/cpnode/cpnode/switch"
)

// Read returns whole, verified batches in order, starting with the one that contains offset. It returns only batches with
// NextOffset() <= limit. Of those it returns at least one, and more while their payloads fit into maxBytes and the segment
// continues. It returns none at limit or at the log end offset. The caller owns the result.
//
// Read returns switchover.ErrNotLocal below the local log start, and switchover.ErrBeyondEnd above the end. It can also fail
// with ErrCorrupt, ErrStorage or ErrClosed.
func (l *Log) Read(offset, limit int64, maxBytes int) ([]switchover.Batch, error) {
	p, err := l.locate(offset)
	if err != nil || p.seg == nil {
		return nil, err
	}
	return l.finishRead(p, offset, limit, maxBytes)
}

// finishRead reads the batches in a located file range, with no lock held. If the log's generation has changed meanwhile,
// the file may have been deleted or rewritten, so it discards the result, including any error, and starts over.
func (l *Log) finishRead(p fileRange, offset, limit int64, maxBytes int) ([]switchover.Batch, error) {
	batches, err := p.read(offset, limit, maxBytes)
	if l.isRangeValid(p) {
		return batches, err
	}
	return l.Read(offset, limit, maxBytes)
}

// locate returns the file range in which to look for offset, and first builds the segment's index if it has none. At the log
// end offset, the range has a nil segment.
func (l *Log) locate(offset int64) (fileRange, error) {
	for {
		p, indexed, err := l.lookupRange(offset)
		if err != nil || p.seg == nil || indexed {
			return p, err
		}
		l.buildIndex(p)
	}
}

// lookupRange returns the file range for offset according to the segment's current index. If the segment has no index yet,
// indexed is false and the range is the whole file.
func (l *Log) lookupRange(offset int64) (p fileRange, indexed bool, err error) {
	l.stateMu.RLock()
	defer l.stateMu.RUnlock()
	if err := l.closedError(); err != nil {
		return fileRange{}, false, err
	}
	switch end := l.active().next; {
	case offset < l.localStart:
		return fileRange{}, false, fmt.Errorf("%s: offset %d, local log start %d: %w", l.name, offset, l.localStart, switchover.ErrNotLocal)
	case offset > end:
		return fileRange{}, false, fmt.Errorf("%s: offset %d, end %d: %w", l.name, offset, end, switchover.ErrBeyondEnd)
	case offset == end:
		return fileRange{}, false, nil
	}
	s := l.segmentFor(offset)
	return l.rangeFrom(s, s.floorPosition(offset)), s.indexed, nil
}

// segmentFor returns the segment that holds offset, which must be at least the local log start and below the end. The caller
// holds stateMu.
func (l *Log) segmentFor(offset int64) *segment {
	i := sort.Search(len(l.segments), func(i int) bool { return l.segments[i].next > offset })
	return l.segments[i]
}

// rangeFrom returns the range of a segment from the file position from to its current end. The caller holds stateMu.
func (l *Log) rangeFrom(s *segment, from int64) fileRange {
	name := filepath.Join(l.name, segmentName(s.base))
	return fileRange{seg: s, name: name, from: from, to: s.size, end: s.next, generation: l.generation}
}

// buildIndex scans a whole segment with no lock held, and installs its index. It discards the index if the generation has
// changed, because the segment may have been truncated during the scan.
func (l *Log) buildIndex(p fileRange) {
	index := p.scanIndex()
	l.stateMu.Lock()
	defer l.stateMu.Unlock()
	if l.generation == p.generation {
		p.seg.index = index
		p.seg.indexed = true
	}
}

// isRangeValid reports whether the log still has the generation in which the range was located.
func (l *Log) isRangeValid(p fileRange) bool {
	l.stateMu.RLock()
	defer l.stateMu.RUnlock()
	return l.generation == p.generation
}
