package mix

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/test/framework/must"
)

// A scan reads a log with single fetches at one broker. Unlike a consumer, it shows how far a response without records has got.

const (
	// smallFetches are sent before a scan asks for fullFetch bytes at a time.
	smallFetches = 6
	fullFetch    = 1 << 20
)

func isolation(isCommitted bool) kgo.IsolationLevel {
	if isCommitted {
		return kgo.ReadCommitted()
	}
	return kgo.ReadUncommitted()
}

func isolationLevel(isCommitted bool) int8 {
	if isCommitted {
		return 1
	}
	return 0
}

// keepScanning begins at the start of a log, or anywhere, which is mostly inside a batch or a gap.
func (a *actor) keepScanning(ctx context.Context) {
	for a.goesOn(200 * time.Millisecond) {
		p := a.anyPartition()
		from := a.random.Int64N(a.ledger.endOf(p) + 1)
		if a.chance(25) {
			from = 0
		}
		read := a.newRead(p, from, a.chance(50))
		_ = attempt(ctx, func(ctx context.Context) { a.scan(ctx, a.anyBroker(), p, &read) }) // what it has got is checked
		a.ledger.addRead(p, read)
	}
}

func (a *actor) newRead(p partition, from int64, isCommitted bool) verify.Read {
	return verify.Read{Log: p.String(), Reader: a.name, Committed: isCommitted, From: from, Next: from, Begin: time.Now()}
}

// scan goes on with a read up to where the log ended at the first response. It fails if it gets no further before that.
func (a *actor) scan(ctx context.Context, at *kgo.Broker, p partition, read *verify.Read) {
	maxBytes := oneOf[int32](a.random, 1, 600, 4<<10, fullFetch)
	end := a.fetch(ctx, at, p, read, maxBytes)
	for fetches := 1; read.Next < end; fetches++ {
		if fetches == smallFetches {
			maxBytes = fullFetch
		}
		before := read.Next
		a.fetch(ctx, at, p, read, maxBytes)
		must.Hold(read.Next > before, "a fetch of %s gets nothing at offset %d, and the log ends at %d", p, before, end)
	}
}

// fetchRequest returns a request for one partition that does not wait.
func fetchRequest(p partition, offset int64, isCommitted bool, maxBytes int32) *kmsg.FetchRequest {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition = p.index
	asked.FetchOffset = offset
	asked.PartitionMaxBytes = maxBytes
	request := kmsg.NewPtrFetchRequest()
	request.IsolationLevel = isolationLevel(isCommitted)
	request.Topics = []kmsg.FetchRequestTopic{{Topic: p.Name, TopicID: p.id, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	return request
}

// onlyPartition returns the result of a fetchRequest.
func onlyPartition(response *kmsg.FetchResponse) *kmsg.FetchResponseTopicPartition {
	must.Hold(len(response.Topics) > 0, "the response has no partition: %v", kerr.ErrorForCode(response.ErrorCode))
	return &response.Topics[0].Partitions[0]
}

// fetch adds one response to a read, and returns where the broker says that the log ends.
func (a *actor) fetch(ctx context.Context, at *kgo.Broker, p partition, read *verify.Read, maxBytes int32) (end int64) {
	result := onlyPartition(must.Get(fetchRequest(p, read.Next, read.Committed, maxBytes).RequestWith(ctx, at)))
	options := kgo.ProcessFetchPartitionOpts{Offset: read.Next, IsolationLevel: isolation(read.Committed)}
	fetched, next := kgo.ProcessFetchPartition(options, result, kgo.DefaultDecompressor(), nil)
	if errors.Is(fetched.Err, kerr.OffsetOutOfRange) {
		return a.skipToStart(ctx, p, read)
	}
	if fetched.Err != nil && result.ErrorCode == 0 {
		a.observer.Fail("a response cannot be decoded: %s from offset %d: %v", p, read.Next, fetched.Err)
	}
	must.Do(fetched.Err)
	a.ledger.take(read, p, &fetched)
	read.Next = next
	if !read.Committed {
		return fetched.HighWatermark
	}
	if fetched.LastStableOffset < fetched.HighWatermark {
		a.observer.Reach(openTransaction)
	}
	return fetched.LastStableOffset
}

// skipToStart follows OFFSET_OUT_OF_RANGE, which would make a consumer skip or repeat records if it were wrong.
func (a *actor) skipToStart(ctx context.Context, p partition, read *verify.Read) (end int64) {
	start := a.listStart(ctx, p)
	if start <= read.Next {
		a.observer.Fail("an offset of the log is out of range: %d of %s, which starts at %d", read.Next, p, start)
	}
	a.observer.Reach(overtakenReader)
	read.LogStart = max(read.LogStart, start)
	read.Next = max(read.Next, start)
	return a.listEnd(ctx, p, read.Committed)
}

// scanUntil reads a whole log again and again, until check accepts a read. An interrupted read goes on where it was, because small
// fetches of a long log take more than one attempt.
func (a *actor) scanUntil(ctx context.Context, what string, p partition, isCommitted bool, check func(context.Context, verify.Read)) {
	read := a.newRead(p, 0, isCommitted)
	insist(ctx, what, func(ctx context.Context) {
		a.scan(ctx, a.anyBroker(), p, &read)
		defer func() { read = a.newRead(p, 0, isCommitted) }()
		check(ctx, read)
	})
}

// readWhole reads a log that nobody writes to.
func (a *actor) readWhole(ctx context.Context, p partition, isCommitted bool, phase verify.Phase) verify.Read {
	read := a.newRead(p, 0, isCommitted)
	insist(ctx, "a whole read of "+p.String(), func(ctx context.Context) {
		end := a.listEnd(ctx, p, false)
		a.scan(ctx, a.anyBroker(), p, &read)
		must.Hold(read.Next >= end, "it stops at %d, before %d", read.Next, end)
	})
	read.Phase = phase
	a.ledger.addRead(p, read)
	return read
}

// readFinal reads all logs once the transactions have ended. The witness then tells which of them have committed.
func (a *actor) readFinal(ctx context.Context) {
	all := append(partitionsOf(a.witness), partitionsOf(a.shared...)...)
	for _, p := range all {
		insist(ctx, "the end of the transactions in "+p.String(), func(ctx context.Context) {
			stable := a.listEnd(ctx, p, true)
			end := a.listEnd(ctx, p, false)
			must.Hold(stable == end, "it is stable up to %d of %d", stable, end)
		})
	}
	for _, p := range all {
		committed := a.readWhole(ctx, p, true, verify.Final)
		if p.topic == a.witness {
			a.ledger.takeWitness(committed)
		}
		a.ledger.checkEnd(p, a.readWhole(ctx, p, false, verify.Final).Next)
	}
}

// takeWitness marks the transactions of a read as committed.
func (l *ledger) takeWitness(read verify.Read) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, record := range read.Records {
		if t := l.writes[record.ID].transaction; !t.isCommitted && !t.commitSent.IsZero() {
			t.isCommitted = true
			l.observer.Reach(unknownCommit)
		}
	}
}
