package tables

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/convert"
)

// The newest records of a low-volume topic are stored in objects that also hold the records of all other topics. When one table is due, the
// broker therefore reads the records of all small tables that would be due within that table's maximum lag, and their rounds follow. From
// then on these tables are due together, and each object is downloaded once for all the tables.

// maxGathering is the longest time that a shared read waits for other tables that are due at the same moment.
const maxGathering = time.Second

// offer announces that a table can take part in a shared read. The zero value means that the table cannot.
type offer struct {
	bytes int64 // the estimated size of the backlog
	dueAt time.Time
}

// reading is one table's entry in sharedReads. sharedReads.mu guards the fields, except wake.
type reading struct {
	id    store.TableID
	offer offer
	// isTaken means that a shared read will deliver the table's records. share is nil until then.
	isTaken bool
	share   *share
	wake    chan struct{}
}

func newReading(id store.TableID) *reading { return &reading{id: id, wake: make(chan struct{}, 1)} }

// share holds the records that a shared read has delivered to one table. The methods accept a nil receiver.
type share struct {
	read  *convert.Share // nil if the table could not be described
	began time.Time
	free  func()
}

func (s *share) records() *convert.Share {
	if s == nil {
		return nil
	}
	return s.read
}

// beganOr returns the time at which the shared read began, or otherwise if there is no share. A round with a share counts as having begun
// with the read.
func (s *share) beganOr(otherwise time.Time) time.Time {
	if s == nil {
		return otherwise
	}
	return s.began
}

func (s *share) release() {
	if s != nil {
		s.free()
	}
}

// sharedReads reads the records of a broker's small tables together.
type sharedReads struct {
	*Converter
	// memory is separate from the memory budget of rounds, because a round releases a share only after reserving the round's own memory.
	memory   *semaphore.Weighted
	maxBytes int64
	// start runs a function in the background, with a context that ends when the converter stops.
	start func(func(context.Context))

	mu       sync.Mutex
	readings map[*reading]bool
	// horizon is the longest maximum lag among the tables that have requested the next read, or 0 if there are none.
	horizon    time.Duration
	requesters []*reading
}

func newSharedReads(c *Converter, maxBytes int64) *sharedReads {
	return &sharedReads{Converter: c, memory: semaphore.NewWeighted(maxBytes), maxBytes: maxBytes, readings: map[*reading]bool{}}
}

// reserved returns the memory to reserve for an estimated backlog. The margin covers a low estimate, and records that have arrived since.
func reserved(estimate int64) int64 { return estimate + estimate/4 + 64<<10 }

// isSmallEnough reports whether a backlog is small enough for a shared read. One table may reserve at most half of the memory.
func (s *sharedReads) isSmallEnough(bytes int64) bool { return reserved(bytes) <= s.maxBytes/2 }

func (s *sharedReads) join(r *reading) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readings[r] = true
}

func (s *sharedReads) leave(r *reading) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.readings, r)
	r.share.release()
}

// offer announces whether a table can take part in the next shared read, and with which backlog. r is the table's entry.
func (s *sharedReads) offer(r *reading, o offer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !r.isTaken { // otherwise the read reserves memory according to the earlier offer
		r.offer = o
	}
}

// isReading reports whether a table is part of a shared read, and has not yet taken its share.
func (s *sharedReads) isReading(r *reading) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return r.isTaken
}

// hasOthers reports whether another table could be read together with the table of r. Such a table has announced a non-zero offer.
func (s *sharedReads) hasOthers(r *reading) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for other := range s.readings {
		if other != r && other.offer != (offer{}) {
			return true
		}
	}
	return false
}

// take returns the share that was delivered to a table, or nil. Taking a share ends the table's part in that shared read. The caller must
// release the share. r is the table's entry in the shared reads.
func (s *sharedReads) take(r *reading) *share {
	s.mu.Lock()
	defer s.mu.Unlock()
	delivered := r.share
	if delivered != nil {
		r.share = nil
		r.isTaken = false
		r.offer = offer{}
	}
	return delivered
}

// request schedules a shared read for a table that is due. The table must have announced the backlog with offer. The first request starts
// the read after a short wait, and the requests that arrive during the wait join the read. isTaken marks a table that is already part of a
// read, and horizon is the longest maximum lag among the requesters.
func (s *sharedReads) request(r *reading, maxLag time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.isTaken {
		return
	}
	r.isTaken = true
	s.requesters = append(s.requesters, r)
	s.horizon = max(s.horizon, maxLag)
	if len(s.requesters) > 1 {
		return
	}
	s.start(func(ctx context.Context) {
		_ = sleep.For(ctx, min(maxLag/100, maxGathering))
		began := s.now()
		for _, group := range s.gather() {
			s.read(ctx, group, began)
		}
	})
}

// member is a table in one shared read.
type member struct {
	*reading
	offered offer
}

// gather selects the tables for the next shared read: the tables that requested the read, and the tables that have offered to take part and
// will be due within the requesters' longest maximum lag. The tables are sorted by due time, and split into groups that fit in memory.
func (s *sharedReads) gather() (groups [][]member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var members []member
	for _, r := range s.requesters {
		members = append(members, member{r, r.offer})
	}
	until := s.now().Add(s.horizon)
	// s.readings has an entry for each table that this broker follows, even if another broker converts the table.
	for r := range s.readings {
		isFree := !r.isTaken && r.offer != offer{}
		if isFree && !r.offer.dueAt.After(until) {
			r.isTaken = true
			members = append(members, member{r, r.offer})
		}
	}
	s.requesters = nil
	s.horizon = 0
	slices.SortFunc(members, func(a, b member) int {
		return cmp.Or(a.offered.dueAt.Compare(b.offered.dueAt), slices.Compare(a.id[:], b.id[:]))
	})
	var available int64
	for _, m := range members {
		// reserved is always positive, so the first member starts the first group.
		if reserved(m.offered.bytes) > available {
			groups = append(groups, nil)
			available = s.maxBytes
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], m)
		available -= reserved(m.offered.bytes)
	}
	return groups
}

// read reserves memory for a group of tables, fetches their records together, and delivers a share to each table. m.offered.bytes is a
// table's estimated backlog, to which reserved adds a margin.
func (s *sharedReads) read(ctx context.Context, group []member, began time.Time) {
	var total int64
	for _, m := range group {
		total += reserved(m.offered.bytes)
	}
	if s.memory.Acquire(ctx, total) != nil {
		return // ctx has ended, so the followers are stopping too
	}
	var described []member
	var shares []*convert.Share
	for _, m := range group {
		t, err := s.Plane.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: m.id}, api.Stale())
		if err != nil {
			s.deliver(m, nil, began)
			continue
		}
		described = append(described, m)
		shares = append(shares, convert.NewShare(t, reserved(m.offered.bytes)))
	}
	convert.ReadTogether(ctx, s.Dial, shares, func(i int) { s.deliver(described[i], shares[i], began) })
}

// deliver hands a share to the table's follower, and wakes the follower. If the follower has stopped, deliver releases the share. Releasing
// a share frees the memory that was reserved for the table's records.
func (s *sharedReads) deliver(m member, read *convert.Share, began time.Time) {
	delivered := &share{read: read, began: began, free: func() { s.memory.Release(reserved(m.offered.bytes)) }}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.readings[m.reading] {
		delivered.release()
		return
	}
	m.share = delivered
	select {
	case m.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}
