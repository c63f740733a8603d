package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/backoff"
	"github.com/cpnode/cpnode/ops"
)

// retryBackoff spaces the attempts of a call, a watch or a feed.
var retryBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

// defaultSilence is how long a node may say nothing before another one is asked as well: a frozen node
// takes a request and never answers. It is a small part of a broker's session.
const defaultSilence = time.Second

// maxDoubled calls of a client ask more than one node at a time: a cluster that is merely slow
// must not get all of its load twice. The others look again after doubledLook.
const (
	maxDoubled  = 16
	doubledLook = 50 * time.Millisecond
)

// retries are the attempts of one call. Where it may be repeated, each endpoint can have one at a
// time, and the first answer counts.
type retries struct {
	client *Client
	call   *call
	began  time.Time

	asked   []time.Time // by endpoint: since when an attempt is under way, else zero
	open    int         // how many are
	last    int         // endpoint of the one that began last
	doubled bool        // counted among the client's doubled calls
	ended   chan outcome
	// unknown is the latest attempt that may have taken effect. A later one that
	// was refused does not undo it.
	unknown error
	// answered is the latest error of an endpoint that was reached, and may still be.
	// That another one was not says less.
	answered   error
	answeredBy int // endpoint
	failed     error
	refused    refusals
}

// outcome is how an attempt ended.
type outcome struct {
	endpoint int
	answer   any
	info     Info
	err      error
}

// run tries until an attempt is answered, or may not be repeated, or time is up.
func (r *retries) run(ctx context.Context) (any, Info, error) {
	if err := ctx.Err(); err != nil {
		return nil, Info{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer r.settle()
	endpoints := len(r.client.config.Endpoints)
	r.asked = make([]time.Time, endpoints)
	r.ended = make(chan outcome, endpoints)
	r.begin(ctx, r.client.route.first(r.call.stale))
	next := time.NewTimer(r.client.silence)
	retry := 0
	defer next.Stop()
	for {
		select {
		case o := <-r.ended:
			if r.unknown != nil && rejectsOffsets(o.answer) {
				return nil, o.info, r.unknown
			}
			if o.err == nil {
				return o.answer, o.info, nil
			}
			r.note(&o)
			again := !r.refused.all(o.endpoint, endpoints, o.err) && r.again(o.err)
			// A node that never took the request may have used up the time, as a frozen one does in the TLS handshake.
			// Nothing was sent yet, so each of the other nodes is still asked once.
			untried := unreached(o.err) && r.unknown == nil && retry < endpoints-1 && r.client.config.RetryFor > 0
			if again && ctx.Err() == nil && (untried || r.inTime(retryBackoff.Ceiling(retry))) {
				next.Reset(retryBackoff.Delay(retry))
				retry++
			} else if !again || r.open == 0 {
				return nil, o.info, r.giveUp(endedBy(ctx, cmp.Or(r.answered, r.refused.last, o.err)))
			}
		case <-next.C:
			if r.wasSuspended() {
				return nil, Info{}, r.giveUp(unansweredError(r.call, errors.New("the clock has jumped past the time for retries")))
			}
			next.Reset(r.another(ctx))
		case <-r.resting(ctx):
			return nil, Info{}, r.giveUp(endedBy(ctx, cmp.Or(r.answered, r.refused.last, r.failed)))
		}
	}
}

// begin asks an endpoint that is not being asked.
func (r *retries) begin(ctx context.Context, endpoint int) {
	r.last = endpoint
	r.asked[endpoint] = time.Now()
	r.open++
	ask := r.client.ask
	if r.client.pin != nil && !r.repeatable() { // only the writes of a Remote are rejected when they are delayed
		ask = r.client.attemptUnlessCutOff
	}
	go func() {
		answer, info, err := ask(ctx, endpoint, r.call)
		r.ended <- outcome{endpoint, answer, info, err}
	}()
}

// note takes in how an attempt failed.
func (r *retries) note(o *outcome) {
	r.failed = o.err
	r.asked[o.endpoint] = time.Time{}
	r.open--
	if errors.Is(o.err, &ops.Error{Code: ops.OutcomeUnknown}) {
		r.unknown = o.err
	}
	switch {
	case !unreached(o.err):
		r.answered = o.err
		r.answeredBy = o.endpoint
	case o.endpoint == r.answeredBy:
		r.answered = nil
	}
}

// another begins the next attempt, or one beside those that are silent, where that is safe. It
// returns after what time to come back.
func (r *retries) another(ctx context.Context) time.Duration {
	if r.open > 0 {
		for endpoint, since := range r.asked {
			if !since.IsZero() && time.Since(since) >= r.client.silence {
				r.client.route.lost(endpoint) // until it answers
			}
		}
		if r.client.config.RetryFor == 0 || !r.repeatable() {
			return r.client.config.AttemptTimeout
		}
		if !r.double() {
			return doubledLook
		}
	}
	if endpoint, ok := r.client.route.after(r.last, r.call.stale, r.asked); ok {
		r.begin(ctx, endpoint)
	}
	return r.client.silence
}

// double counts the call among those that ask more than one node.
func (r *retries) double() bool {
	if !r.doubled {
		if r.doubled = r.client.doubled.Add(1) <= maxDoubled; !r.doubled {
			r.client.doubled.Add(-1)
		}
	}
	return r.doubled
}

// settle ends what double began.
func (r *retries) settle() {
	if r.doubled {
		r.client.doubled.Add(-1)
	}
}

// resting is the end of ctx while no attempt is under way, which would end with it.
func (r *retries) resting(ctx context.Context) <-chan struct{} {
	if r.open > 0 {
		return nil
	}
	return ctx.Done()
}

// inTime says whether an attempt may begin after a pause.
func (r *retries) inTime(pause time.Duration) bool {
	return time.Since(r.began)+pause <= r.client.config.RetryFor
}

// wasSuspended reports whether the machine has slept for long during the call, which the monotonic clock does not count. A
// commit that is repeated after its key was forgotten would count twice.
func (r *retries) wasSuspended() bool {
	return time.Since(r.began.Round(0))-time.Since(r.began) > time.Minute
}

// repeatable says whether more than one node may carry out the call.
func (r *retries) repeatable() bool { return r.call.verb.idempotent }

// again says whether another attempt is safe, and may be answered otherwise.
func (r *retries) again(err error) bool {
	var e *ops.Error
	if !errors.As(err, &e) {
		return false
	}
	if e.Code == ops.OutcomeUnknown {
		return r.repeatable() || (r.call.fenced && errors.Is(err, errCutOff))
	}
	return protocol.Errors[e.Code].Elsewhere
}

// giveUp is the error of a call whose last attempt ended with err. One that may
// have taken effect still may, unless the object key is refused: then its entry is
// refused too, if it comes. Refused bytes say nothing of it: there may be room by then.
func (r *retries) giveUp(err error) error {
	code := protocol.CodeOf(err)
	if r.unknown == nil && r.open > 0 && r.call.verb.name == commitFileName && code != ops.InvalidRequest {
		r.unknown = ops.Errorf(ops.OutcomeUnknown, "the request was also sent to another node, which has not responded")
	}
	if r.unknown == nil || errors.Is(err, r.unknown) || code == ops.ObjectKeyConflict || code == ops.ObjectKeyFenced {
		return err
	}
	return fmt.Errorf("%w; then: %s", r.unknown, err.Error())
}

// endedBy is err, and the end of the call's context where that was the reason.
func endedBy(ctx context.Context, err error) error {
	if ctx.Err() == nil || errors.Is(err, ctx.Err()) {
		return err
	}
	return fmt.Errorf("%w; then: %w", err, ctx.Err())
}
