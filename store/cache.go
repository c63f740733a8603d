package store

// cache holds the rows that the writer has decoded. It outlives a transaction, so that a commit finds its logs, their
// last blocks and its producers without a search, however many there are.
//
// It needs no lock, because only the one open write transaction uses it. It must always equal the stored state plus
// that transaction's changes, so it is discarded on a rollback and when a snapshot replaces the state.
type cache struct {
	topics        staged[TopicID, Topic]
	logs          staged[LogKey, Log]
	files         staged[uint64, File]
	producers     staged[producerKey, Producer]
	brokers       staged[int32, Broker]
	registrations staged[LogKey, Registration]
	groups        staged[string, Group]
	groupOffsets  staged[groupOffsetKey, GroupOffset]
	transactions  staged[string, Transaction]
	usage         staged[uint64, Usage]
	usageState    staged[struct{}, usageState]

	tails      map[uint64]*tail // by the id of their list
	olderTails map[uint64]*tail // the previous generation, as staged.older; none is dirty
	dirtyTails []*tail          // to be flushed before the commit
}

// These limit how many rows of one table are cached. A log with its last block takes about 1 KiB, and a producer a
// third of that.
const (
	largeCacheRows = 1 << 16
	smallCacheRows = 1 << 10
)

// attach connects the cache to a write transaction that is beginning. It evicts rows beyond the limits, and points the
// row counters at the transaction's totals.
func (c *cache) attach(tx *WriteTx) {
	tx.cache = c
	tx.topics.staged = evictRows(&c.topics, smallCacheRows)
	tx.logs.staged = evictRows(&c.logs, largeCacheRows)
	tx.files.staged = evictRows(&c.files, smallCacheRows)
	tx.producers.staged = evictRows(&c.producers, 2*largeCacheRows)
	tx.brokers.staged = evictRows(&c.brokers, smallCacheRows)
	tx.registrations.staged = evictRows(&c.registrations, smallCacheRows)
	tx.groups.staged = evictRows(&c.groups, smallCacheRows)
	tx.groupOffsets.staged = evictRows(&c.groupOffsets, largeCacheRows)
	tx.transactions.staged = evictRows(&c.transactions, largeCacheRows)
	tx.usage.staged = evictRows(&c.usage, smallCacheRows)
	tx.usageState.staged = evictRows(&c.usageState, smallCacheRows)
	totals := &tx.meta.Totals
	c.transactions.total = &totals.Transactions
	c.producers.total = &totals.ProducerStates
	c.brokers.total = &totals.Brokers
	c.groups.total = &totals.Groups
	c.groupOffsets.total = &totals.GroupOffsets
	c.evictTails(largeCacheRows)
}

// evictTails bounds the cached tails, which are the last, unfilled blocks of the logs' lists of batches, to about limit. It uses two
// generations like evictRows, and drops the current one too if that alone exceeds 1.5 times limit. It creates the map at its first
// call. No tail may be dirty.
func (c *cache) evictTails(limit int) {
	if len(c.tails)+len(c.olderTails) > limit {
		c.olderTails = nil
	}
	switch {
	case c.tails == nil || len(c.tails) > limit+limit/2:
		c.tails = map[uint64]*tail{}
	case c.olderTails == nil && len(c.tails) > limit/2:
		c.olderTails = c.tails
		c.tails = map[uint64]*tail{}
	}
}

// putTail caches a tail as recently used.
func (c *cache) putTail(id uint64, t *tail) {
	c.tails[id] = t
	delete(c.olderTails, id)
}
