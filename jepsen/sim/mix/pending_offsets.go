package mix

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/test/framework/must"
)

// processor is an exactly-once application whose transaction number n writes a record with the value n, and commits the offset n in two
// partitions. Only transactions commit to the first partition, so its offset shows their outcomes. The second also gets plain commits.
type processor struct {
	*rawProducer
	group          string
	log, contested partition
	transactions   []*offsetTransaction
	// history is that of the contested partition. Plain commits take numbers from it too.
	history commitHistory
}

// offsetTransaction is one transaction of a processor. A time is zero until its event has happened.
type offsetTransaction struct {
	number int64
	// pendingAt is when its offsets were acknowledged, and resolvedAt when a fetch of stable offsets showed its outcome.
	pendingAt, commitSentAt, resolvedAt time.Time
	// promisesCommit and promisesAbort are what the responses to its producer imply.
	promisesCommit, promisesAbort bool
	isCommitted                   bool
	// isTimeoutInferred means that promisesAbort rests on a fetch of stable offsets, which succeeds only once the transaction has ended.
	isTimeoutInferred bool
}

// fetchedOffset is a successful OffsetFetch of the first partition.
type fetchedOffset struct {
	offsetFetch
	offset       int64
	began, ended time.Time
}

// fetchPendingOffsets runs transactions with offsets, while another client fetches those offsets.
func (a *actor) fetchPendingOffsets(ctx context.Context) {
	name := a.name + a.suffix
	t := a.createTopic(ctx, Topic{Name: name, Partitions: 2, Format: PlainJSON, Latency: oneOf(a.random, "", "", "bucket")})
	p := &processor{group: name, log: partition{t, 0}, contested: partition{t, 1}}
	p.rawProducer = a.newRawProducer(name, oneOf(a.random, transactionVersion1, transactionVersion2))
	defer p.close()
	var fetches []fetchedOffset
	var fetcher sync.WaitGroup
	defer fetcher.Wait()
	a.fork(a.name).run(&fetcher, func(f *actor, ctx context.Context) { fetches = f.keepFetchingOffsets(ctx, name, p.log) })
	for a.goesOn(50 * time.Millisecond) {
		p.runTransaction(ctx)
	}
	fetcher.Wait()
	for _, fetched := range fetches {
		if err := checkFetchedOffset(p.transactions, fetched); err != nil {
			a.observer.Fail("%v, in group %s", err, name)
		}
	}
	p.checkRecords(ctx)
}

// keepFetchingOffsets fetches in both layouts of OffsetFetch, and sometimes from a broker that is not the coordinator.
func (a *actor) keepFetchingOffsets(ctx context.Context, group string, p partition) (fetches []fetchedOffset) {
	old := a.newRawProducer(group, transactionVersion1) // for its client, whose versions are older
	defer old.close()
	routes := []*route{{actor: a, group: group}, {actor: old.actor, group: group}}
	for a.goesOn(40 * time.Millisecond) {
		r := oneOf(a.random, routes...)
		if a.chance(5) {
			r.coordinator = r.actor.anyBroker()
		}
		f := fetchedOffset{group: group, log: p, requireStable: a.chance(75), asksForAll: a.chance(30)}
		f.began = time.Now()
		err := attempt(ctx, func(ctx context.Context) { f.offset = a.fetchOffset(ctx, r, f.offsetFetch) })
		f.ended = time.Now()
		switch {
		case err == nil:
			fetches = append(fetches, f)
		case !errors.Is(err, kerr.UnstableOffsetCommit):
			r.note(err)
		case f.requireStable:
			a.observer.Reach(unstableOffset)
		default:
			a.observer.Fail("a fetch that accepts unstable offsets gets %v, in group %s", err, group)
		}
	}
	return fetches
}

// checkFetchedOffset returns an error unless the transactions, which have all ended, explain a fetched offset.
func checkFetchedOffset(transactions []*offsetTransaction, f fetchedOffset) error {
	isVisible := func(t *offsetTransaction) bool {
		return t.number == f.offset && t.isCommitted && !t.commitSentAt.After(f.ended)
	}
	if f.offset != noOffset && !slices.ContainsFunc(transactions, isVisible) {
		return fmt.Errorf("an offset of an open or aborted transaction was fetched: %d", f.offset)
	}
	// A response for all topics omits a partition that has only pending offsets.
	showsPending := f.requireStable && (f.offset != noOffset || !f.asksForAll)
	for _, t := range transactions {
		switch {
		case !t.isCommitted || t.number <= f.offset:
		case t.resolvedAt.Before(f.began):
			return fmt.Errorf("the offset of a committed transaction is lost: %d was fetched after %d", f.offset, t.number)
		case showsPending && t.pendingAt.Before(f.began):
			return fmt.Errorf("a stable offset was fetched while a later one was pending: %d instead of %d", f.offset, t.number)
		}
	}
	return nil
}

// runTransaction returns when the outcome of a transaction is known.
func (p *processor) runTransaction(ctx context.Context) {
	if !p.isOpen {
		p.initialize(ctx)
	}
	t := &offsetTransaction{number: p.history.begin()}
	p.transactions = append(p.transactions, t)
	if p.fill(ctx, t) == nil {
		if p.chance(25) {
			p.commitPlain(ctx)
		}
		must.Sleep(ctx, p.upTo(300*time.Millisecond))
		p.finish(ctx, t)
	} else {
		p.isOpen = false
	}
	if !p.isOpen { // a request without a response must not join the next transaction
		p.initialize(ctx)
	}
	p.resolve(ctx, t)
}

// fill sends the record and the offsets of a transaction, in either order.
func (p *processor) fill(ctx context.Context, t *offsetTransaction) error {
	steps := []func() error{
		func() error { return p.produce(ctx, p.log, t.number) },
		func() error {
			commit := offsetCommit{membership: nonMember(p.group), topic: p.log.topic, partitions: p.log.indexes(), offset: t.number}
			err := p.sendOffsets(ctx, commit)
			t.pendingAt = time.Now()
			return err
		},
	}
	if p.chance(50) {
		slices.Reverse(steps)
	}
	if err := steps[0](); err != nil {
		return err
	}
	return steps[1]()
}

// commitPlain commits outside the open transaction. That commit is the later one, so it must outlast the transaction's.
func (p *processor) commitPlain(ctx context.Context) {
	commit := offsetCommit{membership: nonMember(p.group), topic: p.log.topic, partitions: []int32{p.contested.index}}
	commit.offset = p.history.begin()
	p.history.end(commit.offset, outcomeOf(sendCommit(ctx, &route{actor: p.actor, group: p.group}, commit)))
}

// finish ends a transaction in one of the ways in which a producer can.
func (p *processor) finish(ctx context.Context, t *offsetTransaction) {
	session := p.producerSession
	switch n := p.random.IntN(100); {
	case n < 45:
		p.producerSession = p.sendEnd(ctx, t, session, true)
	case n < 60:
		p.producerSession = p.sendEnd(ctx, t, session, false)
	case n < 70: // a successor fences the producer, and opens a transaction that the producer's commit must not end
		p.initialize(ctx)
		t.promisesAbort = true
		if p.chance(50) {
			_ = p.produce(ctx, p.log, t.number) // checkRecords finds the record if it is committed
		}
		p.sendEnd(ctx, t, session, true)
		p.isOpen = false
	case n < 73: // the timeout alone must remove the pending offsets
		_ = sleep.For(p.busy, transactionTimeout)
		p.awaitOffset(ctx, p.group, p.log)
		t.promisesAbort = true
		t.isTimeoutInferred = true
		p.sendEnd(ctx, t, session, true)
		p.isOpen = false
	default:
		p.endWithUnknownOutcome(ctx, t, session)
	}
}

// endWithUnknownOutcome abandons an EndTxn, and follows it with the same or the opposite one, in some cases after a successor has begun.
func (p *processor) endWithUnknownOutcome(ctx context.Context, t *offsetTransaction, session producerSession) {
	abandoned, cancel := p.abandonSoon(ctx)
	defer cancel()
	p.sendEnd(abandoned, t, session, p.chance(75))
	isUnknown := !t.promisesCommit && !t.promisesAbort
	if p.chance(30) {
		p.initialize(ctx)
	}
	if next := p.sendEnd(ctx, t, session, p.chance(50)); !next.isOpen && isUnknown {
		p.observer.Reach(failedAfterUnknownEnd)
	}
	p.isOpen = false
}

// sendEnd sends EndTxn, and records what the response promises. After an error it returns no session.
func (p *processor) sendEnd(ctx context.Context, t *offsetTransaction, session producerSession, commit bool) producerSession {
	isFirstCommit := commit && t.commitSentAt.IsZero()
	if isFirstCommit {
		t.commitSentAt = time.Now()
	}
	next, err := p.end(ctx, session, commit)
	isRejected := isAnyOf(err, kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidTxnState, kerr.InvalidProducerIDMapping)
	switch {
	case err == nil && commit:
		t.promisesCommit = true
	case err == nil, isRejected && isFirstCommit:
		t.promisesAbort = true
	}
	return next
}

// resolve learns the outcome of a transaction that has ended, and compares it with the responses.
func (p *processor) resolve(ctx context.Context, t *offsetTransaction) {
	fetched := fetchedOffset{requireStable: true, began: time.Now()}
	fetched.offset = p.awaitOffset(ctx, p.group, p.log)
	fetched.ended = time.Now()
	t.resolvedAt = fetched.ended
	t.isCommitted = fetched.offset == t.number
	switch err := checkFetchedOffset(p.transactions, fetched); {
	case t.isCommitted && t.commitSentAt.IsZero():
		p.observer.Fail("a transaction has committed its offsets without an EndTxn that commits: number %d of %s", t.number, p.group)
	case t.isCommitted && t.promisesAbort && t.isTimeoutInferred:
		p.observer.Fail("a fetch with RequireStable has returned an old offset while a transaction was open, or that transaction has "+
			"committed after its timeout: number %d of %s, whose offsets were pending since %s",
			t.number, p.group, t.pendingAt.Format(time.StampMilli))
	case t.isCommitted && t.promisesAbort:
		p.observer.Fail("an aborted transaction has committed its offsets: number %d of %s, whose commit was sent at %s",
			t.number, p.group, t.commitSentAt.Format(time.StampMilli))
	case !t.isCommitted && t.promisesCommit:
		p.observer.Fail("a committed transaction has lost its offsets: number %d of %s, which is at %d", t.number, p.group, fetched.offset)
	case err != nil:
		p.observer.Fail("%v, in group %s", err, p.group)
	}
	outcome := commitRejected
	if t.isCommitted {
		outcome = commitAcknowledged
	}
	p.history.end(t.number, outcome)
	p.checkHistory(&p.history, p.group, p.awaitOffset(ctx, p.group, p.contested))
}

// checkRecords demands that a read_committed consumer gets the records of exactly those transactions whose offsets were committed.
func (p *processor) checkRecords(ctx context.Context) {
	var want []string
	for _, t := range p.transactions {
		if t.isCommitted {
			want = append(want, fmt.Sprint(t.number))
		}
	}
	if got := p.readValues(ctx, p.log, true); !slices.Equal(got, want) {
		p.observer.Fail("records and offsets of transactions differ: %s has the records %v, and the offsets %v", p.group, got, want)
	}
}

// readValues returns the values of a partition whose records are not in the ledger, and whose transactions have ended.
func (a *actor) readValues(ctx context.Context, p partition, isCommitted bool) (values []string) {
	insist(ctx, "the records of "+p.String(), func(ctx context.Context) {
		values = nil
		for next, end := int64(0), a.listEnd(ctx, p, false); next < end; {
			response := must.Get(fetchRequest(p, next, isCommitted, fullFetch).RequestWith(ctx, a.anyBroker()))
			options := kgo.ProcessFetchPartitionOpts{Offset: next, IsolationLevel: isolation(isCommitted)}
			fetched, after := kgo.ProcessFetchPartition(options, onlyPartition(response), kgo.DefaultDecompressor(), nil)
			must.Hold(fetched.Err == nil && after > next, "a fetch gets nothing at offset %d of %d: %v", next, end, fetched.Err)
			for _, r := range fetched.Records {
				values = append(values, string(r.Value))
			}
			next = after
		}
	})
	return values
}
