package read

import (
	"container/list"
	"context"
	"errors"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/cpnode/cpnode/broker/internal/buffers"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/internal/storeio/downlink"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	// minCapacity leaves room for reads in flight, however small the cache is configured.
	minCapacity = 16 << 20
	// extentOverhead is about what an extent takes besides its key and its content: the struct, and its entries in a list and the index.
	extentOverhead = 288
	// The limits on concurrent reads of each pool. Together they leave most of a process's default 1,024 file descriptors to the node.
	tailLoads, replayLoads = 64, 128
	// A read at the tail of up to urgentBytes passes larger ones, which leave it one part in urgentShare of the pool's memory
	// and connections.
	urgentBytes, urgentShare = 256 << 10, 16
	// failureTTL is how long later reads get the error of a failed one, while it is still pinned.
	failureTTL = 250 * time.Millisecond
	// A damaged object is read row by row for suspectTTL.
	suspectTTL  = time.Minute
	maxSuspects = 10_000
)

// extent is a byte range of an object that is cached or being read.
type extent struct {
	key      string
	from, to int64
	memory   int64 // that its content takes or will take, including the chain
	pool     *cachePool
	urgent   bool // it is small and at the tail
	optional bool // on a narrow link it would have been planned smaller

	// The other fields need the cache's mu. content and err do not change once the state is done.
	state    state
	content  *buffers.Chain
	err      error
	failedAt time.Time
	pins     int
	waiters  []chan<- struct{}
	element  *list.Element // in its pool's list for its state
	indexed  bool
}

type state uint8

const (
	waiting state = iota // for memory
	queued               // for a connection, and for room on the link
	loading
	done
	dropped
)

func (e *extent) size() int64 { return e.memory + extentOverhead + int64(len(e.key)) }

// cachePool is a share of the cache's memory and connections. Consumers at the tail have one pool and replays the other, so
// that no replay can evict or delay the tail. Either pool may borrow the other's free memory for unpinned extents.
type cachePool struct {
	share    int64
	maxLoads int64

	bytes  int64 // of its extents that are queued, loading or done
	idle   int64 // of those that are done and not pinned
	loads  int64
	lists  [done + 1]list.List // by state, oldest first; that of loading stays empty
	useLRU bool                // otherwise done extents are evicted first in, first out
}

func (pool *cachePool) inUse() int64 { return pool.bytes - pool.idle }

// cache holds the extents of a broker. It charges an extent before its read begins, and never evicts a pinned one.
type cache struct {
	ctx      context.Context
	limit    int64 // eviction keeps all extents within this
	capacity int64 // admission keeps the extents that are in use within this
	loader   *loader
	metrics  *metrics
	loads    sync.WaitGroup

	// mu guards the fields below, and the state and pins of all extents. It is not held during a read from the object store.
	mu           sync.Mutex
	tail, replay cachePool
	// objects has the extents of each key by offset. None contains another. The slices are replaced, never changed.
	objects  map[string][]*extent
	suspects map[string]time.Time
	awaited  <-chan struct{} // the change of the link after which advance runs again
}

func newCache(ctx context.Context, limit int64, l *loader, m *metrics) *cache {
	c := &cache{ctx: ctx, limit: limit, capacity: max(limit, minCapacity), loader: l, metrics: m,
		objects: map[string][]*extent{}, suspects: map[string]time.Time{}}
	c.tail.share = c.capacity - replayShare(c.capacity)
	c.tail.maxLoads = tailLoads
	c.replay.share = replayShare(c.capacity)
	c.replay.maxLoads = replayLoads
	c.replay.useLRU = true
	return c
}

func replayShare(bytes int64) int64 { return bytes / 8 * 5 }

// extentsOf returns the cached extents of an object, and whether it was recently found damaged.
func (c *cache) extentsOf(key string) (extents []*extent, suspect bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, suspect := c.suspects[key]
	return c.objects[key], suspect && time.Since(at) < suspectTTL
}

// forgetOptional hides the optional extents of an object that have not begun, so that their consumers plan smaller reads.
func (c *cache) forgetOptional(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.objects[key] {
		if e.optional && e.state < loading {
			c.unindex(e)
		}
	}
}

// covering is the extent that contains a range, or nil.
func covering(extents []*extent, from, to int64) *extent {
	i := sort.Search(len(extents), func(i int) bool { return extents[i].from > from }) - 1
	if i < 0 || extents[i].to < to {
		return nil
	}
	return extents[i]
}

// pin returns an extent that contains a span, and starts its read if there is none. If memory is short it returns nil, or with
// mustWait an extent that is queued for memory. notify is signalled when the extent is done.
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
		e.pool.idle -= e.size()
	}
	if e.state != done && !slices.Contains(e.waiters, notify) {
		e.waiters = append(e.waiters, notify)
	}
	c.advance()
	return e
}

func (c *cache) create(s *span, mustWait bool) *extent {
	e := &extent{key: s.key, from: s.from, to: s.to, memory: buffers.FootprintOf(s.to - s.from), pool: &c.replay, optional: s.optional}
	if s.live {
		e.pool = &c.tail
		e.urgent = s.to-s.from <= urgentBytes
	}
	if !mustWait && ((e.pool.lists[waiting].Len() > 0 && !e.urgent) || !c.fits(e)) {
		return nil
	}
	c.move(e, waiting)
	c.index(e)
	return e
}

// fits always admits one extent to a pool, so that a row larger than the cache can be read.
func (c *cache) fits(e *extent) bool {
	held := e.pool.inUse()
	return held == 0 || (held+e.size() <= c.allowance(e, e.pool.share) && c.tail.inUse()+c.replay.inUse()+e.size() <= c.capacity)
}

// allowance is the part of its pool's memory or connections up to which an extent is admitted.
func (c *cache) allowance(e *extent, all int64) int64 {
	if e.pool == &c.tail && !e.urgent {
		return all - all/urgentShare
	}
	return all
}

// unpin releases pins. An extent whose read has not begun is dropped with its last pin.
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
	e.pool.idle += e.size()
	if e.pool.useLRU {
		e.pool.lists[done].MoveToBack(e.element)
	}
}

// retain returns the extents that a consumer may keep pinned until its next fetch, and unpins the others. A consumer that has
// stopped fetching must not hold memory that others wait for, so under pressure its last extents are released first.
func (c *cache) retain(extents []*extent) (kept []*extent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range slices.Backward(extents) {
		if (e.pool == &c.tail && e.state >= loading) || (e.state == done && e.err == nil && c.isUnderPressure(e.pool, extents)) {
			c.release(e)
		} else {
			kept = append(kept, e)
		}
	}
	c.advance()
	return kept
}

// isUnderPressure reports whether a pool needs the memory that a consumer would keep. That is so if the pool is nearly full,
// or if another consumer's read heads the queue and does not fit.
func (c *cache) isUnderPressure(pool *cachePool, own []*extent) bool {
	next := pool.first(waiting)
	return pool.inUse() > replayShare(c.limit)/8*7 || (next != nil && !c.fits(next) && !slices.Contains(own, next))
}

// advance grants memory, connections and the link to the waiting extents: first in, first out, and the tail first.
func (c *cache) advance() {
	for _, pool := range []*cachePool{&c.tail, &c.replay} {
		for e := pool.first(waiting); e != nil && c.fits(e); e = pool.first(waiting) {
			pool.bytes += e.size()
			c.move(e, queued)
		}
		for e := pool.first(queued); e != nil && pool.loads < c.allowance(e, pool.maxLoads); e = pool.first(queued) {
			download, changed := c.loader.link.TryBegin(e.to-e.from, e.urgent)
			if download == nil {
				c.advanceAfter(changed)
				break
			}
			pool.loads++
			c.move(e, loading)
			c.metrics.misses.Inc()
			c.loads.Go(func() { c.read(e, download) })
		}
	}
	c.evict()
}

func (c *cache) advanceAfter(changed <-chan struct{}) {
	if c.awaited == changed {
		return
	}
	c.awaited = changed
	c.loads.Go(func() {
		select {
		case <-changed:
			c.mu.Lock()
			defer c.mu.Unlock()
			c.advance()
		case <-c.ctx.Done():
		}
	})
}

func (pool *cachePool) first(s state) *extent {
	if front := pool.lists[s].Front(); front != nil {
		return front.Value.(*extent)
	}
	return nil
}

func (c *cache) read(e *extent, download *downlink.Download) {
	loaded, err := c.loader.load(download.Watch(c.ctx), e.key, e.from, e.to-e.from)
	download.End(err)
	var content *buffers.Chain
	if err == nil {
		content = loaded.Chain()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e.pool.loads--
	if errors.Is(err, objectstore.ErrShort) { // the rows before its end can still be read, one by one
		c.unindex(e)
		c.markSuspect(e.key)
	}
	e.err = err
	e.failedAt = time.Now()
	c.finish(e, content)
}

// keep adds a whole object to the tail pool.
func (c *cache) keep(key string, content *buffers.Chain) {
	content.Hold()
	c.mu.Lock()
	defer c.mu.Unlock()
	e := &extent{key: key, to: content.Size(), memory: content.Footprint(), pool: &c.tail}
	c.tail.bytes += e.size()
	c.index(e)
	c.finish(e, content)
}

func (c *cache) finish(e *extent, content *buffers.Chain) {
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

// evict takes from the tail pool only if that exceeds its share, or if the replay pool has nothing to evict.
func (c *cache) evict() {
	for c.tail.bytes+c.replay.bytes > c.limit && c.tail.idle+c.replay.idle > 0 {
		pool := &c.replay
		if pool.idle == 0 || (c.tail.idle > 0 && c.tail.bytes > c.tail.share) {
			pool = &c.tail
		}
		oldest := pool.lists[done].Front()
		for oldest.Value.(*extent).pins > 0 {
			oldest = oldest.Next()
		}
		c.dropIdle(oldest.Value.(*extent))
	}
	c.metrics.cached.Set(float64(c.tail.bytes + c.replay.bytes))
}

func (c *cache) dropIdle(e *extent) {
	e.pool.idle -= e.size()
	c.drop(e)
}

func (c *cache) drop(e *extent) {
	if e.state != waiting {
		e.pool.bytes -= e.size()
	}
	c.move(e, dropped)
	c.unindex(e)
	e.content.Release()
	e.content = nil
}

func (c *cache) move(e *extent, to state) {
	if e.element != nil {
		e.pool.lists[e.state].Remove(e.element)
	}
	e.state = to
	e.element = nil
	switch {
	case to == loading || to == dropped:
	case e.urgent && to != done:
		e.element = pushUrgent(&e.pool.lists[to], e)
	default:
		e.element = e.pool.lists[to].PushBack(e)
	}
}

// pushUrgent puts e behind the other urgent extents of a queue, which are at its front.
func pushUrgent(queue *list.List, e *extent) *list.Element {
	for at := queue.Back(); at != nil; at = at.Prev() {
		if at.Value.(*extent).urgent {
			return queue.InsertAfter(e, at)
		}
	}
	return queue.PushFront(e)
}

// index adds e to the index, and removes the extents that it contains.
func (c *cache) index(e *extent) {
	for _, other := range c.objects[e.key] {
		if other.from >= e.from && other.to <= e.to {
			c.forget(other)
		}
	}
	all := c.objects[e.key]
	at := sort.Search(len(all), func(i int) bool { return all[i].from > e.from })
	c.objects[e.key] = slices.Concat(all[:at], []*extent{e}, all[at:])
	e.indexed = true
}

// forget hides e from later reads. Existing pins stay valid.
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

// evictCorrupt forgets an extent with corrupt bytes. The damage may have happened in transit, so the next fetch reads them again.
func (c *cache) evictCorrupt(e *extent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forget(e)
	c.markSuspect(e.key)
}

func (c *cache) markSuspect(key string) {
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
		s.done = s.extent.state == done
		s.queued = s.extent.state == waiting
	}
}
