package read

import (
	"context"
	"math"

	"github.com/cpnode/cpnode/api"
)

// Earlier releases trusted a batch header whose largest timestamp was 0 or -1. The state then understates the timestamp of the
// row: it has 0, or that of the row's other batches. Nothing marks such a row, but a record's timestamp is seldom later than
// its commit. So a search starts at the first row that was committed late enough, and verifies rows from there on by reading
// them. That has a budget, because on a log of old records, or of records without timestamps, it would read every row.
const (
	// maxVerifyBytes are read without finding a wrong header before a search trusts rows of that kind. A row counts as at
	// least minVerifyCost.
	maxVerifyBytes, minVerifyCost = 4 << 20, 512 << 10
	// maxPassedRows are skipped one by one before a search switches to skipAhead.
	maxPassedRows = 1024
)

// verifyBudget counts what a search has read of rows that had no match and no wrong header.
type verifyBudget struct {
	// The bytes read of rows with a timestamp above 0, and of the others.
	withTimestamp, withoutTimestamp int64
	passed                          int // rows that were not read
}

func (d *verifyBudget) shouldVerify(r row) bool {
	if r.BatchMaxTimestamp <= 0 {
		return d.withoutTimestamp < maxVerifyBytes
	}
	return r.LastOffset > r.BaseOffset && d.withTimestamp < maxVerifyBytes // one record is one batch, and its header has a timestamp
}

func (d *verifyBudget) charge(r row) {
	cost := max(r.ByteSize, minVerifyCost)
	if r.BatchMaxTimestamp <= 0 {
		d.withoutTimestamp += cost
	} else {
		d.withTimestamp += cost
	}
}

// skipRows moves searches past the rows that they need not read, with one query of this node's state.
func (r *Reader) skipRows(ctx context.Context, searches []*search) {
	if len(searches) == 0 {
		return
	}
	cursors := make([]*cursor, len(searches))
	for i, s := range searches {
		cursors[i] = &cursor{log: s.log, offset: s.offset}
	}
	d := rowLimits{
		rows:  min(rowsPerLookup/len(searches), maxRowsPerPartition),
		bytes: math.MaxInt32 / int64(len(searches)),
		total: rowsPerLookup,
	}
	r.query(ctx, cursors, d, api.Stale())
	for i, s := range searches {
		c := cursors[i]
		if len(c.rows) == 0 { // this node lags, so the search continues row by row
			continue
		}
		for ; len(c.rows) > 1 && !s.mayMatch(c.rows[0]); c.rows = c.rows[1:] {
			c.offset = c.rows[1].BaseOffset
			s.passed++
		}
		found := *c.rows[0].FoundBatch // copied, so that the other rows can be freed
		s.cursor = *c
		s.rows = []row{{FoundBatch: &found}}
	}
}

// skipAhead ends a long linear scan, at the control plane's match if that is still ahead. Beyond it the control plane cannot
// help, since it treats a row without timestamps as a match. A binary search then finds the first row that claims a match, as
// if the log were sorted by time. An empty row says nothing about earlier ones, so the binary search may stop early at one,
// and the scan resumes there.
func (r *Reader) skipAhead(ctx context.Context, searches []*search) {
	var probes []*probe
	for _, s := range searches {
		s.passed = 0
		s.rows = nil
		if s.offset < s.listed {
			s.offset = s.listed
		} else if s.offset < s.highWatermark {
			probes = append(probes, &probe{log: s.log, offset: s.offset, search: s,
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
	finished  bool
}

// newProbe returns a probe that moves a search back to the first row that was committed late enough. It starts at the row
// before the control plane's match, so most lookups cost only one more read of this node's state.
func newProbe(s *search) *probe {
	if s.listed < 0 {
		s.listed = math.MaxInt64 // until the first response says where the log ends
	}
	return &probe{log: s.log, offset: s.listed - 1, search: s, high: s.listed,
		reached: func(r row) bool { return r.LogAppendTimestamp >= s.Time }}
}

func (r *Reader) bisect(ctx context.Context, probes []*probe) {
	for ctx.Err() == nil {
		if probes = filter(probes, func(p *probe) bool { return !p.finished && p.low < p.high }); len(probes) == 0 {
			return
		}
		cursors := make([]*cursor, len(probes))
		for i, p := range probes {
			cursors[i] = &p.cursor
		}
		r.query(ctx, cursors, rowLimits{rows: 1, total: len(cursors)}, api.Stale())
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
		s.listed = min(s.listed, p.highWatermark)
		p.high = p.highWatermark
		p.offset = p.highWatermark - 1
		return
	case len(p.rows) == 0 && p.offset < p.logStart: // the probe was below the log start, to which low was raised
	case len(p.rows) == 0:
		p.finished = p.code != 0 // otherwise the response had no room for the row
		return
	case !p.reached(p.rows[0]):
		p.low = p.rows[0].LastOffset + 1
	default:
		p.high = max(p.rows[0].BaseOffset, p.logStart)
		s.offset = p.high
	}
	p.offset = p.low + (p.high-p.low)/2
}
