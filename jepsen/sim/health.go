package sim

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	sampleEvery = 500 * time.Millisecond
	// returnWithin covers the rounds that a broker needs after a fault, and its probation.
	returnWithin = 30 * time.Second
)

// sampler records what an operator would see.
type sampler struct {
	mu      sync.Mutex
	samples []verify.Sample
}

func (l *kafkaLoad) startSampler(ctx context.Context) {
	l.sampler = &sampler{}
	l.living.Go(func() {
		for sleep.For(ctx, sampleEvery) == nil {
			s := l.sample(ctx)
			l.sampler.mu.Lock()
			l.sampler.samples = append(l.sampler.samples, s)
			l.sampler.mu.Unlock()
		}
	})
}

// sample lists the brokers that the leader has in service, as Metadata does. It lists none during an election.
func (l *kafkaLoad) sample(ctx context.Context) verify.Sample {
	s := verify.Sample{At: time.Duration(l.recorder.Now()), RecoveryPoint: l.bucket.RecoveryPoint()}
	leader := l.leader()
	if leader == nil {
		return s
	}
	s.RaftLeader = leader.name
	listed := []string{}
	err := must.Try(func() {
		must.Do(leader.up().view(ctx, func(tx *store.ReadTx) error {
			return tx.Brokers(func(_ int32, b *store.Broker) bool {
				if !b.Fenced {
					listed = append(listed, b.NodeID)
				}
				return true
			})
		}))
	})
	if err == nil {
		s.Listed = listed
	}
	return s
}

// expectHealth adds to the episode of a scenario's only fault which brokers may leave, and whether the archive must go on.
func (l *kafkaLoad) expectHealth(e *verify.Episode, d disturbance) {
	l.sampler.mu.Lock()
	defer l.sampler.mu.Unlock()
	e.Samples = slices.Clone(l.sampler.samples)
	e.Brokers = names(l.allMachines())
	e.Victims = d.victims
	e.Want.Reaction = verify.MayWithdraw
	if d.Node == All {
		e.Want.Reaction = verify.NothingMoves
		e.Want.NoArchive = !d.sparesUploads()
	}
}

// sparesUploads reports whether a segment of the archive still gets through in time.
func (f Fault) sparesUploads() bool {
	const mildPercentage = 20
	switch f.Kind {
	case BucketDenies, BucketLags, BucketSlow:
		return true
	case BucketFails, BucketBusy:
		return f.Arg <= mildPercentage
	}
	return false
}
