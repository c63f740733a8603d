package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/api/internal/protocol"
	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/ops"
)

// retryBackoff spaces the attempts of a call, a watch or a feed.
var retryBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: time.Second}

// defaultSilence is how long an attempt may go without a response before the call is hedged, that is, also sent to another node. A
// frozen node accepts a request and never responds. The value is a small fraction of a broker's session timeout.
const defaultSilence = time.Second

// At most maxHedged calls of a client wait for more than one node at a time, so that a cluster that is merely slow does not get all of
// its load twice. The other calls check again after hedgeRecheck.
const (
	maxHedged    = 16
	hedgeRecheck = 50 * time.Millisecond
)

// retries drives the attempts of one call. If the call is idempotent, each endpoint can have one attempt in flight, and the first
// response wins. Otherwise only one attempt is in flight at a time. Only the goroutine of run touches the fields.
type retries struct {
	client *Client
	call   *call
	began  time.Time

	// sentAt has, by endpoint, when its attempt in flight began. It is zero if there is none.
	sentAt []time.Time
	// inFlight counts those attempts.
	inFlight int
	// last is the endpoint of the latest attempt.
	last int
	// lastSentAt is when that attempt began.
	lastSentAt time.Time
	// hedged means that the call counts in Client.hedged.
	hedged   bool
	outcomes chan outcome
	// unknown is the error of the latest attempt that may have taken effect. A later attempt that was rejected does not undo that.
	unknown error
	// nodeErr is the latest error from a node that was reached, and has not been found unreachable since. It is more useful to the
	// caller than a failure to connect to another node.
	nodeErr error
	// nodeErrEndpoint is the endpoint of that node.
	nodeErrEndpoint int
	// lastErr is the error of the latest attempt that failed.
	lastErr     error
	tlsFailures tlsFailures
}

// outcome is the result of one attempt.
type outcome struct {
	endpoint int
	response any
	info     Info
	err      error
}

// run makes attempts until one succeeds, its error must not be retried, or the time is up.
func (r *retries) run(ctx context.Context) (any, Info, error) {
	if err := ctx.Err(); err != nil {
		return nil, Info{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer r.releaseHedge()
	endpoints := len(r.client.config.Endpoints)
	r.sentAt = make([]time.Time, endpoints)
	r.outcomes = make(chan outcome, endpoints)
	r.startAttempt(ctx, r.client.route.first(r.call.stale))
	timer := time.NewTimer(r.client.silence)
	retry := 0
	defer timer.Stop()
	for {
		select {
		case o := <-r.outcomes:
			// The retry may have been rejected only because the first attempt was applied, so the outcome stays unknown.
			if r.unknown != nil && rejectsOffsets(o.response) {
				return nil, o.info, r.unknown
			}
			if o.err == nil {
				if err := r.awaitOtherAttempts(ctx); err != nil {
					return nil, o.info, err
				}
				return o.response, o.info, nil
			}
			r.recordFailure(&o)
			// The attempt in flight may itself have used up the quota, so only its outcome shows whether the caller must wait.
			if r.inFlight > 0 && ops.HasCode(o.err, ops.ThrottlingQuotaExceeded) {
				continue
			}
			retriable := !r.tlsFailures.recordAndCheckAll(o.endpoint, endpoints, o.err) && r.shouldRetry(o.err)
			// A node that never took the request may have used up the time, as a frozen one does in the TLS handshake.
			// Nothing was sent yet, so each of the other nodes is still asked once.
			untried := isConnectFailure(o.err) && r.unknown == nil && retry < endpoints-1 && r.client.config.RetryFor > 0
			if retriable && ctx.Err() == nil && (untried || r.inTime(retryBackoff.Ceiling(retry))) {
				timer.Reset(retryBackoff.Delay(retry))
				retry++
			} else if !retriable || r.inFlight == 0 {
				return nil, o.info, r.finalError(withContextError(ctx, cmp.Or(r.nodeErr, r.tlsFailures.last, o.err)))
			}
		case <-timer.C:
			if r.wasSuspended() {
				return nil, Info{}, r.finalError(noResponseError(r.call, errors.New("the clock has jumped past the time for retries")))
			}
			timer.Reset(r.startNextAttempt(ctx))
		case <-r.doneIfIdle(ctx):
			return nil, Info{}, r.finalError(withContextError(ctx, cmp.Or(r.nodeErr, r.tlsFailures.last, r.lastErr)))
		}
	}
}

// startAttempt sends the call to an endpoint that has no attempt in flight.
func (r *retries) startAttempt(ctx context.Context, endpoint int) {
	r.last = endpoint
	r.lastSentAt = time.Now()
	r.sentAt[endpoint] = r.lastSentAt
	r.inFlight++
	attempt := r.client.attemptCoalescing
	// Only the writes of a Remote carry their time and are rejected if they are delayed, so only those can be abandoned safely.
	if r.client.pin != nil && !r.isIdempotent() {
		attempt = r.client.attemptUnlessCutOff
	}
	go func() {
		response, info, err := attempt(ctx, endpoint, r.call)
		r.outcomes <- outcome{endpoint, response, info, err}
	}()
}

// recordFailure records that an attempt has failed.
func (r *retries) recordFailure(o *outcome) {
	r.lastErr = o.err
	r.sentAt[o.endpoint] = time.Time{}
	r.inFlight--
	if errors.Is(o.err, &ops.Error{Code: ops.OutcomeUnknown}) {
		r.unknown = o.err
	}
	switch {
	case !isConnectFailure(o.err):
		r.nodeErr = o.err
		r.nodeErrEndpoint = o.endpoint
	case o.endpoint == r.nodeErrEndpoint:
		r.nodeErr = nil
	}
}

// startNextAttempt starts a retry or, where that is safe, a hedged attempt beside the silent ones. It returns how long run should wait
// before it calls again.
func (r *retries) startNextAttempt(ctx context.Context) time.Duration {
	if r.inFlight > 0 {
		for endpoint, since := range r.sentAt {
			if !since.IsZero() && time.Since(since) >= r.client.silence {
				// Other calls avoid the endpoint until it responds.
				r.client.route.markUnresponsive(endpoint)
			}
		}
		if r.client.config.RetryFor == 0 || !r.isIdempotent() {
			return r.client.config.AttemptTimeout
		}
		if !r.tryHedge() {
			return hedgeRecheck
		}
	}
	if endpoint, ok := r.client.route.after(r.last, r.call.stale, r.sentAt); ok {
		r.startAttempt(ctx, endpoint)
	}
	return r.client.silence
}

// tryHedge counts the call among the client's hedged calls, and reports whether there was room for it.
func (r *retries) tryHedge() bool {
	if !r.hedged {
		if r.hedged = r.client.hedged.Add(1) <= maxHedged; !r.hedged {
			r.client.hedged.Add(-1)
		}
	}
	return r.hedged
}

// releaseHedge undoes tryHedge.
func (r *retries) releaseHedge() {
	if r.hedged {
		r.client.hedged.Add(-1)
	}
}

// doneIfIdle returns ctx.Done() only while no attempt is in flight. An attempt ends with ctx by itself, and run must see its outcome to
// know whether a write may have been executed.
func (r *retries) doneIfIdle(ctx context.Context) <-chan struct{} {
	if r.inFlight > 0 {
		return nil
	}
	return ctx.Done()
}

// inTime reports whether an attempt that starts after the pause would still be within RetryFor.
func (r *retries) inTime(pause time.Duration) bool {
	return time.Since(r.began)+pause <= r.client.config.RetryFor
}

// wasSuspended reports whether the machine has slept for long during the call, which the monotonic clock does not count. A
// commit that is repeated after its key was forgotten would count twice.
func (r *retries) wasSuspended() bool {
	return time.Since(r.began.Round(0))-time.Since(r.began) > time.Minute
}

// isIdempotent reports whether the call may be executed more than once.
func (r *retries) isIdempotent() bool { return r.call.verb.idempotent }

// shouldRetry reports whether another attempt is safe, and could have a different result.
func (r *retries) shouldRetry(err error) bool {
	var e *ops.Error
	if !errors.As(err, &e) {
		return false
	}
	if e.Code == ops.OutcomeUnknown {
		return r.isIdempotent() || (r.call.repeatable && errors.Is(err, errCutOff))
	}
	return protocol.Errors[e.Code].Elsewhere
}

// finalError returns the error of a call whose last attempt ended with err.
//
// If an earlier attempt may have taken effect, the result must be OUTCOME_UNKNOWN, whatever err is: a caller that took the commit for
// rejected would delete an object that is in use. The exception is a rejected object key, because the earlier attempt is rejected for
// the same reason. Rejected inline bytes are no exception, since there may be room for them by then.
func (r *retries) finalError(err error) error {
	code := protocol.CodeOf(err)
	// A hedged attempt of a commit is still in flight, and may yet take effect, unless the request itself is invalid.
	if r.unknown == nil && r.inFlight > 0 && r.call.verb.name == commitFileName && code != ops.InvalidRequest {
		r.unknown = ops.Errorf(ops.OutcomeUnknown, "the request was also sent to another node, which has not responded")
	}
	if r.unknown == nil || errors.Is(err, r.unknown) || code == ops.ObjectKeyConflict || code == ops.ObjectKeyFenced {
		return err
	}
	return fmt.Errorf("%w; then: %s", r.unknown, err.Error())
}

// withContextError adds the error of ctx to err, if ctx has ended and err does not say so already.
func withContextError(ctx context.Context, err error) error {
	if ctx.Err() == nil || errors.Is(err, ctx.Err()) {
		return err
	}
	return fmt.Errorf("%w; then: %w", err, ctx.Err())
}
