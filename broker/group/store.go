package group

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/internal/backoff"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
)

// storing tracks a group's state on its way to the control plane.
type storing struct {
	running bool
	then    []func(code int16) // called when the state as it is now, or a later one, is stored
	failed  bool               // what is stored is older than the group
	outline bool               // what is stored lacks the members' metadata and assignments
	// doubt is the generation of a state that was sent, and whose outcome is unknown. It may still
	// arrive. Where that would do harm, the group must be in a later generation by then.
	doubt int32

	changes []*change // of members, which wait for a write
	bytes   int       // of those
	// sequence is that of the last write, once the group has had the consumer type. The next write names it, so that
	// a late one changes nothing.
	sequence int64
}

// patience is how long the control plane may refuse before clients are told.
const patience = 10 * time.Second

// store sends the group's state to the control plane, in the background. It then calls then, which
// may be nil, with 0 or an error code for clients. The group may have been dropped by that time.
func (g *group) store(then func(code int16)) {
	if g.consumer != nil {
		g.record(&change{}, then)
		return
	}
	if then == nil {
		then = func(int16) {}
	}
	g.storing.then = append(g.storing.then, then)
	g.startStoring()
}

func (g *group) startStoring() {
	if !g.storing.running {
		g.storing.running = true
		g.term.running.Go(func() { g.term.storeAll(g) })
	}
}

// stored is one write on its way: the state of a classic group, or else changes of members.
type stored struct {
	request *ops.PutGroupRequest
	state   *storedGroup // it shares only bytes that never change with the group
	whole   bool         // state fits the request
	then    []func(code int16)
	changes []*change
	ready   chan struct{} // closed when the commits before the changes have an outcome
}

func (s *stored) settle(code int16) {
	for _, then := range s.then {
		then(code)
	}
	for _, c := range s.changes {
		c.settle(code)
	}
}

// storeAll stores the group until nobody asks for it any more, one write at a time.
func (t *term) storeAll(g *group) {
	began, retry := t.now(), 0
	patient := func() bool { return t.now().Sub(began) < patience }
	for s := t.nextStored(g); s != nil; s = t.nextStored(g) {
		t.prepare(g, s)
		answer, err := t.plane.PutGroup(t.ctx, s.request)
		// A write with a sequence is carried out once, so it is sent until its outcome is known.
		for err != nil && s.request.Sequence != 0 && kindOf(err) != never && patient() && t.wait(&retry) {
			answer, err = t.plane.PutGroup(t.ctx, s.request)
		}
		if t.settleStored(g, s, answer, err, patient()) {
			began, retry = t.now(), 0
		} else {
			t.wait(&retry)
		}
	}
}

// prepare encodes a write. That is not done under the lock: it may be megabytes.
func (t *term) prepare(g *group, s *stored) {
	if s.state == nil {
		s.request.MemberStates = memberStates(s.changes)
		select {
		case <-s.ready: // so the new owner of a partition finds how far it was read
		case <-t.ctx.Done():
		}
		return
	}
	if s.request.State, s.whole = t.pack(s.state); !s.whole {
		g.log().Warn("kafka: a consumer group is too large to be stored in full, and will rebalance when its coordinator changes",
			"members", s.request.Members, "limit", t.maxStateBytes())
	}
}

func (t *term) nextStored(g *group) (s *stored) {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := &g.storing
	if g.gone {
		left := stored{then: w.then, changes: w.changes}
		w.then, w.changes = nil, nil
		left.settle(kerr.NotCoordinator.Code)
	} else if g.consumer != nil && len(w.changes) == 0 && g.consumer.mayBeClassic() {
		g.toClassicType()
	}
	switch {
	case len(w.then) > 0:
		s = &stored{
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
	if s.state == nil || w.sequence != 0 {
		t.written = max(t.written, w.sequence) + 1
		s.request.Sequence, s.request.Follows = t.written, w.sequence
	}
	return s
}

// settleStored handles the answer to a write. It returns false if the group's present state is worth another try.
func (t *term) settleStored(g *group, s *stored, answer *ops.PutGroupResponse, err error, patient bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	code := int16(0)
	switch {
	case g.gone:
		code = kerr.NotCoordinator.Code
	case err != nil:
		g.log().Warn("kafka: cannot store the state of a consumer group", "error", err)
		kind := kindOf(err)
		code = told(err)
		if s.request.Sequence != 0 {
			g.drop(code) // its members go on from what is stored
			s.changes, g.storing.changes = append(s.changes, g.storing.changes...), nil
			break
		}
		if kind == unknown {
			g.storing.doubt = s.request.Generation
		}
		if kind != never && patient {
			g.storing.then = append(s.then, g.storing.then...)
			return false
		}
	case answer.Error != ops.None: // it is another's, or a state that was sent before Leave came late: load it again
		code = kerr.NotCoordinator.Code
		g.drop(code)
	default:
		g.storing.outline = s.state != nil && !s.whole
		g.kept, g.storing.sequence = true, s.request.Sequence
		if s.state != nil {
			g.reserved = max(g.reserved, s.state.Reserved)
		}
	}
	g.storing.failed = code != 0
	s.settle(code)
	return true
}

// kind is what an error of the control plane says of a write.
type kind int

const (
	later   kind = iota // nothing was written; another try may help
	never               // nothing was written, nor ever will
	unknown             // it may have been written, or may be still
)

func kindOf(err error) kind {
	switch e, ok := errors.AsType[*ops.Error](err); {
	case !ok || e.Code == ops.OutcomeUnknown:
		return unknown
	case ops.RefusedForNow(e):
		return later
	}
	return never
}

// told is the error code that clients get for an error of the control plane. All of them retry after
// COORDINATOR_NOT_AVAILABLE, and UNKNOWN_SERVER_ERROR ends a consumer: that is only for what no broker could store.
func told(err error) int16 {
	if ops.HasCode(err, ops.InvalidRequest, ops.RequestTooLarge) {
		return kerr.UnknownServerError.Code
	}
	return kerr.CoordinatorNotAvailable.Code
}

var planeBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

// wait backs off, counts the retry, and reports whether the term goes on.
func (t *term) wait(retry *int) bool {
	err := sleep.By(t.ctx, t.config.Clock, planeBackoff.Delay(*retry))
	*retry++
	return err == nil
}
