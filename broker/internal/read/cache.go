package read

import (
	"container/list"
	"context"
	"errors"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	// leastCapacity is for reads in flight, however small the cache is set.
	leastCapacity = 16 << 20
	// extentOverhead is about what an extent takes besides its content.
	extentOverhead = 256
	// The reads in flight of each lane. Together they leave most of a process's default 1,024 files to the node.
	tailLoads, replayLoads = 64, 128
	// failureTTL is how long a failed read answers for the next ones, while somebody still pins it.
	failureTTL = 250 * time.Millisecond
	// A damaged object is read row by row for suspectTTL.
	suspectTTL  = time.Minute
	maxSuspects = 10_000
)

// extent is a range of an object that is in memory, or on its way there.
type extent struct {
	key      string
	from, to int64
	lane     *lane
	written  bool // by this broker, whose hedged PUT may still read the content

	// The rest needs the cache's mu, but content and err do not change once the state is done.
	state    state
	content  []byte
	err      error
	failedAt time.Time
	pins     int
	waiters  []chan<- struct{}
	element  *list.Element // in the list of its lane that its state says
	indexed  bool
}

type state uint8

const (
	waiting state = iota // for memory
	queued               // for a connection
	loading
	done
	dropped
)

func (e *extent) size() int64 {
	capacity, _ := sizeClass(e.to - e.from)
	return capacity + extentOverhead
}

// lane is a share of the memory and the connections. Consumers at the tail have one and replays the other, so that no
// replay can evict or delay the tail. Either may fill the other's unused memory with extents that nobody pins.
type lane struct {
	share    int64
	maxLoads int

	bytes  int64 // of all its extents from queued on
	idle   int64 // of those that are done and not pinned
	loads  int
	lists  [done + 1]list.List // by state, oldest first; that of loading stays empty
	useLRU bool                // else done extents are evicted in the order of their arrival
}

func (l *lane) held() int64 { return l.bytes - l.idle }

// cache has the extents of a broker. It counts an extent from before its read begins, and evicts none that is pinned.
type cache struct {
	ctx      context.Context
	limit    int64 // of all extents, if some can be evicted
	capacity int64 // of those that cannot
	load     func(ctx context.Context, key string, from, size int64) ([]byte, error)
	metrics  *metrics
	loads    sync.WaitGroup

	mu           sync.Mutex
	tail, replay lane
	// objects has the extents of each key by offset. None contains another. The slices are replaced, never changed.
	objects  map[string][]*extent
	suspects map[string]time.Time
}

func newCache(ctx context.Context, limit int64, load func(context.Context, string, int64, int64) ([]byte, error), m *metrics) *cache {
	c := &cache{ctx: ctx, limit: limit, capacity: max(limit, leastCapacity), load: load, metrics: m,
		objects: map[string][]*extent{}, suspects: map[string]time.Time{}}
	c.tail.share, c.tail.maxLoads = c.capacity-replayShare(c.capacity), tailLoads
	c.replay.share, c.replay.maxLoads, c.replay.useLRU = replayShare(c.capacity), replayLoads, true
	return c
}

func replayShare(bytes int64) int64 { return bytes / 8 * 5 }

// extentsOf returns what there is of an object, and whether it was found damaged of late.
func (c *cache) extentsOf(key string) (extents []*extent, suspect bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, suspect := c.suspects[key]
	return c.objects[key], suspect && time.Since(at) < suspectTTL
}

// covering is the extent that contains a range, or nil.
func covering(extents []*extent, from, to int64) *extent {
	i := sort.Search(len(extents), func(i int) bool { return extents[i].from > from }) - 1
	if i < 0 || extents[i].to < to {
		return nil
	}
	return extents[i]
}

// pin returns an extent that contains a span, and starts its read if there is none. Without memory for that it returns
// nil, or with mustWait an extent that waits for its turn. notify is signalled when the extent is done.
func (c *cache) pin(s *span, mustWait bool, notify chan<- struct{}) *extent {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := covering(c.objects[s.key], s.from, s.to)
	if e != nil && e.err != nil && time.Since(e.failedAt) > failureTTL {
		c.unindex(e)
		e = nil
	}
	if e == nil {
		if e = c.create(s, mustWait); e == nil {
			return nil
		}
	} else {
		c.metrics.hits.Inc()
	}
	if e.pins++; e.pins == 1 && e.state == done {
		e.lane.idle -= e.size()
	}
	if e.state != done && !slices.Contains(e.waiters, notify) {
		e.waiters = append(e.waiters, notify)
	}
	c.advance()
	return e
}

func (c *cache) create(s *span, mustWait bool) *extent {
	e := &extent{key: s.key, from: s.from, to: s.to, lane: &c.replay}
	if s.live {
		e.lane = &c.tail
	}
	if !mustWait && (e.lane.lists[waiting].Len() > 0 || !c.fits(e)) {
		return nil
	}
	c.move(e, waiting)
	c.index(e)
	return e
}

// fits always admits one extent to a lane, so that a row larger than the cache can be read.
func (c *cache) fits(e *extent) bool {
	held := e.lane.held()
	return held == 0 || held+e.size() <= e.lane.share && c.tail.held()+c.replay.held()+e.size() <= c.capacity
}

// unpin drops an extent whose read has not begun when nobody wants it any more.
func (c *cache) unpin(extents ...*extent) {
	if len(extents) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range extents {
		c.release(e)
	}
	c.advance()
}

func (c *cache) release(e *extent) {
	if e.pins--; e.pins > 0 || e.state == loading {
		return
	}
	if e.state != done || e.err != nil || !e.indexed {
		c.drop(e)
		return
	}
	e.lane.idle += e.size()
	if e.lane.useLRU {
		e.lane.lists[done].MoveToBack(e.element)
	}
}

// retain unpins those of a consumer's extents that it may not keep until its next fetch, and returns the others. Consumers
// that have stopped fetching must not hold the memory that others wait for, so the last ones go when that is short.
func (c *cache) retain(extents []*extent) (kept []*extent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range slices.Backward(extents) {
		if e.lane == &c.tail && e.state >= loading || e.state == done && e.err == nil && c.short(e.lane, extents) {
			c.release(e)
		} else {
			kept = append(kept, e)
		}
	}
	c.advance()
	return kept
}

// short reports whether a lane needs the memory that a consumer would keep: it is nearly full, or the last eighth is too
// little for the read of another consumer, behind which all others wait.
func (c *cache) short(l *lane, own []*extent) bool {
	next := l.first(waiting)
	return l.held() > replayShare(c.limit)/8*7 || next != nil && !c.fits(next) && !slices.Contains(own, next)
}

// advance gives memory and connections to the extents that wait for them, in their order.
func (c *cache) advance() {
	for _, l := range []*lane{&c.tail, &c.replay} {
		for e := l.first(waiting); e != nil && c.fits(e); e = l.first(waiting) {
			l.bytes += e.size()
			c.move(e, queued)
		}
		for e := l.first(queued); e != nil && l.loads < l.maxLoads; e = l.first(queued) {
			l.loads++
			c.move(e, loading)
			c.metrics.misses.Inc()
			c.loads.Go(func() { c.read(e) })
		}
	}
	c.evict()
}

func (l *lane) first(s state) *extent {
	if front := l.lists[s].Front(); front != nil {
		return front.Value.(*extent)
	}
	return nil
}

func (c *cache) read(e *extent) {
	content, err := c.load(c.ctx, e.key, e.from, e.to-e.from)
	c.mu.Lock()
	defer c.mu.Unlock()
	e.lane.loads--
	if errors.Is(err, objectstore.ErrShort) { // the rows before its end can still be read, one by one
		c.unindex(e)
		c.suspect(e.key)
	}
	e.err, e.failedAt = err, time.Now()
	c.finish(e, content)
}

// keep adds a whole object to the tail.
func (c *cache) keep(key string, content []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := &extent{key: key, to: int64(len(content)), lane: &c.tail, written: true}
	c.tail.bytes += e.size()
	c.index(e)
	c.finish(e, content)
}

func (c *cache) finish(e *extent, content []byte) {
	e.content = content
	c.move(e, done)
	for _, notify := range e.waiters {
		wake.One(notify)
	}
	e.waiters = nil
	e.pins++
	c.release(e)
	c.advance()
}

// evict takes from the tail only what it has beyond its share, or when replays have nothing left to give.
func (c *cache) evict() {
	for c.tail.bytes+c.replay.bytes > c.limit && c.tail.idle+c.replay.idle > 0 {
		l := &c.replay
		if l.idle == 0 || c.tail.idle > 0 && c.tail.bytes > c.tail.share {
			l = &c.tail
		}
		oldest := l.lists[done].Front()
		for oldest.Value.(*extent).pins > 0 {
			oldest = oldest.Next()
		}
		c.dropIdle(oldest.Value.(*extent))
	}
	c.metrics.cached.Set(float64(c.tail.bytes + c.replay.bytes))
}

func (c *cache) dropIdle(e *extent) {
	e.lane.idle -= e.size()
	c.drop(e)
}

func (c *cache) drop(e *extent) {
	if e.state != waiting {
		e.lane.bytes -= e.size()
	}
	c.move(e, dropped)
	c.unindex(e)
	if !e.written {
		recycle(e.content)
	}
	e.content = nil
}

func (c *cache) move(e *extent, to state) {
	if e.element != nil {
		e.lane.lists[e.state].Remove(e.element)
	}
	e.state, e.element = to, nil
	if to != loading && to != dropped {
		e.element = e.lane.lists[to].PushBack(e)
	}
}

// index makes e the extent of its range, in place of those that it contains.
func (c *cache) index(e *extent) {
	for _, other := range c.objects[e.key] {
		if other.from >= e.from && other.to <= e.to {
			c.forget(other)
		}
	}
	all := c.objects[e.key]
	at := sort.Search(len(all), func(i int) bool { return all[i].from > e.from })
	c.objects[e.key], e.indexed = slices.Concat(all[:at], []*extent{e}, all[at:]), true
}

// forget keeps later reads from finding e. Whoever pins it still has it.
func (c *cache) forget(e *extent) {
	if e.state == done && e.pins == 0 {
		c.dropIdle(e)
	}
	c.unindex(e)
}

func (c *cache) unindex(e *extent) {
	if !e.indexed {
		return
	}
	e.indexed = false
	all := c.objects[e.key]
	at := slices.Index(all, e)
	c.objects[e.key] = slices.Concat(all[:at], all[at+1:])
	if len(all) == 1 {
		delete(c.objects, e.key)
	}
}

// distrust forgets an extent with wrong bytes: the damage may have happened on the way, so the next fetch reads them again.
func (c *cache) distrust(e *extent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forget(e)
	c.suspect(e.key)
}

func (c *cache) suspect(key string) {
	if len(c.suspects) >= maxSuspects {
		clear(c.suspects)
	}
	c.suspects[key] = time.Now()
}

// poll notes which of the pinned spans are done.
func (c *cache) poll(spans []*span) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range spans {
		s.done, s.queued = s.extent.state == done, s.extent.state == waiting
	}
}
