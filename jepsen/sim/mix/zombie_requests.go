package mix

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// staleValue is the record and the offset of every stale request. No transaction has that number.
const staleValue int64 = 1 << 40

// staleRejections are the errors that tell a producer that its session or its transaction has ended.
var staleRejections = []error{
	kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidTxnState, kerr.InvalidProducerIDMapping, kerr.TransactionAbortable,
}

// staleSession is a session whose transaction has ended. All its requests must be rejected, except those that its fields allow.
type staleSession struct {
	producerSession
	cause staleCause
	// mayInitialize allows InitProducerId with the session's id and epoch (KIP-360), as long as no other instance has begun.
	mayInitialize bool
	// mayCommit and mayAbort allow an EndTxn that repeats the transaction's outcome.
	mayCommit, mayAbort bool
	// hasCurrentEpoch is true after an EndTxn of version 1. The requests that would open a transaction or bump the epoch are skipped.
	hasCurrentEpoch bool
	// hasSuccessor is true once the next session has begun a transaction, at the time successorBegan.
	hasSuccessor   bool
	successorBegan time.Time
}

// successorMayHaveTimedOut reports whether the next session's transaction has lasted as long as its timeout. A timeout bumps the epoch
// again, after which the stale session is too old to recover.
func (s staleSession) successorMayHaveTimedOut() bool {
	return s.hasSuccessor && time.Since(s.successorBegan) >= transactionTimeout
}

// staleRequest is one request of a stale session.
type staleRequest struct {
	name                  string
	isSkipped, maySucceed bool
	send                  func() error
}

// sendStaleRequests sends every request that a transactional producer has, in a random order.
func (z *zombieProducer) sendStaleRequests(ctx context.Context, stale staleSession) {
	requests := z.staleRequests(ctx, stale)
	z.random.Shuffle(len(requests), func(a, b int) { requests[a], requests[b] = requests[b], requests[a] })
	for _, r := range requests {
		if r.isSkipped {
			continue
		}
		err := r.send()
		isRejected := isAnyOf(err, staleRejections...)
		switch {
		case err == nil && !r.maySucceed:
			z.observer.Fail("a stale producer's request is accepted: %s with epoch %d of %s (transaction version %d), which %s",
				r.name, stale.epoch, z.transactionalID, z.version, stale.cause)
		case z.isFaultFree && isRejected && r.maySucceed && !stale.successorMayHaveTimedOut():
			z.observer.Fail("a producer cannot repeat or recover: %s of %s (transaction version %d), which %s, gets %v",
				r.name, z.transactionalID, z.version, stale.cause, err)
		case z.isFaultFree && !isRejected && isFatal(err):
			z.observer.Fail("a stale producer gets the wrong error: %s of %s, which %s, gets %v",
				r.name, z.transactionalID, stale.cause, err)
		case isRejected && rejectedZombies[stale.cause] != "":
			z.observer.Reach(rejectedZombies[stale.cause])
		}
	}
}

func (z *zombieProducer) staleRequests(ctx context.Context, stale staleSession) []staleRequest {
	zombie := &rawProducer{actor: z.actor, transactionalID: z.transactionalID, version: z.version, producerSession: stale.producerSession}
	skipsAdds := z.version == transactionVersion2 || stale.hasCurrentEpoch
	end := func(commit bool) error {
		_, err := zombie.end(ctx, stale.producerSession, commit)
		return err
	}
	return []staleRequest{
		{"InitProducerId", stale.hasCurrentEpoch, stale.mayInitialize, func() error { return z.initializeStale(ctx, stale) }},
		{"AddPartitionsToTxn", skipsAdds, false, func() error { return zombie.addPartition(ctx, z.log) }},
		{"AddOffsetsToTxn", skipsAdds, false, func() error { return zombie.addGroup(ctx, z.group) }},
		{"Produce", false, false, func() error { return zombie.sendRecord(ctx, z.log, staleValue) }},
		{"TxnOffsetCommit", false, false, func() error { return zombie.sendTxnOffsetCommit(ctx, z.commitOf(staleValue)) }},
		{"EndTxn(commit)", false, stale.mayCommit, func() error { return end(true) }},
		{"EndTxn(abort)", false, stale.mayAbort, func() error { return end(false) }},
	}
}

// initializeStale sends InitProducerId with a stale id and epoch. Where that is allowed, it is a retry, and must not bump the epoch again.
func (z *zombieProducer) initializeStale(ctx context.Context, stale staleSession) error {
	got, err := z.initProducerID(ctx, stale.producerSession, transactionTimeout)
	isCurrent := got.id == z.id && got.epoch == z.epoch
	switch {
	case isAnyOf(err, staleRejections...):
		z.observer.Reach(rejectedReinitialization)
	case err == nil && stale.mayInitialize && z.isOpen && !isCurrent:
		z.observer.Fail("a repeated InitProducerId gets another epoch: %d instead of %d, for %s", got.epoch, z.epoch, z.transactionalID)
	}
	return err
}
