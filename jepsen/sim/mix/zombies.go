package mix

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/test/framework/must"
)

// staleCause is why a producer's session can no longer write to its transaction.
type staleCause string

const (
	causeFenced    staleCause = "was fenced by a new instance"
	causeBumped    staleCause = "has bumped its epoch"
	causeTimedOut  staleCause = "has timed out"
	causeCommitted staleCause = "has committed"
	causeAborted   staleCause = "has aborted"
)

var staleCauses = []staleCause{causeFenced, causeBumped, causeTimedOut, causeCommitted, causeAborted}

// shortTransactionTimeout is for the transactions that are meant to time out.
const shortTransactionTimeout = 500 * time.Millisecond

// zombieProducer makes its own sessions stale, and then sends every transactional request with them. Transaction number n writes a
// record with the value n, and commits the offset n.
type zombieProducer struct {
	*rawProducer
	group string
	log   partition
	// lastNumber is the number of the latest transaction.
	lastNumber int64
	// sentCommits lists the transactions that may have committed, and acknowledgedCommits those that must have.
	sentCommits, acknowledgedCommits []int64
	// isFaultFree means that no request is lost or delayed, so that only the producer itself can end its transaction.
	isFaultFree bool
}

// runZombies sends stale requests during the faults, and once more for each cause after them.
func (a *actor) runZombies(ctx context.Context) {
	name := "zombie-" + a.name + a.suffix
	t := a.createTopic(ctx, Topic{Name: name, Partitions: 1, Format: PlainJSON, Latency: oneOf(a.random, "", "", "", "bucket")})
	z := &zombieProducer{group: name, log: partition{t, 0}}
	z.rawProducer = a.newRawProducer(name, oneOf(a.random, transactionVersion1, transactionVersion2))
	defer z.close()
	for a.goesOn(500 * time.Millisecond) {
		z.runCycle(ctx, oneOf(a.random, staleCauses...))
	}
	z.transactionalID += "-fault-free" // a delayed InitProducerId must not fence it
	z.isFaultFree = true
	for _, cause := range staleCauses {
		z.runCycle(ctx, cause)
	}
	z.checkRecords(ctx)
}

// runCycle leaves no transaction open, and checks the group's offset.
func (z *zombieProducer) runCycle(ctx context.Context, cause staleCause) {
	if must.Try(func() { z.succeed(ctx, z.makeStale(ctx, cause)) }) != nil {
		z.initialize(ctx)
	}
	offset := z.awaitOffset(ctx, z.group, z.log)
	switch {
	case offset == staleValue:
		z.observer.Fail("a stale producer has committed an offset: group %s", z.group)
	case offset != noOffset && !slices.Contains(z.sentCommits, offset):
		z.observer.Fail("an offset of an open or aborted transaction was fetched: %d, in group %s", offset, z.group)
	case len(z.acknowledgedCommits) > 0 && offset < slices.Max(z.acknowledgedCommits):
		z.observer.Fail("a committed transaction has lost its offsets: %s is at %d after %v", z.group, offset, z.acknowledgedCommits)
	}
}

// makeStale begins a session, makes it stale, and sends the stale requests. The producer is left with the session that follows, if any.
func (z *zombieProducer) makeStale(ctx context.Context, cause staleCause) staleSession {
	timeout := transactionTimeout
	if cause == causeTimedOut {
		timeout = shortTransactionTimeout
	}
	began := time.Now()
	z.producerSession = must.Get(z.initProducerID(ctx, producerSession{}, timeout))
	mayBeIdle := cause == causeFenced || cause == causeBumped
	if !mayBeIdle || z.chance(70) {
		z.fill(ctx)
	}
	stale := staleSession{producerSession: z.producerSession, cause: cause, mayInitialize: true}
	switch cause {
	case causeFenced:
		z.producerSession = must.Get(z.initProducerID(ctx, producerSession{}, timeout))
		stale.mayInitialize = false
	case causeBumped:
		z.producerSession = must.Get(z.initProducerID(ctx, stale.producerSession, timeout))
		stale.mayAbort = z.version == transactionVersion2 && time.Since(began) >= timeout // the timeout may have come first
	case causeTimedOut:
		z.awaitOffset(ctx, z.group, z.log)
		z.producerSession = producerSession{}
		stale.mayAbort = z.version == transactionVersion2
	case causeCommitted, causeAborted:
		stale.mayCommit = cause == causeCommitted
		stale.mayAbort = cause == causeAborted
		must.Do(z.finish(ctx, stale.mayCommit))
		if z.version == transactionVersion1 {
			stale.hasCurrentEpoch = true
			z.producerSession = producerSession{}
		}
	}
	z.sendStaleRequests(ctx, stale)
	return stale
}

// succeed runs a transaction of the next session or of a new instance. The stale session sends its requests before, during and after it.
func (z *zombieProducer) succeed(ctx context.Context, stale staleSession) {
	stale.mayCommit = false
	stale.mayAbort = false
	if !z.isOpen || z.chance(30) {
		z.producerSession = must.Get(z.initProducerID(ctx, producerSession{}, transactionTimeout))
		stale = staleSession{producerSession: stale.producerSession, cause: stale.cause + ", and then " + causeFenced}
		z.sendStaleRequests(ctx, stale)
	}
	stale.hasSuccessor = true
	stale.successorBegan = time.Now()
	z.fill(ctx)
	z.sendStaleRequests(ctx, stale)
	err := z.finish(ctx, z.chance(70))
	if z.isFaultFree && !stale.successorMayHaveTimedOut() && isAnyOf(err, staleRejections...) {
		z.observer.Fail("a stale producer has ended its successor's transaction: EndTxn of %s gets %v", z.transactionalID, err)
	}
	must.Do(err)
	if z.chance(50) {
		stale.mayInitialize = stale.mayInitialize && z.version == transactionVersion1 // version 2 is now two epochs ahead
		z.sendStaleRequests(ctx, stale)
	}
}

// fill opens the next transaction.
func (z *zombieProducer) fill(ctx context.Context) {
	z.lastNumber++
	must.Do(z.produce(ctx, z.log, z.lastNumber))
	must.Do(z.sendOffsets(ctx, z.commitOf(z.lastNumber)))
}

func (z *zombieProducer) commitOf(offset int64) offsetCommit {
	return offsetCommit{membership: nonMember(z.group), topic: z.log.topic, partitions: []int32{z.log.index}, offset: offset}
}

// finish sends EndTxn for the open transaction.
func (z *zombieProducer) finish(ctx context.Context, commit bool) (err error) {
	if commit {
		z.sentCommits = append(z.sentCommits, z.lastNumber)
	}
	z.producerSession, err = z.end(ctx, z.producerSession, commit)
	if commit && err == nil {
		z.acknowledgedCommits = append(z.acknowledgedCommits, z.lastNumber)
	}
	return err
}

// checkRecords demands that the log has no record of a stale request, and that no such request has changed a transaction's outcome.
func (z *zombieProducer) checkRecords(ctx context.Context) {
	if slices.Contains(z.readValues(ctx, z.log, false), fmt.Sprint(staleValue)) {
		z.observer.Fail("a stale producer has written a record: %s", z.log)
	}
	visible := z.readValues(ctx, z.log, true)
	for number := range z.lastNumber + 1 {
		isVisible := slices.Contains(visible, fmt.Sprint(number))
		switch {
		case isVisible && !slices.Contains(z.sentCommits, number):
			z.observer.Fail("a record of an aborted transaction is visible: number %d in %s", number, z.log)
		case !isVisible && slices.Contains(z.acknowledgedCommits, number):
			z.observer.Fail("a committed transaction has lost its record: number %d in %s", number, z.log)
		}
	}
}

// isFatal reports whether err is a Kafka error after which a client does not retry.
func isFatal(err error) bool {
	code, hasCode := errors.AsType[*kerr.Error](err)
	return hasCode && !code.Retriable
}
