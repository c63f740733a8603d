package browse

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

const (
	// getsAtOnce bounds the GETs in flight.
	getsAtOnce = 32
	// A round takes further rows of a partition up to these bounds.
	roundRows, roundBytes = 64, 16 << 20
)

var (
	errNoStore = errors.New("these records are in the object store, but this node has no object store: open " +
		"the web UI of a node that has one")
	errStore    = errors.New("the object store is unavailable: see the Bucket page")
	errTooLarge = errors.New("the record batch is too large to show")
)

// scan is one request.
type scan struct {
	*Browser
	request   *console.RecordsRequest
	streams   []*stream
	previewer *recordbatch.Previewer
	filter    *filter // nil if the previewer alone finds all matches
	left      budget
	began     time.Time
	page      console.RecordsPage
}

// run takes the next record from the partition that has it, and reads more where an unread one may come first.
func (s *scan) run(ctx context.Context) (*console.RecordsPage, error) {
	s.page.Records = []console.Record{}
	for s.wanted() > 0 {
		next := s.nextWithRecord()
		if !s.page.Limited {
			read, err := s.readAheadOf(ctx, next)
			if err != nil {
				return nil, err
			}
			if read {
				continue
			}
		}
		if next == nil {
			break
		}
		s.page.Records = append(s.page.Records, next.found[0])
		next.reached = next.found[0].Timestamp
		next.found = next.found[1:]
		if s.request.FirstOfEach {
			next.found = nil
			next.unread.From = next.unread.To
		}
	}
	s.summarize()
	return &s.page, nil
}

func (s *scan) wanted() int { return s.request.Limit - len(s.page.Records) }

// compare orders timestamps as the scan does.
func (s *scan) compare(a, b int64) int {
	if s.request.Backward {
		return cmp.Compare(b, a)
	}
	return cmp.Compare(a, b)
}

func (s *scan) nextWithRecord() (first *stream) {
	for _, one := range s.streams {
		if len(one.found) > 0 && (first == nil || s.compare(one.found[0].Timestamp, first.found[0].Timestamp) < 0) {
			first = one
		}
	}
	return first
}

// readAheadOf reads one round of the partitions that may have a record before that of first, and reports whether there were any.
func (s *scan) readAheadOf(ctx context.Context, first *stream) (bool, error) {
	due, err := s.due(first)
	if err != nil || len(due) == 0 {
		return false, err
	}
	if s.spent() || (time.Since(s.began) > s.left.time && s.left.rows < s.budget.rows) {
		s.page.Limited = true
		return true, nil
	}
	rows := make([][]*row, min(len(due), getsAtOnce))
	for i := range rows {
		if rows[i], err = s.plan(due[i], len(rows)); err != nil {
			return false, err
		}
	}
	s.load(ctx, slices.Concat(rows...))
	for i := range rows {
		s.decodeRows(due[i], rows[i])
	}
	s.page.Limited = s.page.Limited || len(rows[0]) == 0
	return true, nil
}

func (s *scan) spent() bool {
	return s.previewer.Decoded >= s.left.decoded || s.left.held <= 0 || s.left.searchTime <= 0
}

// due returns those partitions, the most urgent first. The state has only the largest timestamp of a row: that spares reads
// on the way back, but on the way forward any row may begin with the next record.
func (s *scan) due(first *stream) (due []*stream, err error) {
	for _, one := range s.streams {
		if len(one.found) > 0 || isEmpty(one.unread) {
			continue
		}
		if err := s.peek(one); err != nil {
			return nil, err
		}
		switch {
		case isEmpty(one.unread):
		case first == nil, one.backward && one.next > first.found[0].Timestamp, !one.backward && one.reached < first.found[0].Timestamp:
			due = append(due, one)
		}
	}
	slices.SortStableFunc(due, func(a, b *stream) int { return s.compare(a.next, b.next) })
	return due, nil
}

// peek looks up the timestamp of a partition's next row.
func (s *scan) peek(one *stream) error {
	if one.peeked {
		return nil
	}
	r, err := s.find(one, one.unread)
	if r != nil {
		one.next = r.timestamp()
		one.peeked = true
	} else {
		one.unread = one.without(one.unread, one.unread.From, one.unread.To-1)
	}
	return err
}

func (s *scan) find(one *stream, in console.Range) (r *row, err error) {
	err = s.state(func(tx *store.ReadTx) error {
		r, err = one.find(tx, in)
		return err
	})
	return r, err
}

// plan takes the next rows of one among so many partitions from the budget: enough for its share of the page, and more
// with each round, since a filter or compaction may leave little of them.
func (s *scan) plan(one *stream, partitions int) (rows []*row, err error) {
	offsets := int64((s.wanted() + partitions - 1) / partitions)
	bytes := int64(roundBytes / partitions)
	one.peeked = false
	one.leastRows = min(max(2*one.leastRows, 1), roundRows)
	for in := one.unread; !isEmpty(in) && bytes > 0 && len(rows) < roundRows && (offsets > 0 || len(rows) < one.leastRows); {
		r, err := s.find(one, in)
		if err != nil || r == nil || !s.afford(r) {
			return rows, err
		}
		offsets -= min(in.To, r.LastOffset+1) - max(in.From, r.BaseOffset)
		rows = append(rows, r)
		in = one.without(in, r.BaseOffset, r.LastOffset)
		bytes -= r.ByteSize
	}
	return rows, nil
}

// afford takes a row from the budget, if that has room for it.
func (s *scan) afford(r *row) bool {
	switch {
	case s.left.rows == 0:
		return false
	case r.ByteSize > s.budget.read:
		r.err = errTooLarge
	case r.ByteSize > s.left.read:
		return false
	case r.inline():
		r.content = []byte(r.Bytes)
		s.left.read -= r.ByteSize
	case s.objects == nil:
		r.err = errNoStore
	case s.left.gets == 0:
		return false
	default:
		s.left.gets--
		s.left.read -= r.ByteSize
	}
	s.left.rows--
	return true
}

func (s *scan) load(ctx context.Context, rows []*row) {
	var loads errgroup.Group
	loads.SetLimit(getsAtOnce)
	for _, r := range rows {
		if r.inline() || r.err != nil {
			continue
		}
		loads.Go(func() error {
			r.content, r.err = s.objects.Load(ctx, &r.FoundBatch)
			if r.err != nil && !errors.Is(r.err, objectstore.ErrNotFound) && !errors.Is(r.err, objectstore.ErrShort) {
				r.err = errStore // whose own words may name the bucket, which a reader of one topic need not know
			}
			return nil
		})
	}
	_ = loads.Wait() // the rows have the errors
}

func (s *scan) summarize() {
	s.page.Rest = []console.Range{}
	s.page.Newer = []console.Range{}
	s.page.PastUntil = s.request.Until != 0
	for _, one := range s.streams {
		rest := one.rest()
		if !isEmpty(rest) {
			s.page.Rest = append(s.page.Rest, rest)
			s.page.PastUntil = s.page.PastUntil && one.isPastUntil && len(one.found) == 0
		}
		s.page.Newer = append(s.page.Newer, console.Range{Partition: rest.Partition, From: one.end, To: -1})
		s.page.Unsearched.Add(one.unsearchedOutside(rest))
		s.page.Left += rest.To - rest.From
		s.page.Scanned += one.asked.To - one.asked.From - (rest.To - rest.From)
	}
}
