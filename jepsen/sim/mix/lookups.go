package mix

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/test/framework/must"
)

// The special timestamps of ListOffsets.
const (
	latest       = -1
	earliest     = -2
	maxTimestamp = -3
)

// lookup is a ListOffsets by time, or for the largest timestamp.
type lookup struct {
	asked             int64
	offset, timestamp int64 // of the response; -1 if it found nothing
	began             time.Time
	// The log started at startBefore or later during the look-up, and at startAfter or earlier.
	startBefore, startAfter int64
}

func (a *actor) listOffset(ctx context.Context, p partition, timestamp int64, isCommitted bool) kmsg.ListOffsetsResponseTopicPartition {
	asked := kmsg.NewListOffsetsRequestTopicPartition()
	asked.Partition = p.index
	asked.Timestamp = timestamp
	request := kmsg.NewPtrListOffsetsRequest()
	request.IsolationLevel = isolationLevel(isCommitted)
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}
	result := must.Get(request.RequestWith(ctx, a.anyBroker())).Topics[0].Partitions[0]
	must.Do(kerr.ErrorForCode(result.ErrorCode))
	return result
}

func (a *actor) listStart(ctx context.Context, p partition) int64 {
	start := a.listOffset(ctx, p, earliest, false).Offset
	a.ledger.noteStart(p, start)
	return start
}

// listEnd returns the last stable offset, or the high watermark. That must cover all that has been acknowledged.
func (a *actor) listEnd(ctx context.Context, p partition, isCommitted bool) int64 {
	acknowledged := a.ledger.endOf(p)
	end := a.listOffset(ctx, p, latest, isCommitted).Offset
	if !isCommitted && end < acknowledged {
		a.observer.Fail("the high watermark hides records: %s ends at %d, after the acknowledgement of offset %d", p, end, acknowledged-1)
	}
	return end
}

// lookUp asks for the timestamps of records and for their neighbors, also after the last write.
func (a *actor) lookUp(ctx context.Context) {
	for a.goesOn(150 * time.Millisecond) {
		_ = attempt(ctx, a.lookUpOnce) // only responses are checked
	}
	<-a.settled.Done()
	for range 10 {
		insist(ctx, "a look-up by time", a.lookUpOnce)
	}
}

func (a *actor) lookUpOnce(ctx context.Context) {
	p := a.anyPartition()
	l := lookup{asked: maxTimestamp, startBefore: a.listStart(ctx, p), began: time.Now()}
	if a.chance(80) {
		l.asked = a.anyTimestamp(p) + a.random.Int64N(3) - 1
	}
	result := a.listOffset(ctx, p, l.asked, false)
	l.offset = result.Offset
	l.timestamp = result.Timestamp
	l.startAfter = a.listStart(ctx, p)
	a.ledger.update(func() { a.ledger.logs[p].lookups = append(a.ledger.logs[p].lookups, l) })
	if l.offset >= 0 {
		a.observer.Reach(foundByTime)
	}
}

func (a *actor) anyTimestamp(p partition) int64 {
	timestamp := time.Now().UnixMilli()
	a.ledger.update(func() {
		if writes := a.ledger.logOf(p).writes; len(writes) > 0 {
			w := oneOf(a.random, writes...)
			timestamp = cmp.Or(w.timestamp, w.sent.UnixMilli())
		}
	})
	return timestamp
}

// checkLookups needs mu, and the final reads.
func (l *ledger) checkLookups(p partition, log *log) {
	stored := log.stored()
	for _, found := range log.lookups {
		if found.offset >= 0 && (found.offset < found.startBefore || found.timestamp < found.asked) {
			l.observer.Fail("a look-up by time is out of bounds: %+v in %s", found, p)
		}
		for _, w := range stored {
			if w.offset == found.offset && w.timestamp != 0 && w.timestamp != found.timestamp {
				l.observer.Fail("a look-up by time has a wrong timestamp: %+v, and %s has %d", found, w, w.timestamp)
			}
			if found.skips(w) && l.wasThere(w, found) {
				l.observer.Fail("a look-up by time hides a record: %+v, and %s has the timestamp %d", found, w, w.timestamp)
				break
			}
		}
	}
}

// skips reports whether a record is a better result.
func (found *lookup) skips(w *write) bool {
	if found.asked == maxTimestamp {
		return w.timestamp > found.timestamp
	}
	return w.timestamp >= found.asked && (found.offset < 0 || w.offset < found.offset)
}

// wasThere reports whether a record was in its log throughout a look-up. It needs mu.
func (l *ledger) wasThere(w *write, during lookup) bool {
	if w.acknowledged.IsZero() || !w.acknowledged.Before(during.began) || w.offset < during.startAfter {
		return false
	}
	if l.logs[w.log].isGivenUp(w.offset) {
		return false
	}
	return !w.log.Compacted || slices.ContainsFunc(l.reads, func(read verify.Read) bool {
		return read.Phase == verify.Converged && slices.ContainsFunc(read.Records, func(r verify.Record) bool { return r.ID == w.id })
	})
}
