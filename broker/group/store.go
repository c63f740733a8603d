package group

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// writeState tracks the writes of a group's state to the control plane.
type writeState struct {
	running bool
	then    []func(code int16) // called when the current state, or a later state, is stored
	failed  bool               // the last write failed, so the stored state is outdated
	outline bool               // the stored state omits the members' metadata and assignments
	// uncertainGeneration is the generation of a write whose outcome is unknown, and which may still be applied. Where such a late write
	// would do harm, the group first moves to a later generation.
	uncertainGeneration int32

	changes []*change // the changes that wait for a write
	bytes   int       // the total size of changes
	// sequence is the sequence number of the last write, or 0 if the group has never had the consumer type. The next write is conditional
	// on this number, so that a late write has no effect.
	sequence int64
}

// retryTimeout is how long calls to the control plane are retried before clients get an error.
const retryTimeout = 10 * time.Second

// store writes the group's state to the control plane in the background. The callback named then, which may be nil, is called afterwards,
// with 0 or a Kafka error code. The group may have been dropped by then.
func (g *group) store(then func(code int16)) {
	if g.consumer != nil {
		// The members' changes are already queued. An empty change writes the group's own row, and is stored after those changes.
		g.record(&change{}, then)
		return
	}
	// A callback in writes.then also marks the state as waiting for a write, so a callback is always needed.
	if then == nil {
		then = func(int16) {}
	}
	g.writes.then = append(g.writes.then, then)
	g.startStoring()
}

func (g *group) startStoring() {
	if !g.writes.running {
		g.writes.running = true
		g.term.running.Go(func() { g.term.storeAll(g) })
	}
}

// groupWrite is one write in flight. A write holds either the state of a classic group or changes of members.
type groupWrite struct {
	request *ops.PutGroupRequest
	state   *storedGroup // shares only immutable bytes with the group
	whole   bool         // state fits in the request, and was not reduced to an outline
	then    []func(code int16)
	changes []*change
	ready   chan struct{} // closed when the commits before the changes have an outcome
}

// complete passes the outcome of a write, 0 or a Kafka error code, to all callbacks that wait for the write or for its changes.
func (s *groupWrite) complete(code int16) {
	for _, then := range s.then {
		then(code)
	}
	for _, c := range s.changes {
		c.complete(code)
	}
}

// storeAll performs the group's pending writes, one at a time. If finishWrite returns false, the write was requeued, and is repeated after
// a backoff.
func (t *term) storeAll(g *group) {
	began := t.now()
	retry := 0
	mayRetry := func() bool { return t.now().Sub(began) < retryTimeout }
	for s := t.nextWrite(g); s != nil; s = t.nextWrite(g) {
		t.prepare(g, s)
		reply, err := t.plane.PutGroup(t.ctx, s.request)
		// A write with a sequence number is idempotent, and so is retried until the outcome is known.
		for err != nil && s.request.Sequence != 0 && classifyError(err) != permanentError && mayRetry() && t.backOff(&retry) {
			reply, err = t.plane.PutGroup(t.ctx, s.request)
		}
		if t.finishWrite(g, s, reply, err, mayRetry()) {
			began = t.now()
			retry = 0
		} else {
			t.backOff(&retry)
		}
	}
}

// prepare encodes a write, which holds either the state of a classic group (s.state) or changes of members. For changes, prepare also waits
// for the earlier offset commits. The encoding runs outside the lock, because the state may be several megabytes.
func (t *term) prepare(g *group, s *groupWrite) {
	if s.state == nil {
		s.request.MemberStates = memberStates(s.changes, s.request.Type == ops.ShareGroupType)
		select {
		case <-s.ready: // so that a partition's new owner sees the last committed offset
		case <-t.ctx.Done():
		}
		return
	}
	if s.request.State, s.whole = t.pack(s.state); !s.whole {
		g.log().Warn("kafka: a consumer group is too large to be stored in full, and will rebalance when its coordinator changes",
			"members", s.request.Members, "limit", t.maxStateBytes())
	}
}

// nextWrite returns the group's next write, or nil if nothing is pending. nextWrite also converts a consumer-type group to a classic group
// if only classic members are left, which is safe here because no write is in flight.
func (t *term) nextWrite(g *group) (s *groupWrite) {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := &g.writes
	if g.dropped {
		left := groupWrite{then: w.then, changes: w.changes}
		w.then = nil
		w.changes = nil
		left.complete(kerr.NotCoordinator.Code)
	} else if g.consumer != nil && len(w.changes) == 0 && g.consumer.canBecomeClassic() {
		g.toClassicType()
	}
	switch {
	// w.then holds a callback for each requested write of a classic group's state.
	case len(w.then) > 0:
		s = &groupWrite{
			state: g.state(),
			then:  w.then,
			request: &ops.PutGroupRequest{GroupID: g.id, GroupEpoch: g.epoch, Generation: g.generation,
				ProtocolType: g.protocolType, Members: int32(len(g.members))},
		}
		w.then = nil
	case len(w.changes) > 0:
		s = g.takeChanges()
		s.ready = make(chan struct{})
		g.afterCommits(func() { close(s.ready) })
	default:
		w.running = false
		return nil
	}
	// Once a group has had the consumer type, each write is conditional on the sequence number of the previous write, so that a late write
	// has no effect.
	if s.state == nil || w.sequence != 0 {
		t.written = max(t.written, w.sequence) + 1
		s.request.Sequence = t.written
		s.request.Follows = w.sequence
	}
	return s
}

// finishWrite handles the response to a write. The result is false if the group's current state should be written again, which happens only
// while mayRetry is true.
func (t *term) finishWrite(g *group, s *groupWrite, reply *ops.PutGroupResponse, err error, mayRetry bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	code := int16(0)
	switch {
	case g.dropped:
		code = kerr.NotCoordinator.Code
	case err != nil:
		g.log().Warn("kafka: cannot store the state of a consumer group", "error", err)
		kind := classifyError(err)
		code = clientErrorCode(err)
		// storeAll has already retried a write with a sequence number, so fail this write and all queued changes.
		if s.request.Sequence != 0 {
			g.drop(code) // the next request reloads the group from the stored state
			s.changes = append(s.changes, g.writes.changes...)
			g.writes.changes = nil
			break
		}
		if kind == unknownOutcome {
			// The write may still be applied later, so remember its generation.
			g.writes.uncertainGeneration = s.request.Generation
		}
		if kind != permanentError && mayRetry {
			g.writes.then = append(s.then, g.writes.then...)
			return false
		}
	case reply.Error == ops.GroupIDNotFound: // the group has offsets, and cannot become a share group
		code = kerr.GroupIDNotFound.Code
		g.drop(kerr.NotCoordinator.Code)
	case reply.Error != ops.None: // another broker has the group, or a write from before Leave arrived late: reload
		code = kerr.NotCoordinator.Code
		g.drop(code)
	default:
		g.writes.outline = s.state != nil && !s.whole
		g.persisted = true
		g.writes.sequence = s.request.Sequence
		if s.state != nil {
			// The stored state lets this coordinator issue generations up to Reserved.
			g.reserved = max(g.reserved, s.state.Reserved)
		}
	}
	g.writes.failed = code != 0
	s.complete(code)
	return true
}

// errorKind classifies a control plane error by the consequence for a write.
type errorKind int

const (
	retriableError errorKind = iota // nothing was written, and a retry may succeed
	permanentError                  // nothing was written, and a retry would fail too
	unknownOutcome                  // the write may have been applied, or may still be applied
)

// classifyError determines whether a failed write may have been applied, and if not, whether a retry can succeed. An error that is not a
// response of the control plane, such as a timeout, leaves the outcome unknown.
func classifyError(err error) errorKind {
	switch e, ok := errors.AsType[*ops.Error](err); {
	case !ok || e.Code == ops.OutcomeUnknown:
		return unknownOutcome
	case ops.RefusedForNow(e):
		return retriableError
	}
	return permanentError
}

// clientErrorCode maps a control plane error to a Kafka error code. All clients retry after COORDINATOR_NOT_AVAILABLE. UNKNOWN_SERVER_ERROR
// is fatal to a consumer, and so is returned only for a request that no broker could store.
func clientErrorCode(err error) int16 {
	if ops.HasCode(err, ops.InvalidRequest, ops.RequestTooLarge) {
		return kerr.UnknownServerError.Code
	}
	return kerr.CoordinatorNotAvailable.Code
}

var planeBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

// backOff sleeps before a retry, and increments retry. The result is false if the term has ended.
func (t *term) backOff(retry *int) bool {
	err := sleep.By(t.ctx, t.config.Clock, planeBackoff.Delay(*retry))
	*retry++
	return err == nil
}
