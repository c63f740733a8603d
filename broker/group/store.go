package group

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/ops"
)

// storing tracks a group's state on its way to the control plane.
type storing struct {
	running bool
	then    []func(code int16) // called when the state as it is now, or a later one, is stored
	failed  bool               // what is stored is older than the group
	// doubt is the generation of a state that was sent, and whose outcome is unknown. It may still
	// arrive. Where that would do harm, the group must be in a later generation by then.
	doubt int32
}

// patience is how long the control plane may refuse before clients are told.
const patience = 10 * time.Second

// store sends the group's state to the control plane, in the background. It then calls then, which
// may be nil, with 0 or an error code for clients. The group may have been dropped by that time.
func (g *group) store(then func(code int16)) {
	if then == nil {
		then = func(int16) {}
	}
	g.storing.then = append(g.storing.then, then)
	if !g.storing.running {
		g.storing.running = true
		g.term.running.Go(func() { g.term.storeAll(g) })
	}
}

func (s *storing) settle(code int16) {
	waiting := s.then
	s.then = nil
	for _, then := range waiting {
		then(code)
	}
}

// stored is one state on its way.
type stored struct {
	request *ops.PutGroupRequest
	state   *storedGroup // it shares only bytes that never change with the group
	then    []func(code int16)
}

// storeAll stores the group until nobody asks for it any more: one state at a time, always the
// present one.
func (t *term) storeAll(g *group) {
	began, pause := t.now(), shortPause
	for {
		s := t.nextStored(g)
		if s == nil {
			return
		}
		var whole bool
		if s.request.State, whole = t.pack(s.state); !whole { // not under the lock: it may be megabytes
			g.log().Warn("kafka: a consumer group is too large to be stored in full, and will rebalance when its coordinator changes",
				"members", s.request.Members, "limit", t.maxStateBytes())
		}
		answer, err := t.plane.PutGroup(t.ctx, s.request)
		if t.settleStored(g, s, answer, err, t.now().Sub(began) < patience) {
			began, pause = t.now(), shortPause
		} else {
			t.wait(&pause)
		}
	}
}

func (t *term) nextStored(g *group) *stored {
	t.mu.Lock()
	defer t.mu.Unlock()
	if g.gone {
		g.storing.settle(kerr.NotCoordinator.Code)
	}
	if len(g.storing.then) == 0 {
		g.storing.running = false
		return nil
	}
	s := &stored{state: g.state(), then: g.storing.then, request: &ops.PutGroupRequest{GroupID: g.id, GroupEpoch: g.epoch, Generation: g.generation,
		ProtocolType: g.protocolType, Members: int32(len(g.members))}}
	g.storing.then = nil
	return s
}

// settleStored handles the answer to a stored state. It returns false if it is worth another try.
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
		if kind == unknown {
			g.storing.doubt = s.request.Generation
		}
		if kind != never && patient {
			g.storing.then = append(s.then, g.storing.then...)
			return false
		}
		code = told(kind)
	case answer.Error != ops.None: // it is another's, or a state that was sent before Leave came late: load it again
		code = kerr.NotCoordinator.Code
		g.drop(code)
	default:
		g.kept, g.reserved = true, max(g.reserved, s.state.Reserved)
	}
	g.storing.failed = code != 0
	for _, then := range s.then {
		then(code)
	}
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

// told is the error code that clients get for it.
func told(k kind) int16 {
	if k == never {
		return kerr.UnknownServerError.Code
	}
	return kerr.CoordinatorNotAvailable.Code
}

const shortPause, longPause = 20 * time.Millisecond, time.Second

// wait waits a little, longer each time, and says whether the term goes on.
func (t *term) wait(pause *time.Duration) bool {
	err := sleep.By(t.ctx, t.config.Clock, *pause)
	*pause = min(2**pause, longPause)
	return err == nil
}
