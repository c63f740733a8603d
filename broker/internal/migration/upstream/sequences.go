package upstream

import (
	"math"
	"sync"
	"time"

	"github.com/cpnode/cpnode/ops"
)

const (
	// inFlightTime is how long after a failure a producer's later batches count as sent without knowledge of it. They
	// cannot be rejected for ever, because another broker may have taken the one that failed.
	inFlightTime = 2 * time.Second
	// maxProducers bounds each of the two generations of producers that are remembered.
	maxProducers = 100_000
	noSequence   = -1
)

// sequences decides which batches of idempotent producers may be sent. Kafka lets an unknown producer begin at any
// sequence, and then rejects the earlier ones for good. So a batch is sent only when those before it are settled.
type sequences struct {
	// mu guards both generations of producers, and their states. No other lock of this package is taken while it is held.
	mu            sync.Mutex
	recent, older map[producerKey]*producerState
}

type producerKey struct {
	log   ops.LogRef
	id    int64
	epoch int16
}

type producerState struct {
	next     int32 // after the latest batch that the source accepted from this broker
	rejected int32 // the sequence that was rejected once for not following that
	failed   int32 // the lowest sequence that got an error lately
	failedAt time.Time
}

// ahead reports whether a comes after b. Sequences wrap around, so ahead is the nearer half.
func ahead(a, b int32) bool {
	distance := (a - b) & math.MaxInt32
	return distance > 0 && distance <= math.MaxInt32/2
}

// update calls fn with the state of the batch's producer, unless that is not idempotent.
func (s *sequences) update(b *batch, fn func(p *producerState, sequence int32)) {
	key := producerKey{b.Log, b.Records.ProducerID(), b.Records.ProducerEpoch()}
	if key.id < 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.recent[key]
	if p == nil {
		if p = s.older[key]; p == nil {
			p = &producerState{next: noSequence, rejected: noSequence}
		}
		if s.recent == nil || len(s.recent) >= maxProducers {
			s.older = s.recent
			s.recent = map[producerKey]*producerState{}
		}
		s.recent[key] = p
	}
	fn(p, b.Records.Sequence())
}

// admit reports whether a batch may be sent. It rejects a batch behind one that failed. It also rejects, once, a batch whose
// predecessors may be in flight at another broker: clients repeat a batch only when those before it are settled.
func (s *sequences) admit(b *batch) bool {
	admitted := true
	s.update(b, func(p *producerState, sequence int32) {
		follows := sequence == 0 || (p.next != noSequence && !ahead(sequence, p.next))
		switch {
		case p.followsFailure(b):
			admitted = false
		case !follows && sequence != p.rejected:
			admitted = false
			p.rejected = sequence
			p.failed = sequence
			p.failedAt = time.Now()
		}
	})
	return admitted
}

// followsFailure reports whether a batch was probably sent before its producer learned that an earlier one has failed.
func (p *producerState) followsFailure(b *batch) bool {
	return ahead(b.Records.Sequence(), p.failed) && b.received.Before(p.failedAt.Add(inFlightTime))
}

// failed records that a batch has got an error.
func (s *sequences) failed(b *batch) {
	s.update(b, func(p *producerState, sequence int32) {
		if !p.followsFailure(b) {
			p.failed = sequence
			p.failedAt = time.Now()
		}
	})
}

// accepted records that the source has appended a batch.
func (s *sequences) accepted(b *batch) {
	s.update(b, func(p *producerState, sequence int32) {
		if next := (sequence + b.Records.Count()) & math.MaxInt32; p.next == noSequence || ahead(next, p.next) {
			p.next = next
		}
		if !ahead(p.failed, sequence) {
			p.failedAt = time.Time{}
		}
	})
}
