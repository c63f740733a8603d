package read

import (
	"context"
	"math"

	"github.com/cpnode/cpnode/api"
)

// Earlier releases believed a header whose largest timestamp was 0 or -1. The state then understates the time of the row:
// it has 0, or the time of the other batches in the row. Nothing marks such a row, but records are seldom later than their
// commit. So a search starts at the first row that was committed late enough, and doubts the rows from there on, within a
// budget: on a log of old records, or of records without timestamps, that is every row.
const (
	// doubtBytes are read in vain before a search believes rows of that kind. A row counts as at least leastDoubtBytes.
	doubtBytes, leastDoubtBytes = 4 << 20, 512 << 10
	// maxPassedRows are looked at in the state, one after the other, before a search leaps.
	maxPassedRows = 1024
)

// doubts is what a search has spent on rows that had no match and no wrong header.
type doubts struct {
	// The bytes read of rows with a timestamp above 0, and of the others.
	dated, undated int64
	passed         int // rows that were not read
}

func (d *doubts) worthReading(r row) bool {
	if r.BatchMaxTimestamp <= 0 {
		return d.undated < doubtBytes
	}
	return r.LastOffset > r.BaseOffset && d.dated < doubtBytes // one record is one batch, and its header has a timestamp
}

func (d *doubts) readInVain(r row) {
	cost := max(r.ByteSize, leastDoubtBytes)
	if r.BatchMaxTimestamp <= 0 {
		d.undated += cost
	} else {
		d.dated += cost
	}
}

// skim moves searches over rows that they need not read, many in one query of this node's state.
func (r *Reader) skim(ctx context.Context, searches []*search) {
	if len(searches) == 0 {
		return
	}
	cursors := make([]*cursor, len(searches))
	for i, s := range searches {
		cursors[i] = &cursor{log: s.log, offset: s.offset}
	}
	d := depth{rows: min(rowsPerLook/len(searches), mostRows), bytes: math.MaxInt32 / int64(len(searches)), total: rowsPerLook}
	r.query(ctx, cursors, d, api.Stale())
	for i, s := range searches {
		c := cursors[i]
		if len(c.rows) == 0 { // this node lags, and the search goes on row by row
			continue
		}
		for ; len(c.rows) > 1 && !s.mayMatch(c.rows[0]); c.rows = c.rows[1:] {
			c.offset = c.rows[1].BaseOffset
			s.passed++
		}
		found := *c.rows[0].FoundBatch // a copy lets go of the other rows
		s.cursor, s.rows = *c, []row{{FoundBatch: &found}}
	}
}

// leap ends a long walk, at the control plane's match if that is still ahead. Beyond it the control plane is no help, since
// it takes a row without timestamps for a match: the first row that claims one is found as if the log were sorted by time.
// An empty row says nothing of those before it, so the search may end early at one, and walks on from there.
func (r *Reader) leap(ctx context.Context, searches []*search) {
	var probes []*probe
	for _, s := range searches {
		s.passed, s.rows = 0, nil
		if s.offset < s.listed {
			s.offset = s.listed
		} else if s.offset < s.highWatermark {
			probes = append(probes, &probe{cursor: cursor{log: s.log, offset: s.offset}, search: s,
				low: s.offset, high: s.highWatermark, reached: func(r row) bool { return s.claims(r) || r.mayBeEmpty() }})
		}
	}
	r.bisect(ctx, probes)
	for _, p := range probes {
		p.search.offset = p.low
	}
}

// probe is a binary search in the offsets [low, high) for the first row that has reached a time.
type probe struct {
	cursor
	search    *search
	low, high int64
	reached   func(row) bool
	over      bool
}

// newProbe moves a search back to the first row that was committed late enough. It begins with the row before the control
// plane's match, so that most look-ups cost one more read of this node's state.
func newProbe(s *search) *probe {
	if s.listed < 0 {
		s.listed = math.MaxInt64 // until the first response says where the log ends
	}
	return &probe{cursor: cursor{log: s.log, offset: s.listed - 1}, search: s, high: s.listed,
		reached: func(r row) bool { return r.LogAppendTimestamp >= s.Time }}
}

func (r *Reader) bisect(ctx context.Context, probes []*probe) {
	for ctx.Err() == nil {
		if probes = pick(probes, func(p *probe) bool { return !p.over && p.low < p.high }); len(probes) == 0 {
			return
		}
		cursors := make([]*cursor, len(probes))
		for i, p := range probes {
			cursors[i] = &p.cursor
		}
		r.query(ctx, cursors, depth{rows: 1, total: len(cursors)}, api.Stale())
		for _, p := range probes {
			p.narrow()
			p.rows = nil
		}
	}
}

func (p *probe) narrow() {
	s := p.search
	p.low = max(p.low, p.logStart)
	switch {
	case p.highWatermark >= 0 && p.highWatermark < p.high:
		s.listed, p.high, p.offset = min(s.listed, p.highWatermark), p.highWatermark, p.highWatermark-1
		return
	case len(p.rows) == 0 && p.offset < p.logStart: // it went below the log start, which low now is
	case len(p.rows) == 0:
		p.over = p.code != 0 // otherwise the response had no room for the row
		return
	case !p.reached(p.rows[0]):
		p.low = p.rows[0].LastOffset + 1
	default:
		p.high = max(p.rows[0].BaseOffset, p.logStart)
		s.offset = p.high
	}
	p.offset = p.low + (p.high-p.low)/2
}
