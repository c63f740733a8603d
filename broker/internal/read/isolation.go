package read

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// isolation is what a cursor needs to know of transactions.
type isolation int8

const (
	noIsolation     isolation = iota // nothing: it serves no fetch
	readUncommitted                  // the last stable offset, which every response carries
	readCommitted                    // and the aborted transactions; it ends at the last stable offset
)

// isolationOf converts the isolation level of a request.
func isolationOf(level int8) isolation {
	if level == 1 {
		return readCommitted
	}
	return readUncommitted
}

// transactions is the transactional state of a log, from the same view of the state as the cursor's rows.
type transactions struct {
	lastStable int64
	aborted    []store.Abort // that overlap the rows, by first offset
}

func transactionsOf(found *ops.FoundBatches, asked bool) transactions {
	if !asked || found.HighWatermark < 0 {
		return transactions{lastStable: found.HighWatermark}
	}
	return transactions{found.LastStableOffset, found.Aborted}
}

// end is the offset up to which the cursor may read. Between it and the high watermark a fetch waits.
func (c *cursor) end() int64 {
	if c.isolation == readCommitted {
		return c.lastStable
	}
	return c.highWatermark
}

// abortedInResponse are the transactions that begin before the response ends, and whose marker is not below the fetch
// offset. A client drops a producer's records from a listed first offset until the next abort marker, so one too many
// would hide committed records.
func (p *partition) abortedInResponse() []store.Abort {
	if len(p.batches) == 0 {
		return nil
	}
	end := p.batches[len(p.batches)-1].next()
	return slices.DeleteFunc(p.aborted, func(a store.Abort) bool { return a.FirstOffset >= end || a.LastOffset < p.offset })
}

func (e *encoder) abortedTransactions(p *partition) {
	if e.isolation != readCommitted {
		e.length(-1)
		return
	}
	aborted := p.abortedInResponse()
	e.length(len(aborted))
	for _, a := range aborted {
		e.buf = kbin.AppendInt64(kbin.AppendInt64(e.buf, a.ProducerID), a.FirstOffset)
		e.endStruct()
	}
}
