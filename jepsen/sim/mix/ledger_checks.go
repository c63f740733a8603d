package mix

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/cpnode/cpnode/jepsen/compaction/verify"
)

// check judges all reads. It needs the outcome of every transaction.
func (l *ledger) check() {
	l.checkOrder()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range slices.Concat(verify.Check(l.history(l.reads)).Lines(), verify.Check(l.finalHistory()).Lines()) {
		l.observer.Fail("%s", line)
	}
	for p, log := range l.logs {
		l.checkStarts(p, log)
		l.checkLookups(p, log)
	}
}

// history is the ledger as the checker of the fault runner's workload compaction takes it. That checker demands a reason for each record
// that a read lacks. It needs mu.
func (l *ledger) history(reads []verify.Read) *verify.History {
	h := &verify.History{Logs: map[string]verify.Rules{}, Transactions: map[string]verify.Transaction{}, Reads: reads}
	for p := range l.logs {
		h.Logs[p.String()] = verify.Rules{Marked: p.Compacted, MinLag: p.MinLag, DeleteRetention: p.DeleteRetention}
	}
	for _, w := range l.writes {
		sent := verify.Write{Log: w.log.String(), Key: w.key, Tombstone: w.isTombstone(), Digest: w.digest, Offset: w.offset, Sent: w.sent}
		sent.GivenUp = l.logs[w.log].isGivenUp(w.offset)
		if w.isRejected {
			sent.Log = ""
		}
		if t := w.transaction; t != nil {
			sent.Transaction = t.name
			if !t.commitSent.IsZero() {
				h.Transactions[t.name] = verify.Transaction{CommitSent: t.commitSent, Acknowledged: t.isCommitted}
			}
		}
		h.Writes = append(h.Writes, sent)
	}
	return h
}

// finalHistory leaves out the values that nobody has seen. The checker takes each as a reason for the loss of any record of its key, but
// the last value of a key would be in the final reads. It needs mu.
func (l *ledger) finalHistory() *verify.History {
	h := l.history(slices.DeleteFunc(slices.Clone(l.reads), func(read verify.Read) bool { return read.Phase == verify.UnderLoad }))
	for i, w := range l.writes {
		isUnseenValue := !w.isStored() && !w.isTombstone()
		if isUnseenValue && !w.log.expires() && !w.log.Trimmed {
			h.Writes[i].Log = ""
		}
	}
	return h
}

func (w *write) isTombstone() bool { return w.document == nil }

// stored returns the writes whose offsets are known, by those.
func (log *log) stored() []*write {
	stored := slices.DeleteFunc(slices.Clone(log.writes), func(w *write) bool { return !w.isStored() })
	slices.SortFunc(stored, func(a, b *write) int { return cmp.Compare(a.offset, b.offset) })
	return stored
}

// checkOrder demands one record for each offset, in the order of each producer, and in the order of time.
func (l *ledger) checkOrder() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, log := range l.logs {
		var previous, sentLast *write
		previousOf := map[string]*write{}
		for _, w := range log.stored() {
			own := previousOf[w.producer]
			switch {
			case previous != nil && previous.offset == w.offset:
				l.observer.Fail("two records have one offset: %s and %s", previous, w)
			case w.producer != "" && own != nil && own.id > w.id:
				l.observer.Fail("a producer's records are out of order: %s precedes %s", own, w)
			case sentLast != nil && !w.acknowledged.IsZero() && w.acknowledged.Before(sentLast.sent):
				l.observer.Fail("records are out of order: %s was acknowledged before %s was sent", w, sentLast)
			}
			previous = w
			previousOf[w.producer] = w
			if sentLast == nil || w.sent.After(sentLast.sent) {
				sentLast = w
			}
		}
	}
}

// checkEnd looks for acknowledged records that the final reads, which reached end, cannot have found.
func (l *ledger) checkEnd(p partition, end int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.logOf(p).writes {
		isPromised := !w.acknowledged.IsZero() || w.mustBeStored
		isMissing := isPromised && !w.isStored() && p.keepsAll()
		if isMissing || w.offset >= end {
			l.observer.Fail("a record is lost: %s, in a log that ends at %d", w, end)
		}
	}
}

// recordOverhead exceeds what a record adds to a log beside its content, even with a batch and a marker of its own.
const recordOverhead = 250

// checkStarts demands a reason for each move of the log start. It needs mu.
func (l *ledger) checkStarts(p partition, log *log) {
	var from int64
	for _, start := range slices.Sorted(maps.Keys(log.starts)) {
		at := log.starts[start]
		exceedsSize := p.RetentionBytes > 0 && log.bytesFrom(from, at) > p.RetentionBytes
		for _, w := range log.writes {
			isRemoved := w.offset >= max(from, log.deletedBelow) && w.offset < start
			// Retention may find a batch without the record.
			mayBeGone := log.mayBeCompacted(w) || (p.expires() && log.isGivenUp(w.offset))
			if isRemoved && !exceedsSize && !w.mayHaveExpired(at) && !mayBeGone {
				l.observer.Fail("a record was deleted early: %s, and the log started at %d at %s", w, start, at.Format(time.StampMilli))
				return
			}
		}
		from = start
	}
}

func (w *write) mayHaveExpired(at time.Time) bool {
	timestamp := cmp.Or(w.timestamp, w.sent.UnixMilli())
	return w.log.Retention > 0 && at.UnixMilli()-timestamp > w.log.Retention.Milliseconds()
}

// mayBeCompacted reports whether retention may have found a record's batch without the record.
func (log *log) mayBeCompacted(w *write) bool {
	if !w.log.Compacted || !w.log.expires() {
		return false
	}
	replaces := func(later *write) bool { return later.key == w.key && (later.offset > w.offset || !later.isStored()) }
	return w.isTombstone() || !w.isVisible() || slices.ContainsFunc(log.writes, replaces)
}

// bytesFrom exceeds the size that the log can have had from an offset on.
func (log *log) bytesFrom(offset int64, at time.Time) (bytes int) {
	for _, w := range log.writes {
		if (w.offset >= offset || !w.isStored()) && !w.sent.After(at) {
			bytes += w.bytes + recordOverhead
		}
	}
	return bytes
}

// isCompacted reports whether a read has one record for each key, and neither aborted records nor expired tombstones.
func (l *ledger) isCompacted(read verify.Read) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	read.End = time.Now()
	return len(verify.Check(l.history([]verify.Read{read}))[verify.NotCompacted]) == 0
}
