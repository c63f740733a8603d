package store

// cache is the rows that the writer has decoded. It outlasts a transaction, so that a commit finds its logs, their
// last blocks and its producers without a search, however many there are.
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
	olderTails map[uint64]*tail // as in staged; none is dirty
	dirtyTails []*tail
}

// How many rows of one kind are kept. A log with its last block takes about 1 KiB, and a producer a third of that.
const (
	manyRows = 1 << 16
	fewRows  = 1 << 10
)

// lend gives the rows to a transaction that begins.
func (c *cache) lend(tx *WriteTx) {
	tx.cache = c
	tx.topics.staged = c.topics.within(fewRows)
	tx.logs.staged = c.logs.within(manyRows)
	tx.files.staged = c.files.within(fewRows)
	tx.producers.staged = c.producers.within(2 * manyRows)
	tx.brokers.staged = c.brokers.within(fewRows)
	tx.registrations.staged = c.registrations.within(fewRows)
	tx.groups.staged = c.groups.within(fewRows)
	tx.groupOffsets.staged = c.groupOffsets.within(manyRows)
	tx.transactions.staged = c.transactions.within(manyRows)
	tx.usage.staged = c.usage.within(fewRows)
	tx.usageState.staged = c.usageState.within(fewRows)
	totals := &tx.meta.Totals
	c.transactions.total = &totals.Transactions
	c.producers.total = &totals.ProducerStates
	c.brokers.total = &totals.Brokers
	c.groups.total = &totals.Groups
	c.groupOffsets.total = &totals.GroupOffsets
	c.keepTails(manyRows)
}

// keepTails forgets the tails that were not used lately, where there are more than most. None may be dirty.
func (c *cache) keepTails(most int) {
	if len(c.tails)+len(c.olderTails) > most {
		c.olderTails = nil
	}
	switch {
	case c.tails == nil || len(c.tails) > most+most/2:
		c.tails = map[uint64]*tail{}
	case c.olderTails == nil && len(c.tails) > most/2:
		c.tails, c.olderTails = map[uint64]*tail{}, c.tails
	}
}

// putTail notes that a tail is in use.
func (c *cache) putTail(id uint64, t *tail) {
	c.tails[id] = t
	delete(c.olderTails, id)
}
