package sim

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/test/must"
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
			s := l.sample()
			l.sampler.mu.Lock()
			l.sampler.samples = append(l.sampler.samples, s)
			l.sampler.mu.Unlock()
		}
	})
}

func (l *kafkaLoad) sample() verify.Sample {
	s := verify.Sample{At: time.Duration(l.recorder.Now()), Listed: []string{}, RecoveryPoint: l.bucket.RecoveryPoint()}
	for _, m := range l.allMachines() {
		if must.Try(m.ready) == nil {
			s.Listed = append(s.Listed, m.name)
		}
	}
	if leader := l.leader(); leader != nil {
		s.RaftLeader = leader.name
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
