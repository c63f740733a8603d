package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// This file has what transactions add to logs and groups, and the operations that list and expire them.

func (l *log) spanOf(producerID int64) *span {
	if i := slices.IndexFunc(l.open, func(s span) bool { return s.ProducerID == producerID }); i >= 0 {
		return &l.open[i]
	}
	return nil
}

// inTransaction disregards the transactions of a copy, whose producer ids are the source's.
func (m *Model) inTransaction(l *log, producerID int64) bool {
	for _, t := range m.transactions {
		if t.ProducerID == producerID {
			return l.spanOf(producerID) != nil
		}
	}
	return false
}

func (m *Model) addLog(t *transaction, l *log) *span {
	if l.spanOf(t.ProducerID) == nil {
		l.open = append(l.open, span{ProducerID: t.ProducerID, First: none})
		t.Partitions++
		m.extend(t)
	}
	return l.spanOf(t.ProducerID)
}

func byFirst(a, b span) int { return cmp.Compare(a.First, b.First) }

// written returns the open transactions that have records in the log, oldest first.
func (l *log) written() []span {
	return slices.DeleteFunc(slices.SortedFunc(slices.Values(l.open), byFirst), func(s span) bool { return s.First == none })
}

func (l *log) lastStable() int64 {
	if open := l.written(); len(open) > 0 {
		return max(open[0].First, l.start)
	}
	return l.highWatermark
}

func (l *log) abortedBetween(from, end int64) []span {
	return slices.DeleteFunc(slices.SortedFunc(slices.Values(l.aborted), byFirst), func(s span) bool {
		return s.Last < max(from, l.compaction().abortsFrom) || s.First >= end
	})
}

// admit checks a batch against transactions.
func (m *Model) admit(l *log, b *commitBatch) string {
	if m.closed(b.TopicID) {
		return invalidRequest
	}
	part := l.spanOf(b.ProducerID)
	if b.Transaction == "" {
		if part != nil && part.First != none {
			return invalidTxnState
		}
		return noError
	}
	t, problem := m.ownedByWriter(owner{b.Transaction, pair{b.ProducerID, b.ProducerEpoch}})
	if problem == noError && (b.excludes(t) || part == nil && !b.Adds) {
		return invalidTxnState
	}
	return problem
}

// join notes an accepted batch in its transaction, before the high watermark moves.
func (m *Model) join(l *log, b *commitBatch) {
	if b.Transaction == "" {
		return
	}
	if part := m.addLog(m.transactions[b.Transaction], l); part.First == none {
		part.First = l.highWatermark
	}
}

type pendingAt struct {
	target
	producerID int64
}

// admitOffsets checks a commit against its transaction, if it has one.
func (m *Model) admitOffsets(c *offsetCommit) string {
	if c.Transaction == "" {
		return noError
	}
	t, problem := m.ownedByWriter(owner{c.Transaction, pair{c.ProducerID, c.ProducerEpoch}})
	if problem == noError && (c.excludes(t) || !c.Adds && !slices.Contains(t.groups, c.ID)) {
		return invalidTxnState
	}
	return problem
}

func (o groupOffset) after(other groupOffset) bool {
	return o.epoch > other.epoch || o.epoch == other.epoch && o.sequence > other.sequence
}

func (m *Model) pend(g *group, c *offsetCommit, at target, o groupOffset) {
	key := pendingAt{at, c.ProducerID}
	o.CommittedAt = 0
	if old, known := g.pending[key]; !known || old != o && !old.after(o) {
		g.pending[key] = o
		m.extend(m.transactions[c.Transaction])
	}
}

func (m *Model) settleOffsets(producerID int64, commit bool) {
	for _, g := range m.groups {
		for key, o := range g.pending {
			if key.producerID != producerID {
				continue
			}
			delete(g.pending, key)
			if commit && m.topics[key.TopicID].kept() && !g.offsets[key.target].after(o) {
				o.CommittedAt = m.now
				o.ahead = m.isAheadOfCopy(key.target, o.Offset)
				g.offsets[key.target] = o
			}
		}
	}
}

// pendingOf returns those of the partitions that have pending offsets; all such if none is named.
func (g *group) pendingOf(named []target) []target {
	all := mapped(slices.Collect(maps.Keys(g.pending)), func(key pendingAt) target { return key.target })
	if len(named) == 0 {
		named = slices.SortedFunc(slices.Values(all), target.compare)
	}
	return slices.Compact(slices.DeleteFunc(slices.Clone(named), func(at target) bool { return !slices.Contains(all, at) }))
}

type listTransactions struct {
	Limit natural `json:"limit"`
	Open  bool    `json:"open"`
}

type transactionsOf[T any] struct {
	Transactions []T     `json:"transactions"`
	Next         *string `json:"next,omitempty"`
}

// listTransactions returns the first page.
func (m *Model) listTransactions(r listTransactions) (any, string) {
	all := mapped(slices.Sorted(maps.Keys(m.transactions)), func(id string) transactionInfo { return m.transactions[id].transactionInfo })
	if r.Open {
		all = slices.DeleteFunc(all, func(t transactionInfo) bool { return t.State != ongoing })
		slices.SortStableFunc(all, func(a, b transactionInfo) int { return cmp.Compare(a.StartedAt, b.StartedAt) })
	}
	n, next := withinCap(len(all), r.Limit), ""
	if n < len(all) {
		if next = all[n].ID; r.Open {
			next = fmt.Sprint(all[n].StartedAt, ":", next)
		}
	}
	return transactionsOf[transactionInfo]{all[:n], &next}, ""
}

type describeTransactions struct {
	IDs        []string `json:"transactional_ids"`
	Brief      bool     `json:"brief,omitempty"`
	Partitions []target `json:"partitions,omitempty"`
}

type describedTransaction struct {
	Error       string                 `json:"error"`
	Transaction transactionInfo        `json:"transaction"`
	Partitions  []transactionPartition `json:"partitions"`
}

type transactionPartition struct {
	target
	Name  string `json:"topic_name"`
	First int64  `json:"first_offset"`
}

func (m *Model) describeTransactions(r describeTransactions) (any, string) {
	return transactionsOf[describedTransaction]{Transactions: mapped(r.IDs, func(id string) describedTransaction {
		t := m.transactions[id]
		if t == nil {
			return describedTransaction{idNotFound, transactionInfo{ID: id, pair: noPair, StartedAt: none}, []transactionPartition{}}
		}
		d := describedTransaction{noError, t.transactionInfo, []transactionPartition{}}
		asked := m.allLogs()
		if r.Brief {
			asked = r.Partitions
		}
		for _, at := range asked {
			if l := m.log(at); l != nil && l.spanOf(t.ProducerID) != nil {
				d.Partitions = append(d.Partitions, transactionPartition{at, m.topics[at.TopicID].name, l.spanOf(t.ProducerID).First})
			}
		}
		return d
	})}, ""
}

// expireTransactions and expireAborts remove all that is due, like expireProducers.
func (m *Model) expireTransactions(r expireProducersRequest) (any, string) {
	before := len(m.transactions)
	maps.DeleteFunc(m.transactions, func(_ string, t *transaction) bool { return t.State != ongoing && t.UpdatedAt < r.IdleBefore })
	m.changed = len(m.transactions) < before
	return expireAnswer{Removed: before - len(m.transactions)}, ""
}

func (m *Model) expireAborts(expireRequest) (any, string) {
	var answer expireAnswer
	for _, l := range mapped(m.allLogs(), m.anyLog) {
		before := len(l.aborted)
		l.aborted = slices.DeleteFunc(l.aborted, func(s span) bool { return s.Last < max(l.start, l.compaction().abortsFrom) })
		answer.Removed += before - len(l.aborted)
	}
	m.changed = answer.Removed > 0
	return answer, ""
}
