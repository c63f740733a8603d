package model

import "slices"

// transactionGenerators are picked evenly, so those that matter most appear more than once.
var transactionGenerators = slices.Concat(
	slices.Repeat([]generator{
		{op: "commit-file", make: (*Gen).commitInTransaction},
		{op: "commit-file", make: (*Gen).commitInTransaction},
		{op: "commit-offsets", make: (*Gen).offsetsInTransaction},
		{op: "add-to-transaction", make: (*Gen).addToTransaction},
		{op: "end-transaction", make: (*Gen).endTransaction},
		{op: "find-batches", make: (*Gen).findCommitted},
	}, 3),
	[]generator{
		{op: "init-producer", make: (*Gen).initProducer},
		{op: "init-producer", make: (*Gen).initProducer},
		{op: "abort-transaction", make: (*Gen).abortTransaction},
		{op: "list-offsets", make: (*Gen).listCommitted},
		{op: "get-offsets", make: (*Gen).getPending},
		{op: "list-transactions", make: func(g *Gen, _ *Model) any { return listTransactions{natural(g.upTo(2)), g.one(2)} }},
		{op: "describe-transactions", make: (*Gen).describeTransactions},
		{op: "expire-transactions", make: func(g *Gen, _ *Model) any { return expireProducersRequest{IdleBefore: g.clockMs - g.upTo(3_000_000)} }},
		{op: "expire-aborts", make: func(*Gen, *Model) any { return expireRequest{} }},
	})

func (g *Gen) transactionalID() string { return pick(g, "x", "y", "z") }

// owner usually names an id's present producer, and otherwise its previous one, an older one or another's.
func (g *Gen) owner(m *Model) (o owner, number natural) {
	o.ID = g.transactionalID()
	t := m.transactions[o.ID]
	switch {
	case t == nil || g.one(30):
		return owner{o.ID, pair{g.upTo(producerIDs - 1), 0}}, 0
	case g.one(8) && t.previous != noPair:
		o.pair = t.previous
	case g.one(20):
		o.pair = pair{t.ProducerID, max(0, t.Epoch-2)}
		if t.previous == noPair { // the producer that a new instance has just fenced
			o.Epoch = max(0, t.Epoch-1)
		}
	default:
		o.pair = t.pair
	}
	return o, natural(max(0, t.Number-g.upTo(5)/5))
}

func (g *Gen) numbered(m *Model, number natural) numbered {
	if m.cfg.FeatureLevel < numberedLevel || g.one(2) {
		return numbered{}
	}
	return numbered{true, int64(number)}
}

func (g *Gen) describeTransactions(m *Model) any {
	r := describeTransactions{IDs: some(g, g.transactionalID)}
	if m.cfg.FeatureLevel >= numberedLevel && g.one(2) {
		r.Brief, r.Partitions = true, some(g, func() target { return g.target(m) })
	}
	return r
}

func (g *Gen) initProducer(m *Model) any {
	o, _ := g.owner(m)
	if g.one(2) {
		o.pair = noPair
	}
	return initProducer{o, int32(g.upTo(20)) * 1000}
}

func (g *Gen) addToTransaction(m *Model) any {
	o, _ := g.owner(m)
	if g.one(3) {
		return addToTransaction{o, []target{}, some(g, func() string { id, _ := g.group(m); return id })}
	}
	return addToTransaction{o, some(g, func() target { return g.target(m) }), []string{}}
}

func (g *Gen) endTransaction(m *Model) any {
	o, number := g.owner(m)
	return endTransaction{o, g.one(2), g.one(3), number}
}

func (g *Gen) abortTransaction(m *Model) any {
	o, number := g.owner(m)
	if g.one(3) {
		o.pair = noPair
	}
	return abortTransaction{o, number}
}

// commitInTransaction gives most batches of a commit to transactional producers, which sometimes send a plain one.
func (g *Gen) commitInTransaction(m *Model) any {
	r := commitRequest{ObjectKey: g.key(m), Format: 1}
	plan := plannedSequences{}
	r.Batches = some(g, func() commitBatch {
		b := g.batchAt(m, plannedSequences{}, g.target(m), r.FileSize)
		r.FileSize += b.ByteSize
		o, number := g.owner(m)
		at := plannedProducer{b.target, o.ProducerID}
		next, planned := plan[at]
		if p := m.producerAt(b.target, o.ProducerID); !planned && p != nil && p.epoch == o.Epoch {
			last := p.entries[len(p.entries)-1]
			next.base = pick(g, last.base, sequenceAfter(last.last), sequenceAfter(last.last), sequenceAfter(last.last))
		}
		b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Begins = o.ProducerID, o.Epoch, next.base, false
		b.LastSequence = lastSequence(&b)
		plan[at] = plannedNext{base: sequenceAfter(b.LastSequence)}
		if !g.one(10) {
			b.Transaction, b.Adds, b.numbered = o.ID, !g.one(3), g.numbered(m, number)
		}
		return b
	})
	g.commits = append(g.commits, r)
	return r
}

func (g *Gen) offsetsInTransaction(m *Model) any {
	r := g.commitOffsets(m).(commitsOf[offsetCommit])
	for i := range r.Commits {
		o, number := g.owner(m)
		c := &r.Commits[i]
		c.numbered = g.numbered(m, number)
		c.Transaction, c.ProducerID, c.ProducerEpoch, c.Adds = o.ID, o.ProducerID, o.Epoch, !g.one(3)
	}
	return r
}

func (g *Gen) findCommitted(m *Model) any {
	r := g.findBatches(m).(findRequest)
	r.Inline, r.Committed, r.LastStable = !g.one(5), !g.one(5), g.one(2)
	return r
}

func (g *Gen) listCommitted(m *Model) any {
	return listOffsetsRequest{g.listOffsets(m).(requests[listOffset]).Requests, true}
}

func (g *Gen) getPending(m *Model) any {
	return getOffsets{Groups: g.groupPartitions(m), Pending: true}
}
